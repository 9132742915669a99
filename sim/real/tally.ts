// Sums up several runs on real hosts, which don't repeat exactly.

import type { Problem } from '../scenario/examine/verdict.ts';
import { plural } from '../scenario/output/table.ts';

export interface RunVerdict {
  readonly seed: number;
  readonly hasFailed: boolean;
  /** With any of these, a failure may be the computer's, and a pass may have tested nothing. */
  readonly doubts: readonly string[];
  /** Names the faults that hit nothing. */
  readonly unstruck?: readonly string[];
}

const namedFaultsMax = 5;

export const isCounted = ({ doubts }: RunVerdict): boolean => doubts.length === 0;

/** `missed` tells of properties that no run hit. */
export function tallyRuns(
  verdicts: readonly RunVerdict[],
  requiresFaults = false,
  missed?: string,
): { text: string; problems: Problem[] } {
  const counted = verdicts.filter(isCounted);
  const doubtful = verdicts.filter((each) => !isCounted(each));
  const failed = counted.filter(({ hasFailed }) => hasFailed);
  const seeds = [...new Set(failed.map(({ seed }) => seed))];
  const sentences: string[] = [];
  if (failed.length > 0) {
    const which = `${seeds.length === 1 ? 'seed' : 'seeds'} ${seeds.join(' ')}`;
    sentences.push(`Failed in ${failed.length} of ${plural(counted.length, 'run')} (${which}).`);
  } else if (counted.length > 0) sentences.push(`Passed in ${counted.length} of ${plural(counted.length, 'run')}.`);
  if (doubtful.length > 0)
    sentences.push(`${plural(doubtful.length, 'run')} didn't count, the first because ${doubtful[0]?.doubts[0]}.`);
  const unstruck = neverStruck(counted.length > 0 ? counted : verdicts);
  if (unstruck.length > 0) sentences.push(describeUnstruck(unstruck));
  if (missed !== undefined) sentences.push(`Over all runs, ${missed}.`);
  const problems = missed === undefined ? doubtsAbout(verdicts) : [];
  if (requiresFaults && unstruck.length > 0 && counted.length > 0)
    problems.push({ kind: 'failure', name: 'every fault strikes', message: describeUnstruck(unstruck) });
  return { text: sentences.join(' '), problems };
}

/** The runs that don't count are missing from the table of properties. */
function doubtsAbout(verdicts: readonly RunVerdict[]): Problem[] {
  const name = 'the runs count';
  if (verdicts.length > 0 && !verdicts.some(isCounted)) return [{ kind: 'error', name, message: 'no run counts' }];
  const failed = verdicts.find((each) => each.hasFailed && !isCounted(each));
  return failed === undefined
    ? []
    : [{ kind: 'error', name, message: `seed ${failed.seed} failed in a run that doesn't count` }];
}

const neverStruck = (verdicts: readonly RunVerdict[]): string[] =>
  (verdicts[0]?.unstruck ?? []).filter((fault) => verdicts.every(({ unstruck }) => unstruck?.includes(fault)));

function describeUnstruck(faults: readonly string[]): string {
  const rest = faults.length > namedFaultsMax ? ` and ${faults.length - namedFaultsMax} more` : '';
  return `${plural(faults.length, 'fault')} never struck: ${faults.slice(0, namedFaultsMax).join(', ')}${rest}.`;
}
