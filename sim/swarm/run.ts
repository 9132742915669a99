// One run: a world under its plan, with users, through chaos, healing and silence, to a verdict.

import { splitKey } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import { notificationRecordKey } from '../../cluster/objects/records/notifications.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { excusesAtRest, unsettled } from '../world/check/convergence.ts';
import type { ConvergenceView, Unsettled } from '../world/check/convergence.ts';
import type { FaultPlan } from '../world/faults/plan.ts';
import { clocksOf, startAudits } from '../world/audits.ts';
import { startRounds } from '../world/rounds.ts';
import { judgeTwin } from '../world/twin.ts';
import { scheduleCore } from '../world/injection/core.ts';
import { injectFaults } from '../world/injection/inject.ts';
import { scheduleWorkerRescue } from '../world/injection/stranded-workers.ts';
import type { SimRequest } from '../world/ports/clients.ts';
import { createWorld } from '../world/world.ts';
import type { World, WorldOptions } from '../world/world.ts';
import { judgeClusterRestore } from './cluster-restore.ts';
import { judgeRecovery } from './recovery.ts';
import { judgeRenewal } from './renewal.ts';
import { judgeGrowth, judgeRoom } from './shortage.ts';
import { judgePromotion } from './promotion.ts';
import { judgeSurvival } from './survival.ts';
import { judgeTwoMachines } from './two-machines.ts';
import { followPlainClaims } from './users/plain-claims.ts';
import { startUsers } from './users/workload.ts';
import { toleratingPods } from '../world/check/controllers/tolerating.ts';
import { fencedPodAnnotation } from '../../cluster/objects/records/nodes/fencing.ts';
import type { RunResult } from '../world/reporting/result.ts';
import { plannerLimits } from '../../cluster/limits/planner.ts';
import { timingsOf } from '../../cluster/state/nodes/timings.ts';

export type { RunResult };

/** Machines start one after the other, the founder first. */
const startEveryMs = 150;
/** How often it is asked whether all is as desired. */
const lookEveryMs = 500;
/** So long nobody may write once all is as desired. */
const silenceMs = 30_000;
/** Clean-up after the last desired thing came about: statuses, Events, removed sandboxes. */
const windDownMs = 60_000;
/** Renewing short-lived certificates for longer would use up the leader's budget of orders. */
const renewingMsMax = 480_000;
/** A real certificate outlasts any error of a clock by far, so a run with worse clocks has no short-lived ones. */
const renewingSkewMsMax = 20_000;
/** A live peer that has not answered by then has forgotten the request. */
const forgottenMs = 100_000;
const awaitedMsMax = 300_000;

export interface RunOptions extends WorldOptions {
  /** Judges what has happened by then, if that is before `healMs`, and leaves out the rest. */
  readonly untilMs?: number;
  /**
   * Whether to run the same without faults too, and to compare the ends; if nothing is said, one seed in
   * `twinEvery` is, for it takes as long again. Never where machines are lost for good.
   */
  readonly twin?: boolean;
}

/** Names what the audits still miss. */
type Audited = () => Unsettled | null;

const twinEvery = 16;

export function runPlan(plan: FaultPlan, options: RunOptions = {}): RunResult {
  const world = createWorld(plan, options);
  const { heap, checker } = world;
  for (const { number } of world.machines) heap.at((number - 1) * startEveryMs, () => world.start(number));
  world.acme.shortLivedUntilMs = skewMsOf(plan) > renewingSkewMsMax ? 0 : Math.min(plan.healMs, renewingMsMax);
  injectFaults(world);
  scheduleCore(world);
  scheduleWorkerRescue(world);
  startRounds(world);
  const claims = followPlainClaims(world);
  const audited = startAudits(world, claims), users = startUsers(world, claims.isRead);
  const { untilMs = plan.healMs } = options;
  world.run(Math.min(untilMs, plan.healMs));
  const settledMs = untilMs < plan.healMs ? null : heal(world, audited);
  const isWell = settledMs !== null && world.violation() === null && plan.core === undefined;
  const { twin = plan.seed % twinEvery === 0 } = options;
  if (twin && isWell) judgeTwin(world, awaitDesired);
  if (settledMs !== null && world.violation() === null) judgeClusterRestore(world);
  if (settledMs !== null && world.violation() === null && plan.users?.includes('keeper')) judgeRecovery(world);
  if (settledMs !== null && world.violation() === null && plan.peers === 2) judgeTwoMachines(world);
  if (settledMs !== null && world.violation() === null && plan.users?.includes('placer')) judgeSurvival(world);
  if (settledMs !== null && world.violation() === null && plan.users?.includes('resizer')) judgeGrowth(world);
  if (settledMs !== null && world.violation() === null && plan.users?.includes('planner')) judgeRoom(world);
  if (settledMs !== null && world.violation() === null && plan.users?.includes('elector')) judgePromotion(world);
  if (settledMs !== null && world.violation() === null && world.acme.orders.length > 0) judgeRenewal(world);
  return {
    plan, violation: world.violation(), hash: world.hash(), events: world.events(), simulatedMs: heap.nowMs(),
    settledAfterMs: settledMs === null ? null : settledMs - plan.healMs, entries: checker.history.applied(),
    marks: checker.marks.counts(), messages: world.network.stats().sent, canary: options.canary ?? null,
    users, excuses: world.excused, world,
  };
}

