// Compares the calls that programs make in two runs of one seed, to catch a source of chance that the seed doesn't control.

import type { ProgramCall } from '../../../world/pods.ts';
import { scenarioLimits } from '../../limits.ts';
import { displayName } from '../result.ts';
import type { ScenarioResult } from '../result.ts';

/** `at` is in seconds since the run began, and null during the set-up. */
export type CallListener = (call: ProgramCall, at: number | null) => void;

interface TimedCall extends ProgramCall {
  readonly at: number | null;
}

type Run = (onCall: CallListener) => Promise<ScenarioResult>;

interface Recording {
  readonly calls: readonly TimedCall[];
  readonly result: ScenarioResult;
}

/**
 * Runs once, and again if the run had programs and `isFailure` says so. The result is the first run's, and says
 * whether the second was the same.
 * Linux programs report only a hash of their system calls, so naming one takes two more runs, with `runTraced`.
 */
export async function runAndRepeat(
  run: (onCall: CallListener, isRepeat: boolean) => Promise<ScenarioResult>,
  isFailure: (result: ScenarioResult) => boolean,
  runTraced?: Run,
): Promise<ScenarioResult> {
  const first = await record((onCall) => run(onCall, false));
  const { result } = first;
  if (result.output === undefined || !isFailure(result)) return result;
  const difference = await compare(first, (onCall) => run(onCall, true));
  if (difference === undefined) return { ...result, repeats: true };
  const exact = runTraced && (await compare(await record(runTraced), runTraced));
  const warning = `a second run of this seed differed, so the failure may not repeat: ${exact ?? difference}`;
  return { ...result, repeats: false, warnings: [...result.warnings, warning] };
}

async function record(run: Run): Promise<Recording> {
  const calls: TimedCall[] = [];
  const result = await run(({ pod, name, hash }, at) => {
    if (calls.length < scenarioLimits.comparedCallsMax) calls.push({ pod, name, hash, at });
  });
  return { calls, result };
}

async function compare({ calls, result }: Recording, run: Run): Promise<string | undefined> {
  let count = 0;
  let difference: string | undefined;
  const second = await run((call, at) => {
    if (count < scenarioLimits.comparedCallsMax) difference ??= differenceOf(calls[count], { ...call, at });
    count += 1;
  });
  difference ??= differenceOf(calls[count], undefined);
  if (second.trace !== result.trace) difference ??= 'the traces differ, although the calls that were compared do not';
  return difference;
}

function differenceOf(first: TimedCall | undefined, second: TimedCall | undefined): string | undefined {
  if (first === undefined) return second && `only the second run had ${describe(second)}`;
  if (second === undefined) return `only the first run had ${describe(first)}`;
  if (first.pod.uid !== second.pod.uid || first.name !== second.name || first.at !== second.at)
    return `the first run had ${describe(first)}, and the second ${describe(second)}`;
  return first.hash === second.hash ? undefined : `${describe(first)} had other contents`;
}

const describe = ({ pod, name, at }: TimedCall): string =>
  `the call "${name}" of pod ${displayName(pod)} ${at === null ? 'during the set-up' : `at ${at} s`}`;
