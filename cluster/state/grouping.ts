// Indexes that are not part of the state: the objects of one resource, in groups that a function of each object names.
//
// An index is built on its first use. After that it catches up at a cost that follows the number of changed objects.

import type { ResourceName } from '../ids.ts';
import { keyOf } from '../objects/objects.ts';
import type { KubeObject } from '../objects/types.ts';
import { hash32, hashText } from '../random.ts';
import type { State } from './state.ts';
import { Tree } from './tree.ts';
import { uncounted } from './work.ts';

/** Returns the objects in a group. Its `values` are the same array until one of them changes. */
export type Grouping<T> = (state: State, group: string) => Tree<T>;

interface Version<T> {
  readonly objects: Tree<T>;
  readonly groups: Tree<Tree<T>>;
}

/** An index that nobody uses holds old versions of objects, so it catches up after this many log entries anyway. */
const idleEntriesMax = 1_024;

const refreshers: ((state: State) => void)[] = [];
const refreshedAt = new WeakMap<State, number>();

/**
 * Call this once for each index, at the top level of a module. `groupsOf` must read nothing but the object. A group is
 * sorted by key, or by what `orderOf` makes of the key and the object, which must be unique too.
 */
export function createGrouping<T extends KubeObject>(
  resource: ResourceName,
  groupsOf: (object: T) => readonly string[],
  orderOf: (key: string, object: T) => string = (key) => key,
): Grouping<T> {
  const versions = new WeakMap<Tree<T>, Version<T>>();
  /** Where to catch up from. Simulated peers share this module, and their states may have little in common. */
  const latest = new WeakMap<State, Version<T>>();
  let recent: Version<T> | undefined;

  function regrouped(groups: Tree<Tree<T>>, key: string, before: T | undefined, after: T | undefined): Tree<Tree<T>> {
    const joined = new Set(after === undefined ? [] : groupsOf(after));
    const from = before === undefined ? '' : orderOf(key, before);
    const to = after === undefined ? '' : orderOf(key, after);
    const left = before === undefined ? [] : groupsOf(before).filter((name) => from !== to || !joined.has(name));
    let result = groups;
    for (const name of left) {
      const rest = result.get(name)?.without(from);
      result = rest === undefined || rest.size === 0 ? result.without(name) : result.with(name, rest);
    }
    for (const name of joined) {
      const members: Tree<T> = result.get(name) ?? Tree.empty;
      result = result.with(name, members.with(to, after as T));
    }
    return result;
  }

  function grouped(objects: Tree<T>): Tree<Tree<T>> {
    const entries = new Map<string, [string, T][]>();
    for (const object of objects.values()) {
      const names = groupsOf(object);
      if (names.length === 0) continue;
      const entry: [string, T] = [orderOf(keyOf(resource, object), object), object];
      for (const name of new Set(names)) {
        if (!entries.has(name)) entries.set(name, []);
        entries.get(name)?.push(entry);
      }
    }
    return Tree.of([...entries].map(([name, members]) => [name, Tree.of(members)]));
  }

  function build(objects: Tree<T>, base: Version<T> | undefined): Version<T> {
    // A state that has just been restored has nothing in common with the last one.
    const changes = base && objects.changesFrom(base.objects);
    const groups =
      base === undefined || changes === undefined || changes.length > objects.size / 2
        ? grouped(objects)
        : changes.reduce((sofar, [key, before, after]) => regrouped(sofar, key, before, after), base.groups);
    const version = { objects, groups };
    versions.set(objects, version);
    return version;
  }

  function versionOf(state: State): Version<T> {
    const objects = state.objects.tree(resource) as Tree<T>;
    const known = latest.get(state);
    if (known?.objects === objects) return known;
    recent = versions.get(objects) ?? uncounted(() => build(objects, known ?? recent));
    latest.set(state, recent);
    return recent;
  }

  refreshers.push((state) => {
    try {
      if (latest.has(state)) versionOf(state);
    } catch {
      // The index's next user meets the same error, under its own supervisor.
      latest.delete(state);
      recent = undefined;
    }
  });
  return (state, group) => versionOf(state).groups.get(group) ?? Tree.empty;
}

/** The objects that pass a test, sorted by key. */
export function createSubset<T extends KubeObject>(
  resource: ResourceName,
  belongs: (object: T) => boolean,
): (state: State) => Tree<T> {
  const grouping = createGrouping<T>(resource, (object) => (belongs(object) ? theOnlyGroup : []));
  return (state) => grouping(state, '');
}

const theOnlyGroup = [''];

/** Turns a throw into true. A malformed object then stays in a subset, whose reader can report that object alone. */
export function orMalformed<T>(belongs: (object: T) => boolean): (object: T) => boolean {
  return (object) => {
    try {
      return belongs(object);
    } catch {
      return true;
    }
  };
}

/** Where a walk `around` a group in `ringOrder` begins for this hash. */
export const ringPosition = (hash: number): string => hash.toString(16).padStart(8, '0');

/** Consistent hashing: a position keeps its neighbours when other objects come and go. */
export const ringOrder = (key: string): string => ringPosition(hash32(hashText(key))) + key;

/** A peer calls this as its state moves on. */
export function refreshGroupings(state: State): void {
  if (state.revision - (refreshedAt.get(state) ?? 0) < idleEntriesMax) return;
  refreshedAt.set(state, state.revision);
  for (const refresh of refreshers) refresh(state);
}
