// What a search tries on programs: long runs, each with a new seed, whose faults are drawn as they go (see ../chaos.ts).

import { usualChaosKinds } from '../file/chaos-kinds.ts';
import type { ChaosKind, OptionalChaosKind } from '../file/chaos-kinds.ts';
import { scenarioLimits } from '../limits.ts';
import type { Scenario } from '../file/load.ts';
import { isReplyKind } from '../runner/chaos/draw.ts';
import type { ScenarioResult } from '../runner/result.ts';
import { outageFields } from '../file/schema.ts';
import type { ScenarioInput } from '../file/schema.ts';
import type { Move } from './plans.ts';

export interface ChaosOptions {
  readonly faultsMax: number | undefined;
  readonly also: readonly OptionalChaosKind[];
}

interface Mix {
  readonly title: ChaosTitle;
  readonly kinds: readonly ChaosKind[];
  /** By default. Faults that last take more time. */
  readonly faults: number;
  /** If given, the workload's load is dense, and the run lasts only about so long. */
  readonly denseSeconds?: number;
}

export type ChaosTitle =
  | 'mixed faults'
  | 'power cuts'
  | 'crashes'
  | 'partitions'
  | 'long partitions'
  | 'lost replies'
  | 'crashes at replies'
  | 'pauses at replies'
  | 'long stops'
  | 'dense load'
  | 'dense load with delays'
  | 'no faults';

const mixed: Mix = {
  title: 'mixed faults',
  kinds: usualChaosKinds.filter((kind) => kind !== 'long-outages' && kind !== 'long-partitions'),
  faults: 40,
};
const powerCuts: Mix = { title: 'power cuts', kinds: ['power-cuts'], faults: 40 };
const crashes: Mix = { title: 'crashes', kinds: ['crashes', 'power-cuts', 'clean-stops', 'holds'], faults: 40 };
const partitions: Mix = {
  title: 'partitions',
  kinds: ['partitions', 'pauses', 'bad-networks', 'long-outages', 'crashes'],
  faults: 12,
};
/** A split brain needs time to form, and a crash would erase what each side has done in memory. */
const longPartitions: Mix = { title: 'long partitions', kinds: ['long-partitions'], faults: 4 };
/** Runs take these in turn. One kind of fault can hide the bugs that another would show. */
const mixes: readonly Mix[] = [mixed, powerCuts, crashes, partitions, mixed, powerCuts, crashes, longPartitions];
/** Programs that write no files have little to lose in a power cut, but they may act on a lease that has run out. */
const mixesWithoutFiles: readonly Mix[] = [partitions, partitions, mixed, partitions, crashes, longPartitions];

const lostReplies: Mix = { title: 'lost replies', kinds: ['lost-replies'], faults: 20 };
const replyCrashes: Mix = { title: 'crashes at replies', kinds: ['reply-crashes'], faults: 16 };
const replyPauses: Mix = { title: 'pauses at replies', kinds: ['reply-pauses'], faults: 8 };
/** It ends once each service has had its stop. */
const longStops: Mix = { title: 'long stops', kinds: ['long-stops'], faults: 12 };
/** A bug of concurrency needs no fault, and faults would only thin out the load. */
const denseLoad: Mix = { title: 'dense load', kinds: [], faults: 0, denseSeconds: 8 };
/** It costs about as much as a run with faults, with which it takes turns. */
const longDenseLoad: Mix = { ...denseLoad, denseSeconds: 24 };
/** While a server is slow, its callers overlap, give up and follow each other on one connection. */
const denseDelays: Mix = {
  title: 'dense load with delays',
  kinds: ['pauses', 'bad-networks', 'slow-disks'],
  faults: 8,
  denseSeconds: 8,
};
/** A violation doesn't end a workload's run. With fewer faults, every mix has had its turn within minutes. */
const shortened = (mix: Mix): Mix => ({ ...mix, faults: mix.faults / 2 });
const mixesOfValues: readonly Mix[] = [
  lostReplies,
  shortened(crashes),
  replyCrashes,
  longStops,
  denseDelays,
  replyPauses,
  shortened(powerCuts),
  denseLoad,
  shortened(mixed),
  partitions,
  denseDelays,
  replyCrashes,
  replyPauses,
  shortened(powerCuts),
  longPartitions,
];

/** A suite's result is known only at its end, so a few faults are enough. */
const suiteFaults = 4;
/** Enough for the kubelet's back-offs. A run ends as soon as its faults have healed. */
const runSecondsMin = 600;

