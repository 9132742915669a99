// Drains, patches and reboots machines one at a time, and goes on only when all is as it was.

import { createHash } from 'node:crypto';
import { addLimits } from '../../../cluster/limits/add.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import type { VolumeSummary } from '../../../cluster/state/volumes/volume-listing.ts';
import {
  applicationsOf,
  asBefore,
  checkApplications,
  everyPodAsBefore,
  everything,
  shortfallOf,
  insistOnApplications,
} from './applications.ts';
import { budgetObstacle, watchBudgets } from './budgets.ts';
import { drain, drainNotes, podsOn, unfinishedWork } from './drain.ts';
import { markNode, isCordonedByChore } from './maintenance.ts';
import { dependenciesOn, insist, nodeNamed, nodesOf, statusOf, waitFor } from './site.ts';
import type { Obstacle, ChoreContext, Progress } from './site.ts';
import { ConnectionLost, on, runSteps } from './steps.ts';
import type { Dialogue, Step } from './steps.ts';
import { missingCopy, replicatedVolumesOf, unsyncedCopies } from './volumes.ts';
import { obstacleTo, problemOf } from './health.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { takesPods } from '../../../cluster/state/nodes/servers.ts';
import { rebootMarkOf } from '../../../cluster/objects/records/nodes/chores.ts';
import { LockLost } from '../../client/lock.ts';
import { runChore } from './chore.ts';
import type { Chore, RepeatFlags } from './chore.ts';
import { unstoredPoint } from './restore-points.ts';
import { commandLine } from './records.ts';

export interface RebootOptions extends Dialogue, RepeatFlags {
  /** Whether to upgrade each machine's packages after draining it. */
  readonly upgrade?: boolean | undefined;
  /** A shell command to run as root on each machine, after the drain and any package upgrade. */
  readonly command?: string | undefined;
  readonly allowOutage?: boolean | undefined;
  /** How long a machine may take to come back. */
  readonly timeoutMs: number;
}

export interface Host {
  /** As the user typed it. */
  readonly destination: string;
  readonly node: string;
  /** Identifies the boot in which the command found it. */
  readonly boot: string;
  readonly clockAheadMs: number;
  report(line: string): void;
  run(command: string): Promise<void>;
  upgrade(): Promise<void>;
  /** The running kernel's version. */
  kernel(): Promise<string>;
  reboot(): Promise<void>;
  /** Waits for any script that another command has left running. */
  awaitScripts?(): Promise<void>;
  /** Null while it doesn't answer. */
  currentBoot(): Promise<string | null>;
}

interface Turn {
  readonly host: Host;
  /** What stops while the machine is down. */
  readonly outages: readonly Dependency[];
  readonly warnings: readonly string[];
  /** Lower goes first. */
  readonly rank: number;
}

interface Round {
  readonly chore: Chore;
  readonly options: RebootOptions;
  readonly run: string;
  readonly volumes: readonly VolumeSummary[];
}

const released = { isPending: false, isCordoned: false, heldFromMs: null };

export function rebootHosts(site: ChoreContext, hosts: readonly Host[], options: RebootOptions): Promise<void> {
  const { upgrade, allowOutage, acceptBroken } = options;
  const words = ['reboot', ...hosts.map(({ destination }) => destination)];
  const command = commandLine(words, { '--upgrade': upgrade, '--allow-outage': allowOutage });
  const nodes = hosts.map(({ node }) => node);
  const request = { kind: 'reboot', command, nodes, restartsNodes: true, acceptBroken } as const;
  return runChore(site, request, async (chore) => {
    const current: Host[] = [];
    for (const host of hosts)
      current.push(chore.followsAnother ? await withCurrentBoot(chore.site, host, options.timeoutMs) : host);
    await rebootInTurn(chore, current, options);
  });
}

/** Another chore may have patched or rebooted the machine while this one waited. Its old boot would pass for a finished reboot. */
async function withCurrentBoot(site: ChoreContext, host: Host, timeoutMs: number): Promise<Host> {
  let boot: string | null = null;
  async function look(): Promise<string | null> {
    boot = await host.currentBoot();
    return boot === null ? `${host.destination} does not answer over ssh` : null;
  }
  await insist(site, look, timeoutMs);
  await host.awaitScripts?.();
  return { ...host, boot: boot ?? host.boot };
}

