// `shoal add`: looks at machines over ssh, and after one confirmation brings them into a cluster or up to date. New
// machines get their software side by side, and peers start one at a time. Each run starts from what the machines and
// the kubeconfig show, so a run that was interrupted is simply repeated. The chore's record adds what served before.

import { computer } from '../../client/computer.ts';
import { asBefore, checkApplications, everything, nothing } from '../chores/applications.ts';
import { changeNetwork, networkSettingsIn } from '../chores/network.ts';
import { nodeNamed, nodesOf, waitFor, insist, statusOf, hasQuorumSoon } from '../chores/site.ts';
import type { ChoreContext } from '../chores/site.ts';
import { on, runSteps } from '../chores/steps.ts';
import type { Step } from '../chores/steps.ts';
import { awaitRestored, planUpkeep, settle } from '../chores/upkeep.ts';
import type { UpkeepOptions } from '../chores/upkeep.ts';
import { publicAddressAnnotation } from '../../../cluster/objects/network/zone.ts';
import { isOnLanOf, publicAddresses, reunionArguments } from './addresses.ts';
import type { ClusterStatus } from '../chores/health.ts';
import { describePlan, hasJoined, planMachine, planWarnings, rankOf } from './plan.ts';
import type { Plan, Wanted } from './plan.ts';
import { newcomersAmong } from './newcomers.ts';
import type { Newcomers } from './newcomers.ts';
import { tryPorts } from './ports.ts';
import { carryOut } from './peers.ts';
import { replaceNodes } from './replace.ts';
import { prepareRestore } from './restore.ts';
import {
  memberOf,
  nodeOf,
  openSession,
  openSite,
  refuseMixedClusters,
  saveKubeconfig,
  surveyAgain,
} from './session.ts';
import type { Machine, SavedAccess, Session, SessionOptions } from './session.ts';
import { planRoles, wantedOf } from './roles.ts';
import type { Candidate, RoleFlags, Roles } from './roles.ts';
import { checkWitness, finishWitness, planServer, planWitness, priceOfWitness } from '../chores/roles.ts';
import { unsyncedCopies } from '../chores/volumes.ts';
import { finishRepeated, runChore, unrecordedChore, withAdvice } from '../chores/chore.ts';
import type { Chore, ChoreRequest, RepeatFlags } from '../chores/chore.ts';
import { unstoredPoint } from '../chores/restore-points.ts';
import { commandLine } from '../chores/records.ts';
import type { Baseline } from '../chores/applications.ts';
import { refuseOldCluster } from '../service/upgradable.ts';
import { problemOf } from '../chores/health.ts';

export interface AddOptions extends SessionOptions, Wanted, UpkeepOptions, RoleFlags, RepeatFlags {
  /** Dead nodes to remove first. */
  readonly replace?: readonly string[] | undefined;
  /** Refuse a machine that doesn't belong to a cluster yet. */
  readonly onlyUpgrades?: boolean | undefined;
  readonly changeAddress?: boolean | undefined;
  readonly publicAddresses?: boolean | undefined;
  /** Moves a local claim to a replicated volume, through the saved kubeconfig. */
  moveClaim(claim: string, guard: Chore['guard']): Promise<void>;
}

export interface Added extends SavedAccess {
  readonly status: ClusterStatus | null;
}

interface Planned {
  readonly machine: Machine;
  readonly wanted: Wanted;
  readonly plan: Plan;
}

/** What the machines and the cluster show, and what is to become of each machine. */
interface Outline {
  readonly isNew: boolean;
  readonly status: ClusterStatus | null;
  readonly roles: Roles;
  readonly planned: readonly Planned[];
}

type AddSession = Session<AddOptions>;

/** The caller closes the connections. */
export async function addMachines(destinations: readonly string[], options: AddOptions): Promise<Added> {
  const session = await openSession(destinations, options);
  const { backup } = options;
  if (backup !== undefined) prepareRestore(session, backup);
  refuseMixedClusters(session);
  refuseNewcomers(session);
  return addAsOutlined(session, await outlineOf(session)).catch(async (error: Error) => {
    if (!(error.cause instanceof QuorumReturned)) throw error;
    options.print('The cluster has a quorum again, so the remaining steps get a new plan.');
    return addAsOutlined(session, await outlineAgain(session));
  });
}

class QuorumReturned extends Error {}

/** A run that began without a quorum has neither the lock nor the record, so it restarts no peer of a cluster that works. */
async function stopIfQuorumReturned(session: AddSession): Promise<void> {
  const site = await openSite(session);
  if (site !== null && (await hasQuorumSoon(site)))
    throw new QuorumReturned('the cluster has a quorum again; run this command again');
}

