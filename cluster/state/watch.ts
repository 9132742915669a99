// What changed since a revision: a bounded window of the newest changes, for watches.
// What always holds: the answer is complete and in order, or it is `expired`.

import type { Revision } from '../ids.ts';
import { shareOf } from '../limits/budget.ts';
import { contentsOf, moveOn } from './state.ts';
import type { Contents, State } from './state.ts';
import type { Change } from './types.ts';

/** Changes after `after` whose key begins with `prefix`, oldest first; `expired` if some may be forgotten. */
export function changesSince(state: State, after: Revision, prefix = ''): readonly Change[] | 'expired' {
  const { changes } = contentsOf(state);
  if (after < changes.forgotten) return 'expired';
  const newer = changes.after(after);
  return prefix === '' ? newer : newer.filter((change) => change.key.startsWith(prefix));
}

/** By what it was made of: peers of one process that begin with one state go on with one. */
const shortened = new WeakMap<Contents, Contents>();

/** Of this state so many changes are kept for watches, not `limits.changesKept`. */
export function keepChanges(state: State, count: number, bytesMax: number = shareOf('history')): void {
  const contents = contentsOf(state), known = shortened.get(contents);
  const next = known?.changes.kept === count && known.changes.bytesMax === bytesMax ? known
    : { ...contents, changes: contents.changes.keeping(count, bytesMax) };
  shortened.set(contents, next);
  moveOn(state, next);
}

/** Watches can no longer start before this revision, unless their changes are among the newest `keptMin`. */
export function forgetChanges(state: State, upTo: Revision, keptMin: number): void {
  const contents = contentsOf(state), changes = contents.changes.without(upTo, keptMin);
  if (changes !== contents.changes) moveOn(state, { ...contents, changes });
}

/** The lowest revision that a watch can start after. */
export const oldestWatchable = (state: State): Revision => contentsOf(state).changes.forgotten;
