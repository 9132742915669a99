// Plays a scenario's faults and changes, from now until its duration is over.

import { stopFaultsVariable } from '../../world/antithesis/environment.ts';
import { drawForStep, expandEach, isProgramAction } from '../file/faults.ts';
import type { Blow, TimedFault } from '../file/faults.ts';
import type { Scenario } from '../file/load.ts';
import { isPodTarget, withoutAmount } from '../file/pod-target.ts';
import { describeStep } from '../file/steps.ts';
import type { Step } from '../file/steps.ts';
import { createAiming } from './faults/aiming.ts';
import type { Hit } from './faults/aiming.ts';
import type { AnyCluster } from './any-cluster.ts';
import type { FaultPlayer, Stage } from './stage.ts';
import { podsToDrain } from './faults/drain.ts';
import { createFaultTriggers } from './faults/fault-triggers.ts';
import { createInjector } from './faults/inject.ts';
import { watchMoments } from './faults/moments.ts';
import { recordOutput } from './judging/output.ts';
import type { OutputRecord } from './judging/output.ts';
import type { Undo } from './overlap.ts';
import { findPods, injectPodFault, podsNamedBy, targetElsewhere } from './pod-faults.ts';
import type { PodFault } from './pod-faults.ts';
import { createProgramFaults } from './faults/program-faults.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { displayName, toExactSeconds, toSeconds } from './result.ts';
import type { ExpectationResult, FaultResult, ScenarioResult } from './result.ts';
import { startStep } from './steps/steps.ts';
import type { RunningStep } from './steps/steps.ts';
import { beginLasting, hitsPodsAtOnce } from './faults/strike.ts';

interface Played extends Pick<ScenarioResult, 'faults' | 'expectations' | 'warnings' | 'durationSeconds'> {
  readonly ofPrograms: Pick<ScenarioResult, 'crashPoints' | 'chaos' | 'hasReplies'>;
  /** Ends the faults that are still in force. No fault or step begins after that. */
  heal(): void;
  /** Those of the warnings that say that a fault found no pod. */
  readonly misses: readonly string[];
  readonly isUnsettled: boolean;
  /** It has ended because of `violated`. */
  readonly isCutShort: boolean;
  /** When each fault began, to the microsecond. */
  readonly faultsAt: readonly number[];
  /** The `source` of each fault that hit something. */
  readonly struck: ReadonlySet<string>;
}

export interface TimelineOptions {
  /** With `untilSettled`: whether the outcome is known. */
  readonly isDecided?: () => boolean;
  readonly output?: OutputRecord;
  /** The timeline ends at once when this resolves. */
  readonly violated?: Promise<void>;
  /** The world's time until which programs have asked, during the set-up, for no faults. */
  readonly quietUntilMs?: number;
  /** Undefined without `chaos`. */
  readonly createChaos?: (stage: Stage) => FaultPlayer | undefined;
}

export const unsettledWarning = 'the cluster had not settled by the end';
/** Long enough for the controllers to react to the last event. */
const settledSeconds = 3;

const never = (): Promise<void> => new Promise(() => {});

const trafficEffects = ['slowdown', 'errors'] as const;