/** How wrong a wall clock can get while certificates are short-lived. */
const skewMsOf = ({ clocks, faults }: FaultPlan): number => Math.max(
  ...clocks.map(({ wallSkewMs, driftPpm }) => Math.abs(wallSkewMs) + Math.abs(driftPpm) * renewingMsMax / 1e6),
  ...faults.map((fault) => (fault.kind === 'clock-jump' ? Math.abs(fault.skewMs) : 0)),
);

/** From the last fault to the end. Returns when all was as desired, null if it never was. */
function heal(world: World, audited: Audited): number | null {
  const { heap, checker, plan, acme } = world;
  const boundMs = plan.healMs + plan.boundMs;
  let settledMs = awaitDesired(world, boundMs, viewWithTolerations, plan.core === undefined ? audited : undefined);
  // Only the pods that wait out their toleration on a lost node, and what depends on them, get more time.
  if (settledMs !== null && plan.core !== undefined) {
    settledMs = awaitDesired(world, boundMs + limits.defaultTolerationSeconds * 1000, viewOf, audited);
  }
  if (settledMs !== null) excusesAtRest(viewOf(world)).forEach(world.excuse);
  const lastRenewalMs = acme.orders.length === 0 || acme.shortLivedUntilMs === 0 ? 0 : acme.shortLivedUntilMs + acme.lifetimeMs;
  // Where the planner is on, its moves begin only once the last node to return has been stable.
  const repairMs = timingsOf(checker.history.state).rebalanceIntervalSeconds > 0 ? plannerLimits.stableMs : 0;
  if (settledMs !== null) awaitSilence(world, Math.max(heap.nowMs() + repairMs + windDownMs, lastRenewalMs));
  world.run(plan.minutes * 60_000);
  awaitUsers(world);
  checkAnswered(world);
  checker.clients.finish();
  return settledMs;
}

/** Messages and certificates may come after the cluster has settled. Their users judge how late they are. */
function awaitUsers(world: World): void {
  const { heap, awaited } = world, untilMs = heap.nowMs() + awaitedMsMax;
  while (world.violation() === null) {
    const missing = firstOf(awaited.toEnd);
    if (missing === null) return;
    if (heap.nowMs() >= untilMs) return world.report(missing.oracle, `at the end, ${missing.what}`);
    world.run(heap.nowMs() + lookEveryMs);
  }
}

const firstOf = (looks: readonly Audited[]): Unsettled | null =>
  looks.reduce<Unsettled | null>((found, look) => found ?? look(), null);

/** Runs until all is as desired, and says when that was; null on a violation, of the bound for one. */
export function awaitDesired(world: World, untilMs: number, look = viewOf, audited?: Audited): number | null {
  const { heap } = world;
  let missing: Unsettled | null = null;
  while (world.violation() === null && heap.nowMs() < untilMs) {
    missing = (audited && firstOf(world.awaited.toSettle)) ?? unsettled(look(world)) ?? askedFor(world)
      ?? audited?.() ?? null;
    if (missing === null) return heap.nowMs();
    world.run(Math.min(untilMs, heap.nowMs() + lookEveryMs));
  }
  if (missing !== null) {
    world.report(missing.oracle,
      `the cluster had not settled ${Math.round((untilMs - world.plan.healMs) / 1000)} s after the last fault: `
      + `${missing.what}`);
  }
  return null;
}

