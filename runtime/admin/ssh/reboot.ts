// `shoal reboot`: checks the machines, and gives the rolling reboot its means to act on them over ssh.

import { insist, statusOf } from '../chores/site.ts';
import type { ChoreContext } from '../chores/site.ts';
import type { ClusterStatus } from '../chores/health.ts';
import { ConnectionLost } from './connection.ts';
import { hasJoined } from './plan.ts';
import { runUsersCommand, upgradePackages } from './provision.ts';
import { nodeOf, openSession, refuseMixedClusters, requireSite, surveyAgain } from './session.ts';
import type { Machine, Session, SessionOptions } from './session.ts';
import { identityScript, ownIdentity } from './survey.ts';
import { upgradeScript } from './system-upgrade.ts';
import { rebootHosts } from '../chores/reboot.ts';
import type { Host, RebootOptions } from '../chores/reboot.ts';

export async function rebootMachines(
  destinations: readonly string[],
  options: SessionOptions & RebootOptions,
): Promise<ClusterStatus> {
  const session = await openSession(destinations, options);
  refuseMixedClusters(session);
  const { machines } = session;
  for (const { connection, survey } of machines) {
    if (!hasJoined(survey)) throw new Error(`${connection.destination} is not in a cluster`);
    if (survey.identity === ownIdentity())
      throw new Error(`${connection.destination} is this computer; run the command on another one`);
  }
  // Check every machine for a supported package manager before changing any of them.
  if (options.upgrade === true) machines.forEach(requireUpgradeScript);
  const site = await requireSite(session);
  await refuseUnfitCluster(site, machines);
  await rebootHosts(
    site,
    machines.map((machine) => hostOf(session, machine)),
    options,
  );
  return statusOf(site);
}

async function refuseUnfitCluster(site: ChoreContext, machines: readonly Machine[]): Promise<void> {
  const { members, workers = [] } = await statusOf(site);
  const stranger = machines.find((machine) => ![...members, ...workers].some(({ name }) => name === nodeOf(machine)));
  if (stranger !== undefined) throw new Error(`${stranger.connection.destination} is not in this cluster`);
  await insist(site, async () => ((await statusOf(site)).quorum ? null : 'the cluster has no quorum'));
}

function requireUpgradeScript({ connection, survey }: Machine): string {
  const script = upgradeScript(survey.has);
  if (script !== null) return script;
  throw new Error(`${connection.destination} has neither apt-get nor dnf; upgrade it with --run instead`);
}

function hostOf(session: Session, machine: Machine): Host {
  const { connection, survey, report } = machine;
  return {
    destination: connection.destination,
    node: nodeOf(machine),
    boot: survey.identity,
    clockAheadMs: survey.clockAheadMs,
    report,
    run: (command) => runUsersCommand(connection, command, report),
    upgrade: () => upgradePackages(connection, requireUpgradeScript(machine), report),
    // A survey begins by waiting for the scripts' lock.
    awaitScripts: () => surveyAgain(session, machine),
    kernel: () => connection.run('uname -r'),
    async reboot() {
      await connection.run('systemctl reboot').catch((error: Error) => {
        if (!(error instanceof ConnectionLost)) throw error;
      });
    },
    currentBoot: async () => ((await connection.reconnect()) ? connection.run(identityScript).catch(() => null) : null),
  };
}
