// `shoal add`: looks at machines over ssh, and after one confirmation brings them into a cluster or up to date, one
// at a time. It keeps no record of its own. Each run starts from what the machines and the kubeconfig show, so a run
// that was interrupted is simply repeated.

import { shellWord } from '../../../cluster/shell-word.ts';
import { addLimits } from '../../../cluster/limits/add.ts';
import { humanDuration } from '../../../cluster/objects/values/time.ts';
import { answers, chooseServers, parseMemberKubeconfig, sharesAuthority } from './api-servers.ts';
import type { Member, MemberAccess } from './api-servers.ts';
import { accessCluster } from './cluster-access.ts';
import type { ClusterAccess, Route, Timing } from './cluster-access.ts';
import type { Connection } from './connection.ts';
import { obstacleTo, problemOf } from './health.ts';
import type { ClusterStatus } from './health.ts';
import { describePlan, hasJoined, planMachine, rankOf } from './plan.ts';
import type { Plan, Wanted } from './plan.ts';
import { tryPorts } from './ports.ts';
import {
  chooseJoinAddress,
  installPackages,
  installRelease,
  installService,
  issueCredential,
  joinCandidates,
} from './provision.ts';
import { installPaths, missingFeatures } from './software.ts';
import { surveyMachine } from './survey.ts';
import type { Survey } from './survey.ts';
import { readSavedCluster, saveCluster } from './user-kubeconfig.ts';
import type { SavedCluster } from './user-kubeconfig.ts';

export interface AddOptions extends Wanted {
  /** Its name in the kubeconfig. */
  readonly cluster: string;
  readonly kubeconfig: string;
  readonly dir: string | undefined;
  connect(destination: string): Promise<Connection>;
  /** Runs `shoal` on this computer. */
  readonly runLocally: Route;
  /** Rejects unless the user agrees. */
  confirm(): Promise<void>;
  print(line: string): void;
  readonly timing?: Timing;
}

export interface Added {
  readonly status: ClusterStatus | null;
  readonly isCurrentContext: boolean;
  /** The API's URL, if it doesn't answer from this computer. */
  readonly unreachable: string | null;
}

interface Machine {
  readonly connection: Connection;
  readonly report: (line: string) => void;
  survey: Survey;
}

interface Session {
  readonly options: AddOptions;
  readonly timing: Timing;
  readonly machines: readonly Machine[];
  readonly cluster: ClusterAccess;
  saved: SavedCluster | null;
  /** Whether this run has saved a credential that is tied to no member. */
  hasCredential: boolean;
  /** Through the saved contexts that answer. They come first, because they cost the machines least. */
  local: readonly Route[];
}

/** The caller closes the connections. */
export async function addMachines(destinations: readonly string[], options: AddOptions): Promise<Added> {
  const { print, timing = addLimits } = options;
  const saved = readSavedCluster(options.kubeconfig, options.cluster),
    machines = await surveyAll(destinations, options);
  const cluster = accessCluster(() => [...session.local, ...remoteRoutes(machines)], timing.pollMs, print);
  const session: Session = {
    options,
    timing,
    machines,
    cluster,
    saved,
    hasCredential: false,
    local: await localRoutes(saved, options),
  };
  refuseMixedClusters(session);
  const steps = await planAll(session);

  const changes = steps.map(({ machine, plan }) => ({
    machine,
    lines: describePlan(machine.survey, plan, options.cluster, options.worker),
  }));
  for (const {
    machine: { connection, survey },
    lines,
  } of changes) {
    print(
      lines.length === 0
        ? `${connection.destination} is up to date, with Shoal ${survey.shoal?.version}.`
        : [`On ${connection.destination}:`, ...lines].join('\n  - '),
    );
  }
  if (changes.some(({ lines }) => lines.length > 0)) await options.confirm();
  await saveKubeconfig(session);

  for (const [index, { machine, plan }] of steps.entries()) {
    const rest = steps
      .slice(index + 1)
      .filter((step) => step.plan.peer !== 'keep')
      .map((step) => step.machine.connection.destination);
    await on(
      machine.connection.destination,
      () => carryOut(session, machine, plan),
      rest.length > 0 ? `\nNot changed: ${rest.join(', ')}.` : '',
    );
  }
  await checkPorts(
    session,
    steps.some(({ plan }) => plan.peer === 'join'),
  );
  const result = await saveKubeconfig(session);
  if (!session.hasCredential && machines.some((machine) => memberOf(machine) !== null))
    print('The cluster issued no new credential; run `shoal certs renew` once it has a quorum.');
  return { ...result, status: await cluster.status() };
}