/** What a user still waits for may be more to do. */
function askedFor({ machines }: World): Unsettled | null {
  for (const { life, name } of machines) {
    const write = life?.clients.waiting().find(({ request }) => request.method !== 'GET');
    if (write !== undefined) {
      return { oracle: 'converges', what: `${name} has still not answered ${lineOf(write.request)}` };
    }
  }
  return null;
}

/** All is as desired; soon after, nobody may write for a while, and all must stay as desired. */
export function awaitSilence(world: World, untilMs: number): void {
  const { heap, checker: { history } } = world;
  // A set that was excused for a node's wrong clock stays excused, although its time comes nearer.
  const { leaderWallMs } = viewOf(world);
  const look = (): Unsettled | null => unsettled({ ...viewOf(world), leaderWallMs });
  for (;;) {
    const before = history.applied();
    world.run(heap.nowMs() + silenceMs);
    if (world.violation() !== null) return;
    const { entries, written } = writesSince(world, before);
    if (entries === 0) break;
    if (heap.nowMs() < untilMs + silenceMs) continue;
    world.report('silence',
      `expected no more writes, but ${entries} entries were committed in ${silenceMs / 1000} s: `
      + `${written.slice(-8).join('; ') || 'none changed an object'}`);
    return;
  }
  // A renewal of a Lease may be on its way to the peers.
  let missing = look();
  for (let tries = 0; missing !== null && tries < 20 && world.violation() === null; tries += 1) {
    world.run(heap.nowMs() + 70);
    missing = look();
  }
  if (missing !== null) world.report(missing.oracle, `the cluster had settled, but then: ${missing.what}`);
}

/**
 * Events (the Kubernetes object) go when they are old, and fenced pods' Leases are renewed, whatever else happens.
 * A resize below the memory in use is retried, and reported, until the use falls. A problem may outlast its
 * cause by minutes, and its end is recorded when it is sent.
 */
function writesSince(
  { checker: { history } }: World, index: number,
): { readonly entries: number; readonly written: readonly string[] } {
  const changes = history.changes().filter(({ revision }) => revision > index);
  const routine = changes.filter(({ type, key, object }) =>
    (type === 'DELETED' && splitKey(key).resource === resources.events)
    || key === notificationRecordKey
    || (type === 'MODIFIED' && 'reason' in object && object.reason === 'ResizeError')
    || (type === 'MODIFIED' && object.metadata.annotations?.[fencedPodAnnotation] !== undefined));
  const written = changes.filter((change) => !routine.includes(change))
    .map(({ type, key, revision }) =>
      `${type} ${splitKey(key).resource} ${splitKey(key).name} at ${revision}`);
  return { entries: history.applied() - index - new Set(routine.map(({ revision }) => revision)).size, written };
}

export function checkAnswered({ machines, heap, report }: World): void {
  for (const { life, name } of machines) {
    for (const { request, sinceMs } of life?.clients.waiting() ?? []) {
      if (heap.nowMs() - sinceMs > forgottenMs) {
        report('answered', `${name} has not answered ${lineOf(request)} within ${forgottenMs / 1000} s`);
      }
    }
  }
}

const lineOf = ({ method, path }: SimRequest): string => `${method} ${path}`;

export function viewOf({ plan, machines, checker: { history, containers } }: World): ConvergenceView {
  return {
    history, containers, lost: machines.filter(({ lost }) => lost).map(({ name }) => name),
    leaderWallMs: clocksOf(plan).hasTrueClocks ? undefined
      : machines.find(({ life }) => life?.peer.log().role === 'leader')?.life?.clock.wallMs(),
    workers: new Set(machines.filter(({ isWorker }) => isWorker).map(({ name }) => name)),
    machines: machines.filter(({ lost }) => !lost).map(({ name, address, hostIP, life, traffic, host }) => {
      const caughtUp = life !== null && life.peer.phase() === 'running';
      return {
        name, address, hostIP, log: caughtUp ? life.peer.log() : null,
        applied: caughtUp ? life.peer.state().revision : 0,
        routes: traffic.routes(), sandboxes: host.inspect().sandboxes,
      };
    }),
  };
}

function viewWithTolerations(world: World): ConvergenceView {
  const view = viewOf(world);
  return { ...view, tolerating: toleratingPods(view.history.state, view.lost) };
}