async function addAsOutlined(session: AddSession, outline: Outline): Promise<Added> {
  const { options, machines } = session;
  const { backup } = options;
  const request = choreRequestOf(session, outline);
  const site = outline.status === null ? null : await openSite(session);
  const isWorking = site !== null && outline.status?.quorum === true && backup === undefined;
  let access: SavedAccess;
  if (isWorking && needsLock(options, outline.planned)) {
    access = await runChore(site, request, async (chore) => {
      const current = chore.followsAnother ? await outlineAgain(session) : outline;
      return carryOutAll(session, current, chore.site, chore);
    });
  } else {
    const chore = isWorking ? await unrecordedChore(site) : null;
    access = await carryOutAll(session, outline, site, chore).catch((error) =>
      Promise.reject(withAdvice(error, request)),
    );
    const after = outline.isNew ? null : (site ?? (await openSite(session)));
    if (after !== null) await finishRepeated(after, request, machines.length === 1 && options.onlyUpgrades !== true);
  }
  return { ...access, status: await session.cluster.status() };
}

/** New addresses are an emergency, and a run that changes no peer may only be meant to renew the kubeconfig. */
function needsLock(options: AddOptions, planned: readonly Planned[]): boolean {
  const { replace, witness, server, moveClaims, lowerMinCopies, changeAddress } = options;
  if (replace !== undefined) return true;
  if (changeAddress === true || planned.some(({ plan }) => (plan.reunion ?? []).length > 0)) return false;
  return (
    planned.some(({ plan }) => plan.peer !== 'keep') ||
    (witness ?? server ?? moveClaims ?? lowerMinCopies) !== undefined
  );
}

function choreRequestOf(session: AddSession, { status, planned }: Outline): ChoreRequest {
  const { machines, options } = session;
  const { replace = [], witness, server, acceptBroken } = options;
  const words = [
    options.onlyUpgrades === true ? 'upgrade' : 'add',
    ...machines
      .map(({ connection }) => connection.destination)
      .filter((each) => each !== witness && each !== server)
      .sort(),
    ...replace.flatMap((node) => ['--replace', node]),
  ];
  const command = commandLine(words, {
    '--witness': witness,
    '--server': server,
    '--worker': options.worker,
    '--move-claims': options.moveClaims,
    '--lower-min-copies': options.lowerMinCopies,
  });
  // A machine with the name of a dead node replaces it too, if the user agrees.
  const peers = [...(status?.members ?? []), ...(status?.workers ?? [])];
  const dead = peers.filter(({ liveness }) => liveness === 'dead').map(({ name }) => name);
  const newcomers = planned.filter(({ plan }) => plan.peer === 'join').map(({ machine }) => nameOf(session, machine));
  const removesDead = [...replace, ...newcomers].some((node) => dead.includes(node));
  const isEmergency = removesDead || (replace.length > 0 && newcomers.length > 0);
  const nodes = machines.map((machine) => nameOf(session, machine));
  const restartsNodes = planned.some(({ plan }) => plan.peer === 'restart');
  return { kind: 'add', command, nodes, restartsNodes, acceptBroken, isEmergency };
}

async function outlineAgain(session: AddSession): Promise<Outline> {
  for (const machine of session.machines) await on(machine.connection.destination, () => surveyAgain(session, machine));
  return outlineOf(session);
}

async function outlineOf(session: AddSession): Promise<Outline> {
  const { machines, cluster, options } = session;
  const isNew = session.saved === null && machines.every((machine) => memberOf(machine) === null);
  const status = isNew ? null : await cluster.status();
  refuseOldCluster(status);
  if (status?.quorum === true)
    for (const machine of machines) await on(machine.connection.destination, () => awaitExit(session, machine, status));
  const roles = planRoles(
    machines.map((machine) => candidateOf(session, machine)),
    status,
    options,
  );
  const planned = await planAll(session, isNew, status, roles);
  refuseForeignAddress(session, status);
  return { isNew, status, roles, planned };
}

/**
 * `early` is the cluster, if it answers already. There is no `chore` if it is new, has no quorum or is being restored.
 * What can't be planned then gets a plan of its own afterwards.
 */
