// Whether a search has covered what a pass needs, and if not, what budget would do.

import type { Coverage } from '../../file/crash-guarantees.ts';
import { counted } from '../../runner/explain/phrases.ts';
import type { Unchecked } from './hidden-data.ts';

export interface CoverageAccount {
  readonly level: Coverage;
  /** The states that a pass needs, and how many of them were covered. */
  readonly needed: number;
  readonly reached: number;
  /** If those are fewer: a flag that should let the search reach them all, such as `--budget 12m`. */
  readonly advice?: string;
  /** The first phase that wasn't crashed at all, because the recording was full. */
  readonly unrecorded?: string;
  readonly unchecked?: Unchecked;
}

export interface Effort {
  /** Real time, for the runs without a crash and for the states. */
  readonly preparationMs: number;
  readonly searchMs: number;
  readonly restarts: number;
  /** The flag whose limit has ended the search. */
  readonly flag: '--runs' | '--budget' | '--crash-budget';
}

/** Later states may take longer, and a CI runner may be busier next time. */
const timeMargin = 1.5;
/** Beyond the minimum, second crashes take a fifth of the restarts. */
const restartsPerLaterState = 1.25;

/** `left` states take a restart each at most. */
export function budgetAdvice(level: Coverage, left: number, effort: Effort): string {
  const { preparationMs, searchMs, restarts, flag } = effort;
  const further = Math.ceil(level === 'minimum' ? left : left * restartsPerLaterState);
  if (flag === '--runs') return `--runs ${restarts + further}`;
  // The runs without a crash start the project at least four times.
  const restartMs = restarts === 0 ? Math.max(searchMs, preparationMs / 4) : searchMs / restarts;
  const seconds = Math.ceil((timeMargin * (preparationMs + searchMs + further * restartMs)) / 1000);
  return seconds <= 90 ? `${flag} ${seconds}s` : `${flag} ${Math.ceil(seconds / 60)}m`;
}

export const isCovered = ({ needed, reached, unrecorded, unchecked }: CoverageAccount): boolean =>
  reached >= needed && unrecorded === undefined && unchecked === undefined;

export function coverageText({ level, needed, reached, advice, unrecorded, unchecked }: CoverageAccount): string {
  if (unchecked !== undefined)
    return (
      `could check no data following ${unchecked.crash}, because the accepted finding "${unchecked.accepted}" hides it; ` +
      'work around that finding, as by removing a stale file in the entrypoint'
    );
  if (unrecorded !== undefined)
    return `covered nothing from ${unrecorded} on, because the recording was full; write less, or put scratch files on a tmpfs`;
  const what = level === 'minimum' ? 'the minimum for a pass' : `what --cover ${level} asks for`;
  if (reached >= needed) return `covered ${what}, which is ${counted(needed, 'state')}`;
  const fix = advice === undefined ? 'they are too many to list, so pass --cover kinds' : `${advice} should do`;
  return `covered only ${reached} of the ${needed} crash states that a pass needs; ${fix}`;
}
