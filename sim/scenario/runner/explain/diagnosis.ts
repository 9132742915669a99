// Finds out whether a lost change to a file made a run fail, by running the seed again with that change kept.

import type { FileChange, LostChange } from '../../../programs/kernel/disk-events.ts';
import type { Diagnosis } from '../result.ts';
import { displayName, toExactSeconds } from '../result.ts';
import { lossSentence } from './effects.ts';
import type { Strike } from './effects.ts';
import type { TimedLoss } from './incidents.ts';

export interface Evidence {
  readonly losses: readonly TimedLoss[];
  readonly strikes: readonly Strike[];
  readonly originMs: number;
}

type Keeps = (change: FileChange) => boolean;

/** Runs the seed with these changes kept. Resolves to what then goes wrong, if anything does. */
export type Rerun = (keeps: Keeps) => Promise<string | undefined>;

/**
 * Finds which lost changes have caused a failure. Undefined if nothing was lost before the failure. Both searches
 * bisect, so a million changes take about 25 runs.
 */
export async function diagnose(
  { losses, strikes, originMs }: Evidence,
  failedAtMs: number,
  trial: Rerun,
): Promise<Diagnosis | undefined> {
  const suspects = losses.filter(({ atMs }) => atMs <= failedAtMs).length;
  if (suspects === 0) return undefined;
  const lossAt = (index: number): TimedLoss => losses[index] as TimedLoss;

  /** Keeps the first changes of one loss, and all that later ones would lose. Until that loss, the run is the same. */
  function keepingFrom(index: number, count = Infinity): Keeps {
    const { changes, atMs } = lossAt(index);
    const kept = [...changes.slice(0, count), ...losses.slice(index + 1).flatMap((each) => each.changes)];
    const ids = new Set(kept.map(({ change }) => change.id));
    return (change) => change.atMs > atMs || ids.has(change.id);
  }

  const passes = async (keeps: Keeps): Promise<boolean> => (await trial(keeps)) === undefined;
  const passesFrom = (index: number, count?: number): Promise<boolean> => passes(keepingFrom(index, count));
  const changeAt = (index: number, count: number): FileChange =>
    (lossAt(index).changes[count - 1] as LostChange).change;
  const passesAlone = (index: number, count: number): Promise<boolean> =>
    passes(({ id }) => id === changeAt(index, count).id);

  function cause(index: number, count: number, isEnough: boolean): Diagnosis {
    const loss = lossAt(index);
    const proof = isEnough ? 'The run passes with that change kept.' : widerProof(count - 1);
    return {
      isCause: true,
      at: toExactSeconds(loss.atMs - originMs),
      pod: displayName(changeAt(index, count).pod),
      text: `${lossSentence(loss, count - 1, strikes)} ${proof}`,
    };
  }

  // Usually it is the oldest change of the last loss, and later faults may hit the same bug again.
  const last = suspects - 1;
  const isLastFault = strikes.every(({ fromMs }) => fromMs < lossAt(last).atMs + 1);
  if (await (isLastFault ? passesAlone : passesFrom)(last, 1)) return cause(last, 1, isLastFault);
  const remaining = await trial(keepingFrom(0));
  if (remaining !== undefined) return { isCause: false, text: `If no change to a file is lost, ${remaining}.` };
  const index = (await firstWhere(1, suspects, async (each) => !(await passesFrom(each)))) - 1;
  const { length } = lossAt(index).changes;
  // A log usually needs its very last write.
  const needsAll = length === 1 || !(await passesFrom(index, length - 1));
  const count = needsAll ? length : await firstWhere(1, length - 1, (each) => passesFrom(index, each));
  return cause(index, count, await passesAlone(index, count));
}

function widerProof(earlier: number): string {
  const kept = earlier === 0 ? 'that change' : `that change and the ${earlier} before it`;
  return `The run passes with ${kept} kept, if nothing is lost afterwards.`;
}

/** The least number from `least` to `most` for which the test holds. It is taken to hold for `most`. */
async function firstWhere(least: number, most: number, holds: (each: number) => Promise<boolean>): Promise<number> {
  let low = least;
  let high = most;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (await holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