async function carryOutAll(
  session: AddSession,
  { isNew, status, roles, planned }: Outline,
  early: ChoreContext | null,
  chore: Chore | null,
): Promise<SavedAccess> {
  const { options } = session;
  const { backup } = options;
  const newcomers = planned.filter(({ plan }) => plan.peer === 'join').map(({ machine }) => machine);
  const addresses = await recordPublicAddresses(session, early, isNew || backup !== undefined, roles);
  async function beforeRestart(node: string): Promise<void> {
    if (chore !== null) await awaitSafeRestart(chore, node);
    else if (backup === undefined && needsLock(options, planned)) await stopIfQuorumReturned(session);
  }
  const software = newcomersAmong(planned, async () => chore?.confirmLock());
  const steps = planned.map((each) => stepOf(session, each, roles, { beforeRestart, chore, software }));
  // After a move, visitors are waiting for the new virtual IP, and the first restart brings the quorum back.
  const isSplit = status?.quorum === false;
  if (early !== null) steps.splice(isSplit ? 1 : steps.length, 0, ...(await networkSteps(session, early)));
  let confirmation: Promise<void> | undefined;
  const dialogue = { ...options, confirm: () => (confirmation ??= options.confirm()) };
  await runSteps(
    [
      ...(isSplit ? [] : [{ lines: [], run: async () => void (await saveKubeconfig(session)) }]),
      { lines: [], run: async () => chore?.begin() },
      ...(await replacements(session, early)),
      ...steps,
      { lines: [], run: () => checkPorts(session, newcomers.length > 0) },
      ...addresses,
      ...(chore === null ? [] : await upkeepSteps(session, chore, planned, roles)),
    ],
    dialogue,
  );

  const access = await refreshKubeconfig(session);
  const site = early ?? (await openSite(session));
  if (site !== null && early === null) await runSteps(await networkSteps(session, site), dialogue);
  await saveVirtualIp(session);
  if (site === null) return access;
  if (backup !== undefined) await awaitRestored(site);
  if (chore === null) await runSteps(await upkeepSteps(session, { site }, [], roles), dialogue);
  if (roles.witness !== null) await checkWitness(site, roles.witness.node);
  if (confirmation !== undefined) await settle(site, options);
  const wasDown = backup !== undefined || planned.some(({ plan }) => (plan.reunion ?? []).length > 0);
  if (chore === null) await checkApplications(site, wasDown && options.acceptBroken !== true ? everything : nothing);
  else await checkApplications(site, asBefore(chore.before), chore.before);
  return access;
}

function refuseNewcomers({ machines, options }: AddSession): void {
  const newcomer = machines.find(({ survey }) => !hasJoined(survey))?.connection.destination;
  if (options.onlyUpgrades === true && newcomer !== undefined)
    throw new Error(`${newcomer} is in no cluster, so there is nothing to upgrade; add it with \`shoal add\``);
}

/** A member that was removed while it was down hears of that soon after it returns, and can then join again. */
async function awaitExit(session: AddSession, machine: Machine, { members }: ClusterStatus): Promise<void> {
  const { timing, options } = session;
  const node = nodeOf(machine);
  const isUnaware = (): boolean =>
    memberOf(machine) !== null && machine.survey.isServing && !members.some(({ name }) => name === node);
  async function look(): Promise<string | null> {
    if (isUnaware()) await surveyAgain(session, machine);
    return isUnaware() ? `${node} was removed from the cluster, but has not heard of that` : null;
  }
  const obstacle = await waitFor({ timing, clock: computer(), print: options.print }, look, timing.settleMs * 6);
  if (obstacle !== null) throw new Error(`${obstacle}; run \`shoal uninstall\` there, and then add it again`);
}

async function planAll(
  session: AddSession,
  isNew: boolean,
  status: ClusterStatus | null,
  roles: Roles,
): Promise<Planned[]> {
  const { machines, cluster, options } = session;
  if (status === null && !isNew && machines.every((machine) => memberOf(machine) === null)) {
    throw new Error(
      `the cluster "${options.cluster}" in ${options.kubeconfig} does not answer: ${cluster.lastFailure()}\n` +
        'Name one of its members too, to reach it over ssh. To create another cluster, give it a name with --cluster. ' +
        `If this one is gone, run \`kubectl config delete-context ${options.cluster}\`.`,
    );
  }
  const joined = machines.map(({ survey }) => survey).filter(hasJoined);
  const founder =
    machines.find(({ survey }) => survey.settings?.restoredFrom !== undefined && hasJoined(survey)) ?? machines[0];
  const steps = [];
  for (const machine of machines) {
    const { survey } = machine,
      node = survey.settings?.name ?? '';
    const wanted = wantedOf(options, candidateOf(session, machine), roles);
    const plan = await on(machine.connection.destination, () => {
      if (
        hasJoined(survey) &&
        survey.isWorker &&
        (isNew || status?.workers?.some(({ name }) => name === node) === false)
      ) {
        throw new Error('it is a worker of another cluster; name that with --cluster, or one of its members too');
      }
      return planMachine(
        survey,
        wanted,
        isNew && machine === founder,
        status,
        reunionArguments(survey, joined, status),
      );
    });
    steps.push({ machine, wanted, plan, rank: rankOf(survey, plan, status) });
  }
  return steps.toSorted((a, b) => a.rank - b.rank);
}