async function rebootInTurn(chore: Chore, hosts: readonly Host[], options: RebootOptions): Promise<void> {
  const { site, before } = chore;
  const names = hosts.map(({ node }) => node).sort();
  const run = createHash('sha256')
    .update(JSON.stringify([names, options.command]))
    .update(options.upgrade === true ? 'upgrade' : '')
    .digest('hex')
    .slice(0, 12);
  const remaining = await resume(chore, hosts, run, options);
  const turns: Turn[] = [];
  for (const host of remaining) turns.push(await planTurn(site, host));
  turns.sort((a, b) => a.rank - b.rank);
  const round = { chore, options, run, volumes: await replicatedVolumesOf(site) };

  let hasBegun = false;
  async function begin(): Promise<void> {
    await chore.begin();
    hasBegun = true;
    for (const { node } of remaining) await markNode(site, node, { isPending: true });
  }
  const consent = {
    flag: '--allow-outage',
    isGiven: options.allowOutage,
    action: 'accept the outage',
    need: 'not everything keeps running during these reboots',
  };
  const first = {
    lines: [],
    consent: turns.some(({ outages }) => outages.length > 0) ? consent : undefined,
    run: begin,
  };
  try {
    await runSteps([first, ...turns.map((turn) => stepOf(round, turn))], options);
  } catch (error) {
    // Alarms about a machine that stays away are due now. The progress is kept for the next run.
    if (hasBegun) await Promise.allSettled(names.map((node) => markNode(site, node, released)));
    throw error;
  }
  if (turns.length === 0) await refuseBroken(chore);
  await checkApplications(site, asBefore(before), before);
  for (const node of names) await markNode(site, node, { ...released, progress: null });
}

/** Between two turns every pod must be back. In a turn that was interrupted, its cordon may leave some without a node. */
async function refuseBroken(chore: Chore): Promise<void> {
  const isInTurn = (await nodesOf(chore.site)).some(isCordonedByChore);
  await chore.refuseBroken(isInTurn ? asBefore : everyPodAsBefore);
}

/** Finishes the turns of an interrupted run, and returns the machines that have yet to reboot. */
async function resume(
  { site, reboots }: Chore,
  hosts: readonly Host[],
  run: string,
  options: RebootOptions,
): Promise<Host[]> {
  const nodes = await nodesOf(site);
  const remaining: Host[] = [];
  for (const host of hosts) {
    const { node } = host;
    const progress =
      reboots.find((each) => each.node === node) ?? rebootMarkOf(nodes.find(({ metadata }) => metadata.name === node));
    const isOurs = progress.run === run && site.clock.wallMs() - (progress.atMs ?? 0) < addLimits.resumeMs;
    if (!isOurs || progress.boot === host.boot) {
      remaining.push(host);
      continue;
    }
    host.report('it has rebooted already, in a run that did not finish');
    await on(host.destination, () => awaitNode(site, node, options.timeoutMs));
    // This only gives the pods and copies time. The next turn checks what served before.
    const look: Obstacle = async () => (await missingCopy(site)) ?? shortfallOf(await applicationsOf(site), everything);
    await waitFor(site, look, site.timing.settleMs * 6);
    await markNode(site, node, released);
  }
  return remaining;
}

/** A node that is down or half drained goes first. Those with databases go last, so that these can move to one that is done. */
async function planTurn(site: ChoreContext, host: Host): Promise<Turn> {
  const { node } = host;
  const status = await statusOf(site);
  const withClaims = (await podsOn(site, node)).filter((pod) => isActive(pod) && claimNamesOf(pod).length > 0);
  const leads = status.members.some(({ name, leader }) => leader && name === node);
  const stored = await site.api.get<Node>(nodeNamed(node));
  const hasBegun = stored !== null && isCordonedByChore(stored);
  const rank = problemOf(status, node) === null && !hasBegun ? withClaims.length * 2 + Number(leads) : -1;
  const loss = await dataLossOf(site, node);
  if (loss !== null) throw new Error(`nothing was changed, because ${loss}`);
  const outages = await outagesOf(site, node);
  const warnings = await drainNotes(site, { node, staying: await stayingOn(site, node) });
  return { host, rank, outages, warnings };
}

/**
 * What a reboot would destroy. `--allow-outage` doesn't accept that, since every reboot of a small cluster needs it. A
 * node that is down loses its pods anyway, and the reboot may be its cure.
 */