/** The expectations in its result are the steps that failed. */
export async function playTimeline(
  cluster: AnyCluster,
  scenario: Scenario,
  {
    isDecided = (): boolean => true,
    output = recordOutput(cluster),
    violated = never(),
    quietUntilMs: askedUntilMs = 0,
    createChaos,
  }: TimelineOptions = {},
): Promise<Played> {
  const { loop, spec } = cluster;
  const inject = createInjector(cluster);
  const faults: FaultResult[] = [];
  const warnings: string[] = [];
  const misses: string[] = [];
  const active = new Set<FaultResult>();
  const undos = new Map<FaultResult, Undo>();
  let isHealed = false;
  let isOver = false;
  let quietUntilMs = askedUntilMs - cluster.nowMs();
  /** Faults that hit nothing at first, with their targets. Pods may still come to match them. */
  const missed = new Map<FaultResult, readonly string[]>();
  const sources = new Map<FaultResult, string | undefined>();
  const beginnings = new Map<FaultResult, number>();
  const originMs = cluster.nowMs();
  cluster.events.once('halt', () => void (isHealed = true));
  const elapsedMs = (): number => cluster.nowMs() - originMs;
  const moments = watchMoments(cluster);
  const aiming = createAiming(cluster, { durationMs: scenario.durationMs, moments, warnings, begin, slackMs });
  const triggers = createFaultTriggers(cluster, output, aiming.begin);

  const programFaults = createProgramFaults(cluster, { elapsedMs, warnings, add, noteMiss });
  cluster.pods.events.on('sdk', ({ message }) => {
    if (message.type === 'stop faults') loop.after(0, () => keepQuiet(message.ms));
  });

  function keepQuiet(ms: number): void {
    quietUntilMs = Math.max(quietUntilMs, elapsedMs() + ms);
    for (const fault of undos.keys()) end(Object.assign(fault, { to: toSeconds(elapsedMs()) }));
  }

  function add(fault: FaultResult, source: string | undefined): void {
    faults.push(fault);
    beginnings.set(fault, toExactSeconds(elapsedMs()));
    sources.set(fault, source);
  }

  function end(fault: FaultResult): void {
    const undo = undos.get(fault);
    if (!undos.delete(fault)) return;
    finish(fault);
    undo?.();
  }

  function mayBegin(): boolean {
    if (!isHealed && elapsedMs() < quietUntilMs)
      cluster.notes.add(`a fault was left out, because a program had run $${stopFaultsVariable}`);
    return !isHealed && elapsedMs() >= quietUntilMs;
  }

  function begin(blow: Blow, atMs = elapsedMs(), hit?: Hit): void {
    if (!mayBegin()) return;
    const earlier = faults.length;
    const at = toExactSeconds(elapsedMs());
    if (isProgramAction(blow.action)) programFaults.begin(blow);
    else strike(blow, atMs);
    for (const fault of faults.slice(earlier)) beginnings.set(fault, at);
    for (const fault of faults.slice(earlier)) sources.set(Object.assign(fault, hit), blow.source);
  }

  function slackMs(fault: TimedFault): number {
    // The faults that are drawn later would have changed it.
    if (scenario.chaos !== undefined) return 0;
    const ofFaults = timed.flatMap((other) => (other === fault ? [] : [other.atMs, other.atMs + (other.forMs ?? 0)]));
    const times = [...ofFaults, ...scenario.changes.flatMap(({ atMs }) => atMs ?? [])];
    const gapAfter = (ownMs: number): number =>
      times.reduce((next, ms) => (ms >= ownMs ? Math.min(next, ms) : next), scenario.durationMs) - ownMs;
    const endMs = fault.atMs + (fault.forMs ?? 0);
    return Math.min(gapAfter(fault.atMs), endMs < scenario.durationMs ? gapAfter(endMs) : Infinity);
  }

  function strike(blow: Blow, atMs: number): void {
    const { action, targets, forMs } = blow;
    if (hitsPodsAtOnce(blow)) return hitPods(blow.action, targets, toSeconds(atMs));
    const { nodes, pods, how, undo } = beginLasting(cluster, inject, blow, forMs !== null);
    if (pods?.length === 0) return warnOfMiss(action, targets.join(', '), toSeconds(atMs));
    const endMs = Math.min(scenario.durationMs, atMs + (forMs ?? Infinity));
    const fault = {
      action,
      target: (pods ?? targets).join(', '),
      nodes,
      ...(how && { how }),
      from: toSeconds(atMs),
      to: toSeconds(endMs),
    };
    if (nodes.length === 0) missed.set(fault, targets);
    const idle = scenario.traffic === undefined ? trafficEffects.filter((name) => blow.by?.[name] !== undefined) : [];
    for (const name of idle) warnings.push(`${name} at ${fault.from} s had no effect: the scenario has no traffic`);
    warnOfIdleParts(blow, fault.from);
    faults.push(fault);
    active.add(fault);
    undos.set(fault, undo);
    if (endMs < scenario.durationMs) loop.after(endMs - atMs, () => end(fault));
  }

  function start(step: Step, index: number): RunningStep {
    if (step.action === 'fault')
      begin({ ...drawForStep(step.fault, index, [...cluster.nodes.values()], spec.seed), source: `changes[${index}]` });
    else if (!isHealed) {
      cluster.events.emit('step', describeStep(step));
      return startStep(cluster, step);
    }
    return { done: Promise.resolve(null), obstacle: () => null };
  }

  function warnOfIdleParts({ action, apartFrom = [] }: Blow, at: number): void {
    for (const target of apartFrom.filter((each) => isPodTarget(each) && podsNamedBy(cluster, each).length === 0)) {
      warnings.push(`there was no running ${withoutAmount(target)} to ${action} from at ${at} s`);
    }
  }

  function warnOfMiss(action: string, target: string, at: number): void {
    noteMiss(`there was no running ${withoutAmount(target)} to ${action} at ${at} s`, target);
  }

  function noteMiss(text: string, target: string): void {
    const elsewhere = targetElsewhere(cluster, target);
    const warning = elsewhere === undefined ? text : `${text}; did you mean "${elsewhere}"?`;
    warnings.push(warning);
    misses.push(warning);
  }

  function hitPods(action: PodFault, targets: readonly string[], at: number): void {
    for (const [i, pods] of findPods(cluster, targets).entries()) {
      if (pods.length === 0) warnOfMiss(action, targets[i] ?? '', at);
      for (const pod of pods) hitPod(action, pod, at);
    }
  }

  function hitPod(action: PodFault, pod: Pod, at: number): void {
    faults.push({
      action,
      target: `pod ${displayName(pod.metadata)}`,
      nodes: [pod.spec.nodeName ?? ''],
      from: at,
      to: at,
    });
    loop.spawn(injectPodFault(cluster, action, pod));
  }

  function finish(fault: FaultResult): void {
    active.delete(fault);
    if (missed.get(fault)?.every((target) => podsNamedBy(cluster, target).length === 0)) {
      noteMiss(`there was no ${fault.target} to ${fault.action} at ${fault.from} s`, fault.target);
      faults.splice(faults.indexOf(fault), 1);
    }
    for (const node of fault.action === 'drain' ? fault.nodes : []) {
      const [left] = podsToDrain(cluster, node);
      if (left !== undefined)
        warnings.push(`the drain of ${node} did not finish: ${left.metadata.name} was still there`);
    }
  }

  const timed = expandEach(scenario.faults, spec.nodes, spec.seed, scenario.durationMs)
    .flatMap((occurrences, index) => occurrences.map((fault) => ({ ...fault, source: `faults[${index}]` })))
    .sort((a, b) => a.atMs - b.atMs);
  for (const fault of timed) {
    loop.after(fault.atMs, () => (fault.when ? triggers.wait(fault, fault.when) : aiming.beginTimed(fault)));
  }
  const { outcomesOfSteps, areStepsOver } = playSteps(cluster, scenario.changes, start);
  let lastMs = Math.max(0, ...timed.map(({ atMs }) => atMs));

  async function settle(): Promise<'settled' | 'unsettled'> {
    const isSettled = (): boolean =>
      cluster.nowMs() > originMs + lastMs &&
      active.size + triggers.waiting.size === 0 &&
      !aiming.isWaiting() &&
      Object.values(outcomesOfSteps()).flat().length === 0 &&
      isDecided();
    let quietSeconds = 0;
    while (quietSeconds < settledSeconds && cluster.nowMs() < originMs + scenario.durationMs && !isOver) {
      await cluster.sleep(1_000);
      quietSeconds = isSettled() ? quietSeconds + 1 : 0;
    }
    return quietSeconds === 0 ? 'unsettled' : 'settled';
  }

  const ownEnds = timed.map(({ atMs, forMs, afterMs = 0 }) => atMs + afterMs + (forMs ?? 0));
  const player = createChaos?.({
    moments,
    lastWrittenMs: Math.max(0, ...ownEnds, ...[...scenario.faults, ...scenario.changes].map(({ atMs }) => atMs ?? 0)),
    begin(fault) {
      lastMs = Math.max(lastMs, fault.atMs);
      aiming.beginTimed(fault);
    },
    beginAt: aiming.beginAt,
    tryHold: (fault, onHeld) => mayBegin() && programFaults.begin(fault, onHeld),
    isCalm: () => !aiming.isWaiting() && undos.keys().every(({ to }) => to * 1000 >= scenario.durationMs),
    isQuiet: () => elapsedMs() < quietUntilMs,
    areStepsOver,
    isOver: () => isOver,
  });
  const chaos = player?.play();
  if (chaos !== undefined) loop.spawn(chaos);
  const ofChaos = chaos === undefined ? [] : [chaos];
  const ending = await Promise.race([
    ...(scenario.untilSettled ? [settle()] : [cluster.sleep(scenario.durationMs), ...ofChaos]),
    violated.then(() => 'violated'),
  ]);
  isOver = true;
  const isCutShort = ending === 'violated';
  const isUnsettled = ending === 'unsettled';
  const durationSeconds = conclude();

  /** Returns how long the timeline has lasted. */
  function conclude(): number {
    const isEarly = chaos !== undefined || isCutShort;
    const seconds = toSeconds(isEarly || scenario.untilSettled ? elapsedMs() : scenario.durationMs);
    if (isEarly) for (const fault of faults) Object.assign(fault, { to: Math.min(fault.to, seconds) });
    isHealed ||= isCutShort;
    if (isUnsettled) warnings.push(unsettledWarning);
    active.forEach(finish);
    for (const [{ action, targets }, reason] of isCutShort ? [] : triggers.waiting)
      warnings.push(`the fault "${action} ${targets.join(', ')}" never began: ${reason()}`);
    return seconds;
  }

  const steps = isCutShort ? { expectations: [], warnings: [] } : outcomesOfSteps();
  function heal(): void {
    isHealed = true;
    for (const [fault, undo] of undos) if (undos.delete(fault)) undo();
  }
  const struck = new Set(faults.flatMap((fault) => sources.get(fault) ?? []));
  const crashPoints = aiming.passedPoints();
  return {
    faults,
    misses,
    durationSeconds,
    ofPrograms: {
      ...(scenario.workload && { hasReplies: moments.hasReplies() }),
      ...(crashPoints.length > 0 && { crashPoints }),
      ...(player && { chaos: player.result() }),
    },
    faultsAt: faults.map((fault) => beginnings.get(fault) ?? fault.from),
    heal,
    struck,
    isUnsettled,
    isCutShort,
    expectations: steps.expectations,
    warnings: [...warnings, ...steps.warnings],
  };
}

