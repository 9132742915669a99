// Keeps large lists while clients page through them. Rebuilding one from the window of changes costs a pass over all
// its objects for each page, and a busy cluster's window closes before the last page.

import type { Revision } from '../ids.ts';
import { memoryLimits } from '../limits/memory.ts';
import type { KubeObject } from '../objects/types.ts';
import type { State } from './state.ts';

export interface PagedList {
  /** The key prefix that it covers. */
  readonly prefix: string;
  readonly revision: Revision;
  /** Only the objects after this place are as they were at the revision. */
  readonly after: string;
  readonly objects: readonly KubeObject[];
}

/** By state, oldest first. */
const kept = new WeakMap<State, readonly { readonly list: PagedList; readonly ageMs: number }[]>();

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
  kept.set(state, [...(kept.get(state) ?? []), { list, ageMs: 0 }].slice(-memoryLimits.pagedListsMax));
}

export function agePagedLists(state: State, elapsedMs: number): void {
  const older = kept.get(state)?.map(({ list, ageMs }) => ({ list, ageMs: ageMs + elapsedMs }));
  if (older !== undefined)
    kept.set(
      state,
      older.filter(({ ageMs }) => ageMs <= memoryLimits.pagedListKeptMs),
    );
}