export const isChaos = ({ kind }: Move): boolean =>
  kind === 'no faults' || mixesOfValues.some(({ title }) => title === kind);

function mixesFor({ workload, testTemplate }: Scenario, calm: ScenarioResult): readonly Mix[] {
  if (workload !== undefined) {
    const fitting = mixesOfValues.filter(({ kinds }) => calm.hasReplies !== false || !kinds.some(isReplyKind));
    // Transactions and registers are mostly about concurrency.
    return workload.kind === 'values'
      ? fitting
      : fitting.flatMap((mix) => (mix === denseLoad ? [] : [longDenseLoad, mix]));
  }
  // A template's first run may not have drawn the commands that write.
  return calm.crashPoints === undefined && testTemplate === undefined ? mixesWithoutFiles : mixes;
}

export function chaosMoves(scenario: Scenario, calm: ScenarioResult, { faultsMax, also }: ChaosOptions): Move[] {
  const seconds = scenario.durationMs / 1000;
  const suiteMs = calm.suite && Math.max(100, Math.ceil(calm.suite.seconds * 1000));
  const turns = mixesFor(scenario, calm);
  return Array.from({ length: scenarioLimits.chaosRunsMax }, (_, index): Move => {
    const seed = calm.seed + index + 1;
    const timing = { atSeconds: 0, forSeconds: 0, aftermathSeconds: 0 };
    const mix = faultsMax === 0 && scenario.workload !== undefined ? denseLoad : (turns[index % turns.length] as Mix);
    if (mix.denseSeconds !== undefined)
      return {
        kind: mix.title,
        ...timing,
        aftermathSeconds: runSecondsMin,
        addTo: (given) => ({ ...forDenseRun(given, mix, faultsMax), seed }),
      };
    if (faultsMax === 0) return { kind: 'no faults', ...timing, addTo: (given) => ({ ...given, seed }) };
    const chaos = {
      faults: faultsMax ?? (suiteMs === undefined ? mix.faults : suiteFaults),
      kinds: [...mix.kinds, ...(mix.kinds.length === 1 && mix !== longPartitions ? [] : also)],
      // Some runs strike early, and others anywhere in the suite.
      ...(suiteMs !== undefined && { pace: `${Math.ceil(suiteMs / (index % 3 === 2 ? 1 : 3))}ms` }),
    };
    const addTo: Move['addTo'] = (given) =>
      suiteMs === undefined ? { ...forLongRun(given, seconds, chaos), seed } : { ...given, seed, chaos };
    return {
      kind: mix.title,
      ...timing,
      addTo,
      ...(suiteMs === undefined && { aftermathSeconds: Math.max(runSecondsMin, 3 * seconds) }),
    };
  });
}

/** The scenario's own faults stop when they would have. Its limits on outages were meant for far fewer faults. */
function forLongRun(given: ScenarioInput, seconds: number, chaos: NonNullable<ScenarioInput['chaos']>): ScenarioInput {
  const { faults, expect, duration, untilSettled } = given;
  // A program may give its verdict, or set off a fault, only near the end of the time that it was given.
  const needsItsTime = (duration !== undefined && !untilSettled) || faults?.some(({ when }) => when !== undefined);
  return {
    ...given,
    chaos: { ...chaos, ...(needsItsTime && { atLeast: `${seconds}s` }) },
    untilSettled: false,
    untilViolation: true,
    ...(faults && {
      faults: faults.map((fault) => (fault.every === undefined ? fault : { until: `${seconds}s`, ...fault })),
    }),
    ...(expect && { expect: expect.flatMap(withoutOutageLimits) }),
  };
}

/** It is too short for the scenario's own faults and steps, and so for what they are expected to bring about. */
function forDenseRun(given: ScenarioInput, { faults, kinds, denseSeconds }: Mix, faultsMax = faults): ScenarioInput {
  const expect = (given.expect ?? []).flatMap(({ neverPrints, pod, after }) =>
    neverPrints === undefined || after !== undefined ? [] : { neverPrints, ...(pod && { pod }) },
  );
  const chaos = {
    faults: Math.min(faults, faultsMax),
    ...(faults > 0 && { kinds: [...kinds] }),
    atLeast: `${denseSeconds}s`,
  };
  return { ...given, dense: true, chaos, faults: [], changes: [], expect, untilSettled: false, untilViolation: true };
}

function withoutOutageLimits(expectation: object): object[] {
  const kept = Object.entries(expectation).filter(([field]) => !outageFields.includes(field));
  return kept.length === 0 ? [] : [Object.fromEntries(kept)];
}
