// A member's index from a changed object to the workers whose own objects it may affect.

import { splitKey } from '../ids.ts';
import type { ObjectKey, ResourceName } from '../ids.ts';
import type { Change } from '../objects/commands.ts';
import { keyOf, resources } from '../objects/objects.ts';
import type { KubeObject, Pod } from '../objects/types.ts';
import { get, list } from '../state/query.ts';
import type { State } from '../state/state.ts';
import { rethrow } from './failed.ts';
import type { Failed } from './failed.ts';
import { everyNode, namingResources, nodesNamedBy, ownSet, withoutManagers } from './own-set.ts';
import { sameContent } from '../canonical.ts';
import { isMirror } from '../api/access/podreferences.ts';

export interface Interests {
  /** Returns the names of the nodes to look at again, which may include `everyNode`. */
  advance(changes: readonly Change[]): ReadonlySet<string>;
  /** The node's own objects now. From now on, a change to any of them names the node. */
  follow(state: State, node: string): Map<ObjectKey, KubeObject | null>;
  forget(node: string): void;
}

export function createInterests(initial: State, failed: Failed = rethrow): Interests {
  const named = new Map<string, Set<ObjectKey>>(),
    followers = new Map<ObjectKey, Set<string>>();
  const followed = new Map<string, ReadonlyMap<ObjectKey, KubeObject | null>>();
  /** For each followed node on which nothing else has changed, the pods with a new status. They refer to nothing new. */
  const restated = new Map<string, Set<ObjectKey>>();
  for (const resource of namingResources) {
    for (const object of list(initial, resource))
      for (const node of nodesOf(resource, object)) add(named, node, keyOf(resource, object));
  }

  /** A worker would take a missing object for a deleted one, so one that can't be read names every node it mentions. */
  function nodesOf(resource: ResourceName, object: KubeObject | null): readonly string[] {
    if (object === null) return [];
    try {
      return nodesNamedBy(resource, object);
    } catch (error) {
      failed(keyOf(resource, object), error);
      return JSON.stringify(object)
        .split('"')
        .filter((text) => text !== everyNode);
    }
  }

  function advance(changes: readonly Change[]): ReadonlySet<string> {
    const nodes = new Set<string>();
    function touch(node: string): void {
      nodes.add(node);
      if (node === everyNode) restated.clear();
      else restated.delete(node);
    }
    for (const { type, key, object, previous } of changes) {
      const { resource } = splitKey(key);
      if (resource === resources.pods) {
        const node = (object as Partial<Pod>).spec?.nodeName ?? '';
        nodes.add(node);
        if (type === 'MODIFIED' && refersAlike(object as Pod, previous as Pod)) restated.get(node)?.add(key);
        else restated.delete(node);
        continue;
      }
      for (const node of followers.get(key) ?? []) touch(node);
      for (const node of nodesOf(resource, previous)) remove(named, node, key);
      for (const node of type === 'DELETED' ? [] : nodesOf(resource, object)) {
        add(named, node, key);
        touch(node);
      }
    }
    return nodes;
  }

  function replace(node: string, now: ReadonlyMap<ObjectKey, KubeObject | null>): void {
    const before = followed.get(node);
    for (const key of before?.keys() ?? []) if (!now.has(key)) remove(followers, key, node);
    for (const key of now.keys())
      if (before?.has(key) !== true && !key.startsWith(podPrefix)) add(followers, key, node);
    followed.set(node, now);
  }

  function withNewStatuses(state: State, node: string, pods: Iterable<ObjectKey>): Map<ObjectKey, KubeObject | null> {
    const found = new Map(followed.get(node));
    for (const key of pods) {
      const pod = get(state, key);
      found.set(key, pod && withoutManagers(pod));
    }
    followed.set(node, found);
    restated.set(node, new Set());
    return found;
  }

  return {
    advance,
    follow(state, node) {
      const pods = restated.get(node);
      restated.delete(node);
      if (pods !== undefined && pods.size > 0) return withNewStatuses(state, node, pods);
      const found = ownSet(state, node, [...(named.get(node) ?? []), ...(named.get(everyNode) ?? [])].sort(), failed);
      replace(node, found);
      restated.set(node, new Set());
      return found;
    },
    forget(node) {
      replace(node, new Map());
      followed.delete(node);
      restated.delete(node);
    },
  };
}

const refersAlike = (a: Pod, b: Pod): boolean =>
  a.metadata.uid === b.metadata.uid && isMirror(a) === isMirror(b) && sameContent(a.spec, b.spec);

const podPrefix = `${resources.pods}/`;

function add<Key, Item>(index: Map<Key, Set<Item>>, key: Key, item: Item): void {
  index.set(key, (index.get(key) ?? new Set<Item>()).add(item));
}

function remove<Key, Item>(index: Map<Key, Set<Item>>, key: Key, item: Item): void {
  const items = index.get(key);
  if (items?.delete(item) === true && items.size === 0) index.delete(key);
}
