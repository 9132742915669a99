// Chains of causes, and how they are told. A happening is kept only as long as something later refers to it.

import { scenarioLimits } from '../../limits.ts';
import { lossCauses } from '../cause.ts';
import type { LossCause } from '../cause.ts';
import { toSeconds } from '../result.ts';
import type { StoryLine } from '../result.ts';

export interface Happening {
  /** Orders those of the same moment. */
  readonly number: number;
  readonly atMs: number;
  readonly text: string;
  readonly causes: readonly Happening[];
  /** The length of its longest chain. */
  readonly depth: number;
  /** `fault`: the scenario injects one. `victim`: a fault hits a pod. `loss`: the cluster ends a pod or a container. */
  readonly kind: 'fault' | 'victim' | 'loss' | 'other';
  /** Set if this event explains the loss of a pod. */
  readonly cause: LossCause | undefined;
}

export type Note = (
  text: string,
  causes: readonly (Happening | undefined)[],
  kind?: Happening['kind'],
  cause?: LossCause,
) => Happening;

export function createNotes(nowMs: () => number): Note {
  let count = 0;
  return (text, given, kind = 'other', cause = undefined) => {
    // An endless loop would keep every turn, so its middle is left out.
    const causes = given.flatMap((each) =>
      each === undefined
        ? []
        : each.depth < scenarioLimits.storyDepthMax
          ? [each]
          : ancestry([each]).slice(0, headLines),
    );
    const depth = 1 + Math.max(0, ...causes.map((each) => each.depth));
    return { number: (count += 1), atMs: nowMs(), text, causes, depth, kind, cause };
  };
}

/** Returns these happenings and all that led to them, oldest first. */
export function ancestry(ends: readonly Happening[]): Happening[] {
  const all = new Set(ends);
  for (const { causes } of all) for (const cause of causes) all.add(cause);
  return [...all].sort((a, b) => a.number - b.number);
}

/** The highest-ranked of `lossCauses` among these events and everything that led to them. */
export function lossCauseOf(ends: readonly (Happening | undefined)[]): LossCause | undefined {
  const found = ancestry(ends.filter((each) => each !== undefined)).map(({ cause }) => cause);
  return lossCauses.find((cause) => found.includes(cause));
}

/** A long story keeps its beginning, which has the trigger and the first turn of any loop, and its end. */
const headLines = 9,
  tailLines = 3;

export function tell(ends: readonly Happening[], originMs: number): StoryLine[] {
  const lines = ancestry(ends).map(({ atMs, text }) => ({ at: toSeconds(atMs - originMs), text }));
  const skipped = lines.slice(headLines, -tailLines),
    [first, second] = skipped;
  if (first === undefined || second === undefined) return lines;
  lines.splice(headLines, skipped.length, { at: first.at, text: `… and ${skipped.length} more steps` });
  return lines;
}