async function checkPorts({ machines, options: { print } }: Session, hasNewcomer: boolean): Promise<void> {
  if (machines.length === 1 && hasNewcomer)
    print("WireGuard's and the volumes' ports were not checked; name another node too, to try them between the two.");
  const hosts = machines.map(({ connection, survey }) => ({ connection, ip: survey.settings?.hostIP ?? '' }));
  for (const warning of await tryPorts(hosts)) print(warning);
}

async function on<T>(destination: string, work: () => T | Promise<T>, more = ''): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    throw new Error(`${destination}: ${(cause as Error).message}${more}`, { cause });
  }
}

/** One after another, because ssh and sudo may ask questions. */
async function surveyAll(destinations: readonly string[], { connect, dir, print }: AddOptions): Promise<Machine[]> {
  const machines: Machine[] = [];
  for (const destination of destinations) {
    const report = (line: string): void => print(`${destination}: ${line}`);
    const connection = await on(destination, () => connect(destination));
    const survey = await on(destination, () => surveyMachine(connection, dir, report));
    const twin = machines.find((other) => other.survey.identity === survey.identity);
    if (twin !== undefined) throw new Error(`${twin.connection.destination} and ${destination} are the same machine`);
    report(
      `${survey.system} on ${survey.arch}, ${survey.shoal === null ? 'without Shoal' : `with Shoal ${survey.shoal.version}`}`,
    );
    if (Math.abs(survey.clockAheadMs) > addLimits.clockWarningMs) {
      const gap = `${humanDuration(Math.abs(survey.clockAheadMs))} ${survey.clockAheadMs > 0 ? 'ahead of' : 'behind'}`;
      report(`warning: its clock is ${gap} this computer's; run \`timedatectl set-ntp true\` on the one that is wrong`);
    }
    machines.push({ connection, report, survey });
  }
  return machines;
}

/** Null for a worker, which has no credentials to give, and for a machine that hasn't joined. */
function memberOf({ survey, connection }: Machine): Member | null {
  const { kubeconfig, settings } = survey;
  if (kubeconfig === null || settings === null || !hasJoined(survey) || survey.isWorker) return null;
  return { access: parseMemberKubeconfig(kubeconfig, settings.hostIP), hostname: connection.hostname };
}

const remoteRoutes = (machines: readonly Machine[]): Route[] =>
  machines
    .filter((machine) => memberOf(machine) !== null && machine.survey.shoal !== null)
    .map(
      ({ connection, survey: { shoal, dir } }) =>
        (args) =>
          connection.run([shoal?.path ?? '', ...args, '--kubeconfig', `${dir}/kubeconfig`].map(shellWord).join(' ')),
    );

async function localRoutes(saved: SavedCluster | null, { kubeconfig, runLocally }: AddOptions): Promise<Route[]> {
  const distinct = [...(saved?.servers ?? [])].filter(
    ([, { url }], index, all) => all.findIndex(([, other]) => other.url === url) === index,
  );
  const contexts = await Promise.all(
    distinct.map(async ([context, server]) =>
      server.hasProxy === true || (await answers(server, saved?.ca ?? '')) ? [context] : [],
    ),
  );
  return contexts
    .flat()
    .map((context) => (args) => runLocally([...args, '--kubeconfig', kubeconfig, '--context', context]));
}

function refuseMixedClusters({ machines, saved, local, options }: Session): void {
  const members = machines
    .map((machine) => ({ destination: machine.connection.destination, member: memberOf(machine) }))
    .flatMap(({ destination, member }) => (member === null ? [] : [{ destination, ...member.access }]));
  const [first] = members;
  if (first === undefined) return;
  const stranger = members.find(({ ca }) => !sharesAuthority(ca, first.ca));
  if (stranger !== undefined)
    throw new Error(`${first.destination} and ${stranger.destination} are members of different clusters`);
  // After `shoal certs rotate`, the saved cluster has the same members, and its CA works no more.
  if (
    saved === null ||
    sharesAuthority(saved.ca, first.ca) ||
    (local.length === 0 && saved.servers.has(`${options.cluster}/${first.name}`))
  )
    return;
  throw new Error(
    `${first.destination} is a member of another cluster than "${options.cluster}" in ${options.kubeconfig}; ` +
      'give that cluster a name of its own with --cluster',
  );
}

