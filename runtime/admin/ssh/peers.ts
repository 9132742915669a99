// Carries out a machine's plan: installs what it lacks, and creates, joins or restarts its peer.

import type { Connection } from './connection.ts';
import { obstacleTo, problemOf } from '../chores/health.ts';
import type { Plan, Wanted } from './plan.ts';
import { chooseJoinAddress, installPackages, installRelease, installService, joinCandidates } from './provision.ts';
import { installPaths, missingFeatures } from './software.ts';
import { restorePeer } from './restore.ts';
import { memberOf, nodeOf, saveKubeconfig, surveyAgain } from './session.ts';
import type { Machine, Session, SessionOptions } from './session.ts';
import { withoutAddressFlags } from '../chores/network.ts';

export async function carryOut(
  session: Session<SessionOptions & Wanted>,
  machine: Machine,
  plan: Plan,
  options: Wanted = session.options,
  beforeChange: () => Promise<void> = async () => undefined,
  hasSoftware: boolean = false,
): Promise<void> {
  const { cluster, timing } = session;
  const { connection, report, survey } = machine;
  await beforeChange();
  if (!hasSoftware) await installPackages(connection, plan, report);
  if (plan.peer === 'reunite' ? await isApart(session, nodeOf(machine)) : plan.peer !== 'keep') {
    // Upgrading the Debian package restarts the peer too, so this comes first.
    if (plan.peer === 'restart' && survey.isServing) await awaitOthers(session, nodeOf(machine), plan);
    const address = plan.peer === 'join' ? await joinAddress(session, connection) : null;
    await beforeChange();
    if (!hasSoftware) await installRelease(connection, plan, report);
    const shoal = plan.release === null ? (survey.shoal?.path ?? '') : installPaths[plan.release.format];
    const relay = (line: string): void => report(`  ${line}`);
    if (plan.backup !== undefined) {
      report('restoring the backup');
      await restorePeer(
        connection,
        [shoal, 'restore', `--dir=${survey.dir}`, ...options.peerArguments],
        plan.backup,
        relay,
      );
    }
    const command = [
      shoal,
      'install',
      '--brief',
      plan.firewall === null ? '--no-open-firewall' : '--open-firewall',
      ...(plan.reunion ?? []),
      ...(plan.peer === 'join' ? withoutAddressFlags(options.peerArguments) : options.peerArguments),
    ];
    report(
      address !== null
        ? `joining through ${address}`
        : plan.peer === 'create'
          ? 'creating the cluster'
          : 'restarting the peer',
    );
    if (address === null) await installService(connection, command, null, relay);
    else
      await cluster.withToken(
        options.worker,
        (token) => installService(connection, command, { address, token }, relay),
        options.isWitness,
      );
    await surveyAgain(session, machine);
    // A later failure must not leave a new cluster without a kubeconfig.
    if (plan.peer === 'create') await saveKubeconfig(session);
  } else if (plan.packages !== null) await surveyAgain(session, machine);
  if (options.isWitness !== true) for (const line of missingFeatures(machine.survey.has)) report(`warning: ${line}`);
  const node = machine.survey.settings?.name ?? '',
    version = machine.survey.shoal?.version;
  const problem = await cluster.awaitHealthy(
    (status) => problemOf(status, node, version),
    plan.peer === 'restart' ? timing.settleMs : 0,
    timing.healthyTimeoutMs,
  );
  if (problem !== null) throw new Error(`it did not become healthy: ${problem}. See \`journalctl -u shoal\` there.`);
  if (plan.peer !== 'keep') report(`${node} is healthy`);
}

/** Another peer's restart may have brought them all together. */
async function isApart({ cluster, timing }: Session, node: string): Promise<boolean> {
  if ((await cluster.status())?.quorum !== true) return true;
  return (await cluster.awaitHealthy((status) => problemOf(status, node), 0, timing.settleMs)) !== null;
}

async function awaitOthers({ cluster, timing }: Session, node: string, { reunion = [] }: Plan): Promise<void> {
  const before = await cluster.status();
  // Without a quorum there is none to protect, and a peer that the others have lost adds nothing to it.
  if (before?.quorum !== true || (reunion.length > 0 && problemOf(before, node) !== null)) return;
  // Peers that have only just found each other need a while to catch up.
  const timeoutMs = timing.settleMs * (reunion.length > 0 ? 6 : 1);
  const obstacle = await cluster.awaitHealthy((status) => obstacleTo(status, node), 0, timeoutMs);
  if (obstacle !== null) throw new Error(`not restarting it while another member is unhealthy: ${obstacle}.`);
}

async function joinAddress({ cluster, machines, saved, options }: Session, newcomer: Connection): Promise<string> {
  const status = await cluster.status();
  if (status?.quorum !== true)
    throw new Error(`the cluster can't admit it: ${status === null ? cluster.lastFailure() : 'it has no quorum'}`);
  const hosts = new Map([
    ...[...(saved?.servers ?? [])].map(
      ([context, { url }]) => [context.slice(options.cluster.length + 1), new URL(url).hostname] as const,
    ),
    ...machines
      .flatMap((machine) => memberOf(machine) ?? [])
      .map(({ access, hostname }) => [access.name, hostname] as const),
  ]);
  return chooseJoinAddress(newcomer, joinCandidates(status, hosts));
}
