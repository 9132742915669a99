// Recognises commands that come twice. A retry over a lost leader may put one command into the log two times;
// the second must change nothing. Part of the state, so that every member decides alike.
// What always holds: a command is applied at most once, as long as its origin keeps fewer than
// `commandWindow` of them under way and is among the `commandOriginsMax` that wrote last.

import type { PeerId, Revision } from '../ids.ts';
import { limits } from '../limits.ts';
import { lowerBound } from './order.ts';
import type { Tree } from './tree.ts';
import type { CommandId } from './types.ts';

/** Which commands of one origin's run were applied: all up to `newest`, but for a few. */
export interface CommandWindow {
  readonly origin: PeerId;
  readonly incarnation: number;
  readonly newest: number;
  /** Not applied yet, or never, in order. */
  readonly missing: readonly number[];
  /** Up to here numbers were given up, applied or not, because the window moved on. */
  readonly forced: number;
  /** The entry with its last command: who is silent for longest is forgotten. */
  readonly usedAt: Revision;
}

export type Windows = Tree<CommandWindow>;

/** What the command is to this state: new, applied already, or too old to tell. */
export function novelty(windows: Windows, id: CommandId): 'new' | 'duplicate' | 'too-old' {
  const window = windows.get(id.origin);
  if (window === undefined || id.incarnation > window.incarnation) return 'new';
  if (id.incarnation < window.incarnation || id.sequence <= window.forced) return 'too-old';
  return isApplied(window, id.sequence) ? 'duplicate' : 'new';
}

/** With the command marked as applied, if it is new (`novelty`), and its origin as heard of in any case. */
export function entered(windows: Windows, id: CommandId, isNew: boolean, usedAt: Revision): Windows {
  const { origin, incarnation, sequence } = id, known = windows.get(origin);
  const window = known === undefined || incarnation > known.incarnation
    ? { origin, incarnation, newest: 0, missing: [], forced: 0, usedAt } : { ...known, usedAt };
  const all = windows.with(origin, isNew ? advanced(window, sequence) : window);
  if (all.size <= limits.commandOriginsMax) return all;
  return all.without(all.values().reduce((a, b) => a.usedAt < b.usedAt ? a : b).origin);
}

/** The latest run of this origin that a command was applied of; 0: none. */
export const lastIncarnation = (windows: Windows, origin: PeerId): number =>
  windows.get(origin)?.incarnation ?? 0;

/** Was this command applied, for all that the state knows? */
export function wasApplied(windows: Windows, id: CommandId): boolean {
  const window = windows.get(id.origin);
  return window?.incarnation === id.incarnation && id.sequence > window.forced
    && isApplied(window, id.sequence);
}

/** The least recently used first: in the order in which they will be forgotten. */
export const inUse = (windows: Windows): readonly CommandWindow[] =>
  windows.values().toSorted((a, b) => a.usedAt - b.usedAt);

/** As a snapshot has it: up to `through` all were applied, or can't be any more; `beyond` it these. */
export type WrittenWindow = readonly [
  origin: PeerId, incarnation: number, through: number, forced: number, beyond: readonly number[],
];

export function writtenFrom(window: CommandWindow): WrittenWindow {
  const { origin, incarnation, forced, newest } = window, through = throughOf(window), beyond: number[] = [];
  for (let n = through + 1; n <= newest; n += 1) if (isApplied(window, n)) beyond.push(n);
  return [origin, incarnation, through, forced, beyond];
}

export function windowFrom(written: WrittenWindow, usedAt: Revision): CommandWindow {
  const [origin, incarnation, through, forced, beyond] = written, applied = new Set(beyond);
  const newest = beyond.at(-1) ?? through, missing: number[] = [];
  for (let n = through + 1; n < newest; n += 1) if (!applied.has(n)) missing.push(n);
  return { origin, incarnation, newest, missing, forced, usedAt };
}

const throughOf = ({ missing, newest }: CommandWindow): number => (missing[0] ?? newest + 1) - 1;

const place = (numbers: readonly number[], n: number): number => lowerBound(numbers, (other) => other - n);

const isApplied = ({ missing, newest }: CommandWindow, n: number): boolean =>
  n <= newest && missing[place(missing, n)] !== n;

function advanced(window: CommandWindow, sequence: number): CommandWindow {
  const { newest, missing } = window, floor = sequence - limits.commandWindow;
  if (sequence <= newest) return { ...window, missing: missing.toSpliced(place(missing, sequence), 1) };
  // What lies too far back is not waited for.
  const moved = floor > throughOf(window), from = Math.max(newest, moved ? floor : 0) + 1;
  if (!moved && sequence === from) return { ...window, newest: sequence };
  const skipped = Array.from({ length: sequence - from }, (_, at) => from + at);
  const left = moved ? missing.slice(place(missing, floor + 1)) : missing;
  return {
    ...window, newest: sequence, forced: moved ? floor : window.forced,
    missing: skipped.length === 0 ? left : [...left, ...skipped],
  };
}
