// Holds a fault back for a moment, until a program that it will hit reaches a crash point or gets a reply.

import { createRandom, hash32, hashText } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import type { CrashPoint } from '../../../programs/kernel/crash-points.ts';
import { programLimits } from '../../../programs/limits.ts';
import { describeAim, isAtReply } from '../../file/aim.ts';
import type { Aim, PassedPoint } from '../../file/aim.ts';
import { canAim } from '../../file/faults.ts';
import type { Blow, FaultResult, TimedFault } from '../../file/faults.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { momentMatcher } from './moments.ts';
import type { Moment, Moments } from './moments.ts';
import { findPods } from '../pod-faults.ts';
import { displayName, toSeconds } from '../result.ts';
import { nodesNamedBy } from './strike.ts';

export interface Aiming {
  /** Begins the fault now, or at the point that it names. */
  begin(blow: Blow): void;
  /** Likewise, but the seed may draw a point for it. */
  beginTimed(fault: TimedFault): void;
  /** Call it as a program takes the step at which the fault aims, if the fault did not wait for that. */
  beginAt(fault: TimedFault, aim: Aim, moment: Moment): void;
  isWaiting(): boolean;
  /** The rarest first. */
  passedPoints(): PassedPoint[];
}

export type Hit = Pick<FaultResult, 'how' | 'aimed'>;

interface Timeline {
  /** How long it can wait before its beginning or its end would pass something else that is written to happen. */
  slackMs(fault: TimedFault): number;
  readonly durationMs: number;
  readonly moments: Moments;
  readonly warnings: string[];
  begin(blow: Blow, atMs: number, hit?: Hit): void;
}

interface Victims {
  readonly targets: readonly string[];
  has(point: Pick<CrashPoint, 'pod' | 'node'>): boolean;
}

/** A point that was last passed longer ago is unlikely to come in time. */
const recentMs = 5_000;
const reportedPointsMax = 100;

export function createAiming(cluster: AnyCluster, timeline: Timeline): Aiming {
  const { kernel, loop } = cluster;
  const originMs = cluster.nowMs();
  const elapsedMs = (): number => cluster.nowMs() - originMs;
  const passings = new Map<CrashPoint, { count: number; readonly at: number[] }>();
  let waiting = 0;

  kernel?.crashPoints.listeners.add((point) => {
    const passed = passings.get(point) ?? { count: 0, at: [] };
    if (passings.size < programLimits.crashPointsMax) passings.set(point, passed);
    passed.count += 1;
    if (passed.count === 2 ** passed.at.length) passed.at.push(toSeconds(Math.floor(elapsedMs())));
    return false;
  });

  function strikeAfter(blow: Blow, aim: Aim, moment: Moment, since: number): void {
    const isOnlyVictim = blow.action !== 'kill' && blow.targets.length === 1;
    const step = describeAim({ ...aim, file: moment.path }) + (isOnlyVictim ? '' : ` in ${displayName(moment.pod)}`);
    const how = blow.inPlace ? `in place, ${step}` : step;
    loop.after(0, () => {
      waiting -= 1;
      timeline.begin(blow, elapsedMs(), { how, aimed: { aim, source: blow.source, since } });
    });
  }

  function wait(given: Blow, aim: Aim, victims: Victims, untilMs: number): void {
    const blow = { ...given, targets: victims.targets };
    const since = toSeconds(elapsedMs());
    const matches = momentMatcher(aim);
    const listeners = isAtReply(aim.point) ? timeline.moments.replyListeners : timeline.moments.listeners;
    let skipsLeft = aim.skip ?? 0;

    function listener(moment: Moment): boolean {
      if (!victims.has(moment) || !matches(moment)) return false;
      skipsLeft -= 1;
      if (skipsLeft >= 0) return false;
      listeners.delete(listener);
      cancelDeadline();
      strikeAfter(blow, aim, moment, since);
      return true;
    }

    waiting += 1;
    listeners.add(listener);
    const patienceMs = aim.within === undefined ? programLimits.aimMsMax : aim.within * 1000;
    const cancelDeadline = loop.after(Math.min(patienceMs, untilMs - elapsedMs() - 1), () => {
      listeners.delete(listener);
      if (blow.aim !== undefined) {
        timeline.warnings.push(
          `the ${blow.action} at ${since} s was to strike ${describeAim(aim)}, but no program got there in time`,
        );
      }
      waiting -= 1;
      timeline.begin(blow, elapsedMs());
    });
  }

  function beginAt(fault: TimedFault, aim: Aim, moment: Moment): void {
    waiting += 1;
    strikeAfter({ ...fault, targets: victimsOf(cluster, fault).targets }, aim, moment, toSeconds(fault.atMs));
  }

  function begin(blow: Blow, atMs = elapsedMs()): void {
    const { aim = 'none' } = blow;
    if (aim === 'none') timeline.begin(blow, atMs);
    else wait(blow, aim, victimsOf(cluster, blow), timeline.durationMs);
  }

  function beginTimed(fault: TimedFault): void {
    if (kernel === undefined || fault.aim !== undefined || !canAim(fault)) return begin(fault, fault.atMs);
    // The draw doesn't depend on the fault's place in the list, so it stays when others are removed.
    const random = createRandom(hash32(cluster.spec.seed, Math.round(fault.atMs), hashText(fault.action)));
    const untilMs = fault.atMs + timeline.slackMs(fault);
    if (untilMs === fault.atMs || !random.chance(kernel.outcomes.aimedPercent, 100)) return begin(fault, fault.atMs);
    const victims = victimsOf(cluster, fault);
    const points = kernel.crashPoints.known().filter((point) => victims.has(point) && suits(fault.action, point.kind));
    const aim = drawAim(points, cluster.nowMs(), random);
    if (aim === undefined) begin(fault, fault.atMs);
    else wait(fault, aim, victims, untilMs);
  }

  function passedPoints(): PassedPoint[] {
    const rarest = [...passings].sort(([, a], [, b]) => a.count - b.count).slice(0, reportedPointsMax);
    return rarest.map(([point, { at }]) => ({
      pod: `${point.pod.namespace}/${point.pod.name}`,
      node: point.node,
      aim: aimAt(point),
      at,
    }));
  }

  return { begin, beginTimed, beginAt, passedPoints, isWaiting: () => waiting > 0 };
}

