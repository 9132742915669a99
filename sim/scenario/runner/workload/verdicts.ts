// Turns what a workload has found into a run's expectations, and puts the faults into each story.

import type { FaultResult } from '../../file/faults.ts';
import type { Anomaly, AnomalyKind } from '../../workload/history.ts';
import type { Workload } from '../../file/workload.ts';
import { counted, lengthOfTime } from '../explain/phrases.ts';
import { faultTitle, toExactSeconds } from '../result.ts';
import type { ExpectationResult, StoryLine } from '../result.ts';

export interface Played {
  /** What its driver checks. */
  readonly kinds: readonly AnomalyKind[];
  readonly anomalies: readonly Anomaly[];
  /** The operations or transactions of the load, and how many of its values have gone all the way. */
  readonly steps: number;
  readonly arrivals: number;
  /** The most common reason, if most calls have failed. */
  readonly usualFailure?: string | undefined;
  /** The last checks were made to their end, so what they didn't find has held. */
  readonly isComplete: boolean;
}

interface Timeline {
  readonly faults: readonly FaultResult[];
  /** When the clock started. */
  readonly originMs: number;
}

/** A story keeps the first and the last of its faults, half of these each. */
const faultsToldMax = 6;

export function verdictsOf(workload: Workload, played: Played, timeline: Timeline): ExpectationResult[] {
  const { kinds, anomalies, steps, arrivals, usualFailure, isComplete } = played;
  const verdicts = [...kinds, 'stalled' as const].flatMap((kind): ExpectationResult | [] => {
    const expected = `workload: ${promiseOf(kind, workload)}`;
    const anomaly = anomalies.find((each) => each.kind === kind);
    if (anomaly === undefined) return isComplete ? { expected, actual: 'held', passed: true } : [];
    const at = toExactSeconds(anomaly.atMs - timeline.originMs);
    const since = toExactSeconds(Math.max(anomaly.sinceMs - timeline.originMs, 0));
    return { expected, actual: anomaly.summary, passed: false, at, since, story: storyOf(anomaly, timeline) };
  });
  if (!isComplete) return verdicts;
  const count = `${arrivals} in ${counted(steps, workload.kind === 'transactions' ? 'transaction' : 'call')}`;
  const actual = usualFailure === undefined ? count : `${count}; most failed, above all ${usualFailure}`;
  const subject = { values: 'values arrive', transactions: 'adds commit', register: 'writes succeed' }[workload.kind];
  return [...verdicts, { expected: `workload: ${subject}`, actual, passed: arrivals > 0 }];
}

function promiseOf(kind: AnomalyKind, { isolation }: Workload): string {
  const promises: Record<AnomalyKind, string> = {
    lost: 'no value is lost',
    stale: 'no read is stale',
    doubled: 'no value is doubled',
    foreign: 'no read returns a foreign value',
    partial: 'every value shows in all views',
    stalled: 'work goes on after the faults',
    isolation: `transactions keep the level ${isolation}`,
    register: 'the register is linearizable',
  };
  return promises[kind];
}

function storyOf({ story, sinceMs, atMs }: Anomaly, { faults, originMs }: Timeline): StoryLine[] {
  const secondsOf = (ms: number): number => toExactSeconds(ms - originMs);
  // A fault's times are rounded to milliseconds.
  const between = faults.filter(({ from, to }) => from <= secondsOf(atMs + 1) && to >= secondsOf(sinceMs - 1));
  const earlier = faults.findLast(({ from }) => from <= secondsOf(atMs));
  const lines = (between.length === 0 && earlier !== undefined ? [earlier] : between).map(faultLine);
  const [firstHidden] = lines.slice(faultsToldMax / 2);
  if (firstHidden !== undefined && lines.length > faultsToldMax + 1) {
    const count = lines.length - faultsToldMax;
    lines.splice(faultsToldMax / 2, count, { at: firstHidden.at, text: `${count} further faults` });
  }
  return [...story.map((event) => ({ at: secondsOf(event.atMs), text: event.text })), ...lines].sort(
    (a, b) => a.at - b.at,
  );
}

function faultLine(fault: FaultResult): StoryLine {
  const length = fault.to > fault.from ? `, for ${lengthOfTime((fault.to - fault.from) * 1000)}` : '';
  return { at: fault.from, text: `FAULT ${faultTitle(fault)}${length}` };
}