async function awaitSafeRestart({ site, refuseBroken }: Chore, node: string): Promise<void> {
  await insist(site, async () => (await unsyncedCopies(site, node))[0]?.why ?? null);
  if (problemOf(await statusOf(site), node) === null) await refuseBroken();
}

interface StepChecks {
  /** Runs before a peer that serves is restarted. */
  beforeRestart(node: string): Promise<void>;
  readonly chore: Chore | null;
  readonly software: Newcomers;
}

function stepOf(session: AddSession, { machine, wanted, plan }: Planned, roles: Roles, checks: StepChecks): Step {
  const { cluster, print } = session.options;
  const { connection, survey } = machine;
  const node = nameOf(session, machine);
  const lines = describePlan(survey, plan, cluster, wanted.worker, wanted.isWitness);
  if (lines.length === 0) print(`${connection.destination} is up to date, with Shoal ${survey.shoal?.version}.`);
  else lines.push(...planWarnings(survey, wanted));
  if (wanted.isWitness === true && plan.peer === 'join') lines.push(...priceOfWitness(node, roles.servers.length));
  const stopsPeer = plan.peer === 'restart' && survey.isServing;
  async function beforeChange(): Promise<void> {
    const { chore } = checks;
    if (chore === null) return;
    if (stopsPeer) await insist(chore.site, () => unstoredPoint(chore.site, node));
    await chore.confirmLock();
  }
  async function run(): Promise<void> {
    if (stopsPeer) await checks.beforeRestart(node);
    const hasSoftware = await checks.software.prepare(machine);
    await carryOut(session, machine, plan, wanted, beforeChange, hasSoftware);
  }
  return { machine: connection.destination, lines, run, hasBegun: () => checks.software.hasTouched(machine) };
}

const candidateOf = (session: AddSession, machine: Machine): Candidate => ({
  destination: machine.connection.destination,
  node: nameOf(session, machine),
  survey: machine.survey,
});

/** The name that its node has or will get. */
const nameOf = ({ options }: AddSession, machine: Machine): string =>
  options.peerArguments.findLast((argument) => argument.startsWith('--name='))?.slice('--name='.length) ??
  nodeOf(machine);

async function replacements(session: AddSession, site: ChoreContext | null): Promise<Step[]> {
  const { replace = [] } = session.options;
  const surveys = new Map(session.machines.map((machine) => [nameOf(session, machine), machine.survey]));
  if (surveys.size < session.machines.length)
    throw new Error('two of the machines have the same host name; add them one by one, each with a --name');
  if (site === null && replace.length > 0)
    throw new Error('--replace needs a cluster whose API answers from this computer');
  return site === null ? [] : replaceNodes(site, surveys, replace);
}

function refuseForeignAddress({ machines, options }: AddSession, status: ClusterStatus | null): void {
  const { virtualIP } = networkSettingsIn(options.peerArguments);
  const named = machines.map(nodeOf);
  if (!virtualIP || status?.members.some(({ name }) => !named.includes(name)) === true) return;
  if (!machines.some(({ survey }) => isOnLanOf(survey, virtualIP)))
    throw new Error(`nothing was changed: --virtual-ip ${virtualIP} is not on the LAN of any of these machines`);
}

async function networkSteps(session: AddSession, site: ChoreContext): Promise<Step[]> {
  const { peerArguments, changeAddress } = session.options;
  return changeNetwork(site, networkSettingsIn(peerArguments), changeAddress);
}

