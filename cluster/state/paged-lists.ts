// Keeps large lists while clients page through them. Rebuilding one from the window of changes costs a pass over all
// its objects for each page, and a busy cluster's window closes before the last page.

import type { Revision } from '../ids.ts';
import { memoryLimits } from '../limits/memory.ts';
import type { KubeObject } from '../objects/types.ts';
import { contentsOf } from './state.ts';
import type { State } from './state.ts';

export interface PagedList {
  /** The key prefix that it covers. */
  readonly prefix: string;
  readonly revision: Revision;
  /** Only the objects after this place are as they were at the revision. */
  readonly after: string;
  readonly objects: readonly KubeObject[];
}

interface Kept {
  readonly list: PagedList;
  readonly ageMs: number;
  /** The state's count when the list was made. */
  readonly retiredBytes: number;
}

/** By state, oldest first. */
const kept = new WeakMap<State, readonly Kept[]>();

export function findPagedList(
  state: State,
  prefix: string,
  revision: Revision,
  after: string,
): readonly KubeObject[] | undefined {
  return kept
    .get(state)
    ?.find(({ list }) => list.prefix === prefix && list.revision === revision && list.after <= after)?.list.objects;
}

export function keepPagedList(state: State, list: PagedList): void {
  if (list.objects.length < memoryLimits.pagedListObjectsMin) return;
  const { retiredBytes } = contentsOf(state).usage;
  kept.set(state, [...(kept.get(state) ?? []), { list, ageMs: 0, retiredBytes }].slice(-memoryLimits.pagedListsMax));
}

/** A list keeps what was replaced since it was made. Drops those that may keep more than the history does. */
export function trimPagedLists(state: State): void {
  const lists = kept.get(state);
  if (lists === undefined) return;
  const { usage, changes } = contentsOf(state);
  const isAffordable = ({ retiredBytes }: Kept): boolean => usage.retiredBytes - retiredBytes <= changes.bytesMax;
  if (!lists.every(isAffordable)) kept.set(state, lists.filter(isAffordable));
}

export function agePagedLists(state: State, elapsedMs: number): void {
  const older = kept.get(state)?.map((each) => ({ ...each, ageMs: each.ageMs + elapsedMs }));
  if (older !== undefined)
    kept.set(
      state,
      older.filter(({ ageMs }) => ageMs <= memoryLimits.pagedListKeptMs),
    );
}