/** A sync makes no difference to a crash, and a power cut tears a write anyway. */
export const suits = (action: Blow['action'], point: Aim['point']): boolean =>
  point !== (action === 'crash' ? 'before sync' : 'during write');

const aimAt = ({ kind, file }: CrashPoint): Aim => ({ point: kind, ...(file !== '' && { file }) });

/** The pods are chosen now, since a later choice could differ. */
function victimsOf(cluster: AnyCluster, { action, targets }: Blow): Victims {
  if (action === 'kill') {
    const nodes = nodesNamedBy(cluster, targets);
    return { targets, has: ({ node }) => nodes.includes(node) };
  }
  const chosen = findPods(cluster, targets);
  const uids = new Set(chosen.flat().map(({ metadata }) => metadata.uid));
  const named = targets.flatMap((target, index) => {
    const pods = chosen[index] ?? [];
    return pods.length === 0 ? target : pods.map(({ metadata }) => `pod ${metadata.namespace}/${metadata.name}`);
  });
  return { targets: named, has: ({ pod }) => uids.has(pod.uid) };
}

/** A rare step is as likely as a frequent one. An answer with unsynced changes is suspect in itself, so it gets more. */
function drawAim(points: readonly CrashPoint[], nowMs: number, random: Random): Aim | undefined {
  const countWithin = (point: CrashPoint, ms: number): number =>
    point.recentMs.filter((atMs) => atMs > nowMs - ms).length;
  const recurring = points.filter((point) => point.recentMs.length > 1 && countWithin(point, recentMs) > 0);
  const answers = recurring.filter(({ kind }) => kind === 'after answer');
  const candidates = answers.length > 0 && random.chance(1, 4) ? answers : recurring;
  const point = candidates[random.below(candidates.length)];
  if (point === undefined) return undefined;
  // One action may pass the point several times, as when it writes a header and then a body.
  const skip = random.below(countWithin(point, programLimits.aimMsMax / 2));
  return { ...aimAt(point), ...(skip > 0 && { skip }) };
}
