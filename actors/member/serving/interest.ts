// Which watches a change may concern: of a thousand that each want the pods of one node, or what has one
// label, a change is shown to the few whose node or label it is.
// What always holds: whoever a change concerns is among those that are found for it.

import type { ObjectKey } from '../../../cluster/ids.ts';
import type { Only, WatchRequest } from '../../../cluster/protocol/request.ts';
import type { Change } from '../../../cluster/state/types.ts';

type Watcher = Pick<WatchRequest, 'prefix' | 'only'>;

export interface Interest<T extends { readonly watch: Watcher }> {
  add(one: T): void;
  remove(one: T): void;
  /** Few, among which are all that want the very same. */
  near(watch: Watcher): Iterable<T>;
  /** All of a resource, by its prefix (`core/pods/`). */
  of(resource: string): Iterable<T>;
  concernedBy(change: Change): Iterable<T>;
}

interface Shelf<T> {
  /** Those that any change may concern. */
  readonly any: Set<T>;
  readonly picky: Map<string, Picky<T>>;
}

/** Those that want one value each of the same thing. */
interface Picky<T> { readonly read: Only['read']; readonly byValue: Map<string, Set<T>> }

export function createInterest<T extends { readonly watch: Watcher }>(): Interest<T> {
  const shelves = new Map<string, Shelf<T>>();

  function placeOf({ prefix, only }: Watcher): Set<T> | undefined {
    const shelf = shelves.get(resourcePrefix(prefix));
    return only === null ? shelf?.any : shelf?.picky.get(only.what)?.byValue.get(only.value);
  }

  function add(one: T): void {
    const { prefix, only } = one.watch, resource = resourcePrefix(prefix);
    const shelf = shelves.get(resource) ?? { any: new Set(), picky: new Map() };
    shelves.set(resource, shelf);
    if (only === null) {
      shelf.any.add(one);
      return;
    }
    const picky = shelf.picky.get(only.what) ?? { read: only.read, byValue: new Map<string, Set<T>>() };
    shelf.picky.set(only.what, picky);
    picky.byValue.set(only.value, (picky.byValue.get(only.value) ?? new Set()).add(one));
  }

  function remove(one: T): void {
    const { prefix, only } = one.watch, resource = resourcePrefix(prefix), shelf = shelves.get(resource);
    const place = placeOf(one.watch);
    place?.delete(one);
    if (shelf === undefined || place === undefined || place.size > 0) return;
    if (only !== null) {
      const picky = shelf.picky.get(only.what);
      picky?.byValue.delete(only.value);
      if (picky?.byValue.size === 0) shelf.picky.delete(only.what);
    }
    if (shelf.any.size === 0 && shelf.picky.size === 0) shelves.delete(resource);
  }

  function* of(resource: string): Generator<T, void, void> {
    const shelf = shelves.get(resource);
    if (shelf === undefined) return;
    yield* shelf.any;
    for (const { byValue } of shelf.picky.values()) for (const some of byValue.values()) yield* some;
  }

  function* concernedBy({ key, object, previous }: Change): Generator<T, void, void> {
    const shelf = shelves.get(resourcePrefix(key));
    if (shelf === undefined) return;
    yield* shelf.any;
    for (const { read, byValue } of shelf.picky.values()) {
      // What leaves a selection is told to it, too.
      const now = read(object), before = previous === null ? now : read(previous);
      if (now !== undefined) yield* byValue.get(now) ?? [];
      if (before !== undefined && before !== now) yield* byValue.get(before) ?? [];
    }
  }

  return { add, remove, near: (watch) => placeOf(watch) ?? [], of, concernedBy };
}

/** `core/pods/` of `core/pods/default/x` or of any prefix that long. */
function resourcePrefix(key: string | ObjectKey): string {
  const second = key.indexOf('/', key.indexOf('/') + 1);
  return key.slice(0, second + 1);
}