/** Starts each step at its time, or after the one before. `outcomesOfSteps` reports those that fell short. */
function playSteps(
  cluster: AnyCluster,
  steps: readonly Step[],
  start: (step: Step, index: number) => RunningStep,
): { outcomesOfSteps(): Pick<Played, 'expectations' | 'warnings'>; areStepsOver(): boolean } {
  const running = new Map<Step, RunningStep>(),
    outcomes = new Map<Step, string | null>();
  let previous = Promise.resolve(true);
  let stepsLeft = steps.length;
  for (const [index, step] of steps.entries()) {
    const mayStart = step.atMs === null ? previous : cluster.sleep(step.atMs).then(() => true);
    previous = mayStart.then(async (isDue) => {
      if (!isDue) return false;
      const started = start(step, index);
      running.set(step, started);
      outcomes.set(step, await started.done);
      return outcomes.get(step) === null;
    });
    cluster.loop.spawn(previous.then(() => (stepsLeft -= 1)));
  }
  function outcomesOfSteps(): Pick<Played, 'expectations' | 'warnings'> {
    const expectations: ExpectationResult[] = [],
      warnings: string[] = [];
    for (const [i, step] of steps.entries()) {
      const name = `step ${i + 1}, ${describeStep(step)},`;
      const actual = outcomes.has(step) ? outcomes.get(step) : running.get(step)?.obstacle();
      if (typeof actual === 'string') expectations.push({ expected: `${name} finishes`, actual, passed: false });
      else if (outcomes.has(step)) continue;
      else if (step.atMs === null) warnings.push(`${name} ${running.has(step) ? 'had not finished' : 'never began'}`);
      else warnings.push(`the change at ${toSeconds(step.atMs)} s was not applied by the end`);
    }
    return { expectations, warnings };
  }
  return { outcomesOfSteps, areStepsOver: () => stepsLeft === 0 };
}
