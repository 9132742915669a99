// The machines of a chore, and its ways to their cluster: the user's kubeconfig, and the members' own.

import type { Endpoint } from '../../client/kubeconfig.ts';
import { computer } from '../../client/computer.ts';
import { within } from '../../client/waiting.ts';
import type { ChoreContext, Timing } from '../chores/site.ts';
import { on } from '../chores/steps.ts';
import type { Dialogue } from '../chores/steps.ts';
import { openApi, savedEndpoints } from '../chores/transport.ts';
import { shellWord } from '../../../cluster/shell-word.ts';
import { addLimits } from '../../../cluster/limits/add.ts';
import { humanDuration } from '../../../cluster/objects/values/time.ts';
import { answers, chooseServers, parseMemberKubeconfig, serverBySsh, sharesAuthority } from './api-servers.ts';
import type { Member, MemberAccess } from './api-servers.ts';
import { accessCluster } from './cluster-access.ts';
import type { ClusterAccess, Route } from './cluster-access.ts';
import type { Connection } from './connection.ts';
import { hasJoined } from './plan.ts';
import { issueCredential } from './provision.ts';
import { surveyMachine } from './survey.ts';
import type { Survey } from './survey.ts';
import { readSavedCluster, saveCluster } from './user-kubeconfig.ts';
import type { SavedCluster } from './user-kubeconfig.ts';

export interface SessionOptions extends Dialogue {
  /** Its name in the kubeconfig. */
  readonly cluster: string;
  readonly kubeconfig: string;
  readonly dir?: string | undefined;
  connect(destination: string): Promise<Connection>;
  /** Runs `shoal` on this computer. */
  readonly runLocally: Route;
  readonly timing?: Timing;
}

export interface SavedAccess {
  readonly isCurrentContext: boolean;
  /** The API's URL, if it doesn't answer from this computer. */
  readonly unreachable: string | null;
}

export interface Machine {
  readonly connection: Connection;
  readonly report: (line: string) => void;
  survey: Survey;
}

export interface Session<Options = SessionOptions> {
  readonly options: Options;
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
export async function openSession<Options extends SessionOptions>(
  destinations: readonly string[],
  options: Options,
): Promise<Session<Options>> {
  const { print, timing = addLimits } = options;
  const saved = readSavedCluster(options.kubeconfig, options.cluster),
    machines = await surveyAll(destinations, options);
  const cluster = accessCluster(() => [...session.local, ...remoteRoutes(machines)], timing.pollMs, print);
  const session: Session<Options> = {
    options,
    timing,
    machines,
    cluster,
    saved,
    hasCredential: false,
    local: await localRoutes(saved, options),
  };
  return session;
}

export const nodeOf = ({ survey }: Machine): string => survey.settings?.name ?? survey.hostname.toLowerCase();

export async function surveyAgain({ options }: Session, machine: Machine): Promise<void> {
  machine.survey = await surveyMachine(machine.connection, options.dir, machine.report);
}

/** Connects a chore to the cluster. Null if the API doesn't answer from this computer. */
export async function openSite(session: Session): Promise<ChoreContext | null> {
  const { options, timing, machines } = session;
  const api = await openApi(() => [
    ...(session.saved === null ? [] : savedEndpoints({ kubeconfig: options.kubeconfig, context: options.cluster })),
    ...machines
      .flatMap((machine) => memberOf(machine) ?? [])
      .slice(0, membersAskedMax)
      .flatMap(ownEndpoints),
  ]);
  return api && { api, timing, clock: computer(), print: options.print };
}

const membersAskedMax = 5;

/** A machine that has just booted answers over ssh before its peer does. */
export async function requireSite(session: Session): Promise<ChoreContext> {
  const { settleMs, pollMs } = session.timing;
  const site = await within({ pollMs, timeoutMs: settleMs * 3 }, async () => (await openSite(session)) ?? undefined);
  if (site !== null) return site;
  throw new Error(
    "the cluster's API does not answer from this computer; check `shoal status`, and the firewalls in between",
  );
}

/** With the member's own credential, for when the user's kubeconfig is missing or out of date. */
function ownEndpoints({ access: { ca, user, name, urls }, hostname }: Member): Endpoint[] {
  const own = urls.get(name);
  if (own === undefined) return [];
  const pem = (text: string): Buffer => Buffer.from(text, 'base64');
  return [{ url: own, tlsName: undefined }, serverBySsh(hostname, own) ?? []]
    .flat()
    .map(({ url, tlsName }) => ({
      servers: [url],
      credentials: () => ({ ca: pem(ca), cert: pem(user.cert), key: pem(user.key), servername: tlsName, token: '' }),
    }));
}

/** One after another, because ssh and sudo may ask questions. */
export async function surveyAll(
  destinations: readonly string[],
  { connect, dir, print }: Pick<SessionOptions, 'connect' | 'dir' | 'print'>,
): Promise<Machine[]> {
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

/**
 * A machine as a source of credentials. Null for a worker, which has no credentials to give, and for a machine that
 * hasn't joined.
 */
export function memberOf({ survey, connection }: Machine): Member | null {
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

async function localRoutes(saved: SavedCluster | null, { kubeconfig, runLocally }: SessionOptions): Promise<Route[]> {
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

export function refuseMixedClusters({ machines, saved, local, options }: Session): void {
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

export async function saveKubeconfig(session: Session): Promise<SavedAccess> {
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