async function planAll({ machines, cluster, saved, options }: Session): Promise<{ machine: Machine; plan: Plan }[]> {
  const hasMember = machines.some((machine) => memberOf(machine) !== null),
    isNew = saved === null && !hasMember;
  const status = isNew ? null : await cluster.status();
  if (status === null && !isNew && !hasMember) {
    throw new Error(
      `the cluster "${options.cluster}" in ${options.kubeconfig} does not answer: ${cluster.lastFailure()}\n` +
        'Name one of its members too, to reach it over ssh. To create another cluster, give it a name with --cluster. ' +
        `If this one is gone, run \`kubectl config delete-context ${options.cluster}\`.`,
    );
  }
  const steps = [];
  for (const machine of machines) {
    const { survey } = machine,
      node = survey.settings?.name ?? '';
    const plan = await on(machine.connection.destination, () => {
      if (
        hasJoined(survey) &&
        survey.isWorker &&
        (isNew || status?.workers?.some(({ name }) => name === node) === false)
      ) {
        throw new Error('it is a worker of another cluster; name that with --cluster, or one of its members too');
      }
      return planMachine(survey, options, isNew && machine === machines[0], status);
    });
    steps.push({ machine, plan, rank: rankOf(survey, plan, status) });
  }
  return steps.toSorted((a, b) => a.rank - b.rank);
}

async function carryOut(session: Session, machine: Machine, plan: Plan): Promise<void> {
  const { options, cluster, timing } = session,
    { connection, report, survey } = machine;
  await installPackages(connection, plan, report);
  if (plan.peer !== 'keep') {
    // Upgrading the Debian package restarts the peer too, so this comes first.
    if (plan.peer === 'restart' && survey.isServing) await awaitOthers(session, survey.settings?.name ?? '');
    const address = plan.peer === 'join' ? await joinAddress(session, connection) : null;
    await installRelease(connection, plan, report);
    const command = [
      plan.release === null ? (survey.shoal?.path ?? '') : installPaths[plan.release.format],
      'install',
      '--brief',
      plan.firewall === null ? '--no-open-firewall' : '--open-firewall',
      ...options.peerArguments,
    ];
    report(
      address !== null
        ? `joining through ${address}`
        : plan.peer === 'create'
          ? 'creating the cluster'
          : 'restarting the peer',
    );
    const relay = (line: string): void => report(`  ${line}`);
    if (address === null) await installService(connection, command, null, relay);
    else
      await cluster.withToken(options.worker, (token) =>
        installService(connection, command, { address, token }, relay),
      );
    machine.survey = await surveyMachine(connection, options.dir, report);
    // A later failure must not leave a new cluster without a kubeconfig.
    if (plan.peer === 'create') await saveKubeconfig(session);
  } else if (plan.packages !== null) machine.survey = await surveyMachine(connection, options.dir, report);
  for (const line of missingFeatures(machine.survey.has)) report(`warning: ${line}`);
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

async function awaitOthers({ cluster, timing }: Session, node: string): Promise<void> {
  // Where nobody answers, this peer included, a restart can do no harm.
  if ((await cluster.status()) === null) return;
  const obstacle = await cluster.awaitHealthy((status) => obstacleTo(status, node), 0, timing.settleMs);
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

async function saveKubeconfig(session: Session): Promise<Omit<Added, 'status'>> {
  const { machines, saved, options } = session;
  const { kubeconfig, cluster } = options,
    members = machines.flatMap((machine) => memberOf(machine) ?? []),
    [first] = members;
  if (first === undefined) return { isCurrentContext: saved?.isCurrent === true, unreachable: null };
  const { ca } = first.access,
    servers = await chooseServers(cluster, members, saved),
    main = servers.get(cluster);
  // A member's own credential is revoked when it leaves, so it never replaces one that works.
  const fallback = saved !== null && sharesAuthority(saved.ca, ca) ? null : first.access.user;
  const user = (await newCredential(session)) ?? fallback;
  const isCurrentContext = saveCluster(kubeconfig, cluster, { ca, servers, user });
  session.saved = readSavedCluster(kubeconfig, cluster);
  session.local = await localRoutes(session.saved, options);
  const works = main === undefined || saved?.servers.get(cluster)?.hasProxy === true || (await answers(main, ca));
  return { isCurrentContext, unreachable: works ? null : main.url };
}

/** Null if this run has one already, or if no member can issue one. */
async function newCredential(session: Session): Promise<MemberAccess['user'] | null> {
  for (const machine of session.hasCredential ? [] : session.machines) {
    const issued = memberOf(machine) && (await issueCredential(machine.connection, machine.survey).catch(() => null));
    if (issued === null) continue;
    session.hasCredential = true;
    return parseMemberKubeconfig(issued, '').user;
  }
  return null;
}