async function dataLossOf(site: ChoreContext, node: string): Promise<string | null> {
  const lost = (await dependenciesOn(site, node)).filter(({ isLostOnStop }) => isLostOnStop);
  if (lost.length === 0 || problemOf(await statusOf(site), node) !== null) return null;
  return `a reboot of ${node} would destroy data. ${lost.map(({ message, fix }) => `${message} ${fix}`).join(' ')}`;
}

/** A drain fetches the images that it needs while the node is still up, and data that no claim uses stops nothing. */
async function stayingOn(site: ChoreContext, node: string): Promise<Dependency[]> {
  return (await dependenciesOn(site, node)).filter(
    ({ kind, subject }) =>
      kind !== 'grant' && kind !== 'image' && !(kind === 'local-data' && subject.startsWith('volume/')),
  );
}

/**
 * Lists what goes down while the node reboots. A replica that can't leave the node because of its claim isn't listed if
 * enough other replicas are ready, nor is a volume for whose other copy the reboot waits.
 */
async function outagesOf(site: ChoreContext, node: string): Promise<Dependency[]> {
  const awaited = new Set((await unsyncedCopies(site, node)).map(({ subject }) => subject));
  // Without a voter to spare, the volume stops whatever its copies do.
  const { members } = await statusOf(site);
  const waits = ({ kind, subject }: Dependency): boolean =>
    kind === 'last-copy' && members.length > 2 && awaited.has(subject);
  return (await stayingOn(site, node)).filter((each) => each.hasReplicas !== true && !waits(each));
}

function stepOf(round: Round, turn: Turn): Step {
  const { command, upgrade } = round.options;
  const lines = [
    'move the pods that can run elsewhere',
    ...(upgrade === true ? ['upgrade its packages, including the kernel'] : []),
    ...(command === undefined ? [] : [`run: ${command}`]),
    "reboot, and wait for its node and its volumes' copies",
    ...turn.warnings,
    ...turn.outages.map(({ message }) => `outage: ${message}`),
  ];
  return { machine: turn.host.destination, lines, run: () => takeTurn(round, turn) };
}

async function takeTurn({ chore, options, run, volumes }: Round, turn: Turn): Promise<void> {
  const { site, before } = chore;
  const { host } = turn;
  const { node, report } = host;
  const heldFromMs = (): number => site.clock.wallMs() + host.clockAheadMs;
  await insist(site, () => newRisk(site, turn));
  const isUp = problemOf(await statusOf(site), node) === null;
  // A node that is down may be the very reason why an application is.
  if (isUp) await refuseBroken(chore);
  const drains = isUp && (await nodesOf(site)).some((each) => each.metadata.name !== node && takesPods(each));
  const unmetBudget = await watchBudgets(site, await podsOn(site, node));
  await markNode(site, node, { isPending: false, isCordoned: drains, heldFromMs: heldFromMs() });
  const awaitWork = workWaiter(site, node, options);
  if (isUp) await awaitWork();
  if (drains) {
    report('moving its pods');
    await drain(site, { node, staying: await stayingOn(site, node) });
    await insistOnApplications(site, asBefore(before), before);
  }
  const obstacle: Obstacle = async () =>
    (await newRisk(site, turn)) ?? (await budgetObstacle(site, await podsOn(site, node))) ?? unmetBudget();
  // Each step may take minutes, in which a Job, a backup or a deployment can start.
  async function awaitSafety(): Promise<void> {
    do await insist(site, obstacle);
    while (isUp && (await awaitWork()));
  }
  const oldKernel = options.upgrade === true ? await host.kernel() : null;
  if (options.upgrade === true) {
    await awaitSafety();
    await patch(chore, node, () => host.upgrade());
    // An upgrade of Docker restarts the peer.
    if (isUp) await insist(site, () => absenceOf(site, node), options.timeoutMs);
  }
  const { command } = options;
  if (command !== undefined) {
    await awaitSafety();
    await patch(chore, node, () => host.run(command));
  }
  await awaitSafety();
  const progress = { run, atMs: site.clock.wallMs(), boot: host.boot };
  await chore.recordReboot({ node, ...progress });
  await markNode(site, node, { progress, heldFromMs: heldFromMs() });
  await chore.confirmLock();
  await reboot(site, host, options.timeoutMs);
  if (oldKernel !== null) report(describeKernel(oldKernel, await host.kernel()));
  await awaitNode(site, node, options.timeoutMs);
  await insist(site, () => missingCopy(site, volumes));
  await insistOnApplications(site, everyPodAsBefore(before), before);
  await markNode(site, node, released);
  report(`${node} is back`);
}