async function upkeepSteps(
  session: AddSession,
  { site, before, guard }: Pick<Chore, 'site' | 'guard'> & { readonly before?: Baseline },
  planned: readonly Planned[],
  roles: Roles,
): Promise<Step[]> {
  const { options } = session;
  const versions = planned.map(
    ({ machine, plan }) => [nameOf(session, machine), plan.release?.version ?? machine.survey.shoal?.version] as const,
  );
  // Both the change of a role and the upkeep may plan to move a claim.
  const moved = new Set<string>();
  async function move(claim: string): Promise<void> {
    if (moved.has(claim)) return;
    moved.add(claim);
    options.print(`Moving ${claim}.`);
    await refreshKubeconfig(session);
    await options.moveClaim(claim, guard);
  }
  const outlook = {
    versions: new Map(versions),
    removed: options.replace ?? [],
    isRestore: options.backup !== undefined,
    witnesses: roles.witnesses,
  };
  const { witness, newServer, servers } = roles;
  const steps = newServer === null ? [] : await planServer(site, newServer, true);
  if (witness?.is === 'server')
    steps.push(...(await planWitness(site, witness.node, servers.length, { ...options, move, before })));
  if (witness?.is === 'witness') steps.push({ lines: [], run: () => finishWitness(site, witness.node) });
  return [...steps, ...(await planUpkeep(site, outlook, options, move))];
}

/** A new cluster gets them unasked. In one that exists, they could change what its DNS records say. */
async function recordPublicAddresses(
  session: AddSession,
  site: ChoreContext | null,
  isNew: boolean,
  { witnesses }: Roles,
): Promise<Step[]> {
  if (site === null && !isNew) return [];
  const reached = session.machines
    .filter((machine) => !witnesses.includes(nameOf(session, machine)))
    .map((machine) => ({
      node: nameOf(session, machine),
      hostname: machine.connection.hostname,
      survey: machine.survey,
    }));
  if ((await publicAddresses(reached, [])).size === 0) return [];
  // The Node of a dead namesake is about to go.
  const stays = (name: string): boolean =>
    reached.find(({ node }) => node === name)?.survey.settings?.membership === 'member' ||
    !(reached.some(({ node }) => node === name) || session.options.replace?.includes(name));
  const nodes = site === null ? [] : (await nodesOf(site)).filter(({ metadata }) => stays(metadata.name));
  const found = [...(await publicAddresses(reached, nodes))];
  if (found.length === 0) return [];
  const action = `record ${found.map(([, address]) => address).join(', ')} for DNS, in place of private addresses`;
  return [
    {
      lines: found.map(([node, address]) => `record ${address} as the public address of ${node}`),
      consent: { flag: '--public-addresses', isGiven: session.options.publicAddresses ?? (isNew || undefined), action },
      async run() {
        const { api } = site ?? (await openSite(session)) ?? {};
        if (api === undefined)
          return session.options.print('The public addresses were not recorded: the API does not answer.');
        for (const [node, address] of found)
          await api.patch(nodeNamed(node), { metadata: { annotations: { [publicAddressAnnotation]: address } } });
      },
    },
  ];
}

/** The members' own kubeconfigs have followed the new machines and addresses by now. */
async function refreshKubeconfig(session: AddSession): Promise<SavedAccess> {
  const members = session.machines.filter((machine) => memberOf(machine) !== null);
  for (const machine of members) await on(machine.connection.destination, () => surveyAgain(session, machine));
  const access = await saveKubeconfig(session);
  if (!session.hasCredential && members.length > 0)
    session.options.print('The cluster issued no new credential; run `shoal certs renew` once it has a quorum.');
  return access;
}

/** Members list the address a moment after one of them has taken it. Colleagues' kubeconfigs are made from this one. */
async function saveVirtualIp(session: AddSession): Promise<void> {
  const { timing, machines, options } = session;
  const { virtualIP } = networkSettingsIn(options.peerArguments);
  if (virtualIP === undefined || machines.every((machine) => memberOf(machine) === null)) return;
  const saved = (): string =>
    URL.parse(session.saved?.servers.get(`${options.cluster}/virtual-ip`)?.url ?? '')?.hostname ?? '';
  async function look(): Promise<string | null> {
    if (saved() !== virtualIP) await refreshKubeconfig(session);
    return saved() === virtualIP ? null : 'your kubeconfig does not have the new virtual IP yet';
  }
  await waitFor({ timing, clock: computer(), print: options.print }, look, timing.settleMs);
}

async function checkPorts({ machines, options: { print } }: Session, hasNewcomer: boolean): Promise<void> {
  if (machines.length === 1 && hasNewcomer)
    print("WireGuard's and the volumes' ports were not checked; name another node too, to try them between the two.");
  const hosts = machines.map(({ connection, survey }) => ({ connection, ip: survey.settings?.hostIP ?? '' }));
  for (const warning of await tryPorts(hosts)) print(warning);
}
