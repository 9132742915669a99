// Sums up several runs on real hosts, which don't repeat exactly.

import { plural } from '../scenario/output/table.ts';

export interface RunVerdict {
  readonly seed: number;
  readonly hasFailed: boolean;
  readonly keptSchedule: boolean;
}

/** A failure in a run that missed its schedule may be the computer's, so it counts neither way. */
export const isUndecided = ({ hasFailed, keptSchedule }: RunVerdict): boolean => hasFailed && !keptSchedule;

export function tallyRuns(verdicts: readonly RunVerdict[]): { text: string; exitCode: 0 | 1 | 2 } {
  const counted = verdicts.filter((each) => !isUndecided(each));
  const failed = counted.filter(({ hasFailed }) => hasFailed);
  const undecided = verdicts.length - counted.length;
  const seeds = [...new Set(failed.map(({ seed }) => seed))];
  const sentences: string[] = [];
  if (failed.length > 0) {
    const which = `${seeds.length === 1 ? 'seed' : 'seeds'} ${seeds.join(' ')}`;
    sentences.push(`Failed in ${failed.length} of ${plural(counted.length, 'run')} (${which}).`);
  } else if (counted.length > 0) sentences.push(`Passed in ${counted.length} of ${plural(counted.length, 'run')}.`);
  if (undecided > 0) {
    sentences.push(
      `Not counted: ${plural(undecided, 'run')} that failed while this computer was too busy to keep the schedule.`,
      'Stop other work, or use fewer nodes.',
    );
  }
  const withoutFailure = undecided > 0 ? 2 : 0;
  return { text: sentences.join(' '), exitCode: failed.length > 0 ? 1 : withoutFailure };
}