/** Runs a script that goes on if this command dies or loses its connection. Other chores hold back meanwhile. */
async function patch(chore: Chore, node: string, runScript: () => Promise<void>): Promise<void> {
  await chore.recordPatching(node);
  await chore.confirmLock();
  // The script may have restarted the peer, and a mark that stays only delays other chores.
  const recordEnd = (): Promise<void> => chore.recordPatching(undefined).catch(() => undefined);
  try {
    await runScript();
  } catch (error) {
    if (!(error instanceof ConnectionLost)) await recordEnd();
    throw error;
  }
  await recordEnd();
}

const describeKernel = (before: string, after: string): string =>
  before === after ? `its kernel is still ${after}` : `its kernel was ${before}, and is now ${after}`;

/**
 * Returns a function that waits for the work that a reboot would destroy, and resolves with whether there was any.
 * With --allow-outage, it gives up on work that doesn't end, and doesn't wait for the same kind again.
 */
function workWaiter(site: ChoreContext, node: string, { allowOutage }: RebootOptions): () => Promise<boolean> {
  const jobsAndBackups: Obstacle = async () => (await runningBackup(site)) ?? unfinishedWork(site, node);
  const kinds = new Set([jobsAndBackups, () => unstoredPoint(site, node)]);
  return async () => {
    let hasWaited = false;
    for (const look of kinds) {
      if ((await look()) === null) continue;
      hasWaited = true;
      const work = await waitFor(site, look);
      if (work === null) continue;
      if (allowOutage !== true) throw new Error(`${work}; try again later, or pass --allow-outage to stop it.`);
      site.print(`warning: going on because of --allow-outage, although ${work}.`);
      kinds.delete(look);
    }
    return hasWaited;
  };
}

async function runningBackup(site: ChoreContext): Promise<string | null> {
  const { backups = [] } = await statusOf(site);
  return backups.some(({ running }) => running !== null) ? 'a backup is running' : null;
}

/** Why taking the node down now would stop more than the plan said. */
async function newRisk(site: ChoreContext, { host: { node }, outages }: Turn): Promise<string | Progress | null> {
  const added = (await outagesOf(site, node)).find(
    ({ subject }) => !outages.some((known) => known.subject === subject),
  );
  return (
    obstacleTo(await statusOf(site), node) ??
    (await unsyncedCopies(site, node))[0]?.why ??
    (await dataLossOf(site, node)) ??
    (added ? `more depends on ${node} than planned: ${added.message}` : null)
  );
}

async function reboot(site: ChoreContext, host: Host, timeoutMs: number): Promise<void> {
  host.report('rebooting');
  await host.reboot();
  async function look(): Promise<string | null> {
    const boot = await host.currentBoot();
    if (boot === null) return `${host.destination} does not answer over ssh`;
    return boot === host.boot ? `${host.destination} has not shut down yet` : null;
  }
  await insist(site, look, timeoutMs);
}

/** Why the node isn't healthy, or null if it is. */
function absenceOf(site: ChoreContext, node: string): Promise<string | null> {
  return statusOf(site).then(
    // The status's advice is for a node that is away by accident.
    (status) => problemOf(status, node)?.replace(/\. .*/, '') ?? null,
    (error: Error) => (error instanceof LockLost ? Promise.reject(error) : error.message),
  );
}

/** Ends the cordon as soon as the node is healthy, since some pods may fit nowhere else. */
async function awaitNode(site: ChoreContext, node: string, timeoutMs: number): Promise<void> {
  let healthySinceMs = Infinity;
  async function look(): Promise<string | null> {
    const problem = await absenceOf(site, node);
    healthySinceMs = problem === null ? Math.min(healthySinceMs, site.clock.nowMs()) : Infinity;
    if (problem === null) await markNode(site, node, { isCordoned: false });
    return (
      problem ?? (site.clock.nowMs() - healthySinceMs < site.timing.settleMs ? `${node} has only just started` : null)
    );
  }
  await insist(site, look, timeoutMs + site.timing.settleMs);
}
