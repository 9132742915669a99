// What the seed's holds of threads have to do with a failure.

import type { HeldThread, HoldSetting } from '../../../programs/kernel/holds.ts';
import { BadInput } from '../../../world/artefact.ts';
import { failuresOf, mainFailureOf } from '../judging/failures.ts';
import { describeHold } from '../faults/program-faults.ts';
import { displayName, firstFailureAt, toExactSeconds } from '../result.ts';
import type { Diagnosis, HoldsResult, ScenarioResult } from '../result.ts';

type RunWith = (holds: HoldSetting) => Promise<ScenarioResult>;

const holdsShownMax = 3;

export function holdsOf(
  drawn: readonly HeldThread[],
  { expectations }: Pick<ScenarioResult, 'expectations'>,
  originMs: number,
): HoldsResult {
  const failedAtMs = originMs + (firstFailureAt(expectations) ?? Infinity) * 1000;
  const last = drawn
    .filter(({ atMs }) => atMs <= failedAtMs)
    .slice(-holdsShownMax)
    .map((held) => ({
      at: toExactSeconds(held.atMs - originMs),
      pod: displayName(held.pod),
      text: describeHold(held),
    }));
  return { count: drawn.length, last };
}

const failsAlike = (first: ScenarioResult, second: ScenarioResult): boolean =>
  failuresOf(second).some(({ key }) => key === mainFailureOf(first)?.key);

/** Such a fault may be the cause, and one that names no place doesn't strike in a run without breakpoints. */
const failsAfterHoldFault = ({ faults, expectations }: ScenarioResult): boolean =>
  faults.some(({ action, from }) => action === 'hold' && from <= (firstFailureAt(expectations) ?? Infinity));

/**
 * A breakpoint at which nobody is held changes nothing, unless the program reads its own code. If that is why the run
 * has failed, this resolves to the run without breakpoints.
 */
export async function withoutUnsafeBreakpoints(
  result: ScenarioResult,
  runWith: RunWith,
): Promise<ScenarioResult | undefined> {
  if (result.holds === undefined || result.passed || result.repeats === false) return undefined;
  try {
    const plain = await runWith('none');
    if (failsAlike(result, plain)) return undefined;
    const unheld = result.holds.count > 0 ? await runWith(0) : result;
    if (!failsAlike(result, unheld) || failsAfterHoldFault(unheld)) return undefined;
    const warning =
      'a program noticed the breakpoints in its code, so none were set; "holds: none" in the scenario saves finding that out';
    return {
      ...plain,
      warnings: [...plain.warnings, warning],
      programWarnings: [...(plain.programWarnings ?? []), warning],
    };
  } catch (error) {
    if (error instanceof BadInput) return undefined;
    throw error;
  }
}

/** Finds the hold with which the run begins to fail. Each hold changes all that follows, so only the later ones can be left out. */
export async function diagnoseHolds(result: ScenarioResult, runWith: RunWith): Promise<Diagnosis | undefined> {
  if (!result.holds?.count || failsAlike(result, await runWith(0))) return undefined;
  let passing = 0;
  let failing = result.holds;
  for (let most = failing.count; most - passing > 1;) {
    const middle = Math.floor((passing + most) / 2);
    const tried = await runWith(middle);
    if (failsAlike(result, tried)) [most, failing] = [middle, tried.holds ?? failing];
    else passing = middle;
  }
  const hold = failing.last.at(-1);
  if (hold === undefined) return undefined;
  const proof = 'The run passes without that hold and the later ones.';
  // After a fault, a hold may have done no more than change its timing.
  if (
    result.faults.some(
      ({ action, from }) => action !== 'hold' && from <= (firstFailureAt(result.expectations) ?? Infinity),
    )
  )
    return {
      isCause: false,
      text: `The failure depends on timing: in ${hold.pod} at ${hold.at.toFixed(3)} s, ${hold.text}. ${proof}`,
    };
  return { isCause: true, at: hold.at, pod: hold.pod, text: `While others went on, ${hold.text}. ${proof}` };
}
