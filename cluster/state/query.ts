// Reading the state. Every list is sorted by key (namespace, then name, by code unit) and must not be changed
// by who gets it; it stays as it is when the state moves on, and is the same array until something in it
// changes.

import type { ObjectKey, ResourceName } from '../ids.ts';
import { controllerOf, keyOf } from '../objects/objects.ts';
import type { KubeObject, Pod } from '../objects/types.ts';
import { orphansOf } from './indexes.ts';
import type { Keyed, Objects } from './objects.ts';
import { contentsOf } from './state.ts';
import type { State } from './state.ts';

export type { Keyed } from './objects.ts';

const nothing: readonly never[] = [];

export function get<T extends KubeObject>(state: State, key: ObjectKey): T | null {
  return (state.objects.get(key) ?? null) as T | null;
}

/** All objects of a resource, or of one namespace of it. O(1) if nothing of the resource changed since. */
export function list<T extends KubeObject>(
  state: State, resource: ResourceName, namespace?: string,
): readonly T[] {
  return state.objects.list(resource, namespace) as readonly KubeObject[] as readonly T[];
}

/** Those of a namespace whose names begin so. */
export function begunWith<T extends KubeObject>(
  state: State, resource: ResourceName, namespace: string, prefix: string,
): readonly T[] {
  return state.objects.begunWith(resource, namespace, prefix) as readonly KubeObject[] as readonly T[];
}

/** Pods bound to a node, whatever their phase. */
export function podsOnNode(state: State, node: string): readonly Pod[] {
  return contentsOf(state).podsByNode.get(node)?.values() ?? nothing;
}

/** Objects that name this uid among their owners. */
export function dependents(state: State, ownerUid: string): readonly Keyed[] {
  return contentsOf(state).byOwner.get(ownerUid)?.values() ?? nothing;
}

/**
 * What an owner of a namespace controls of a resource that controllers adopt, and what nobody controls there:
 * those are all that it can have to do with, in the order of their keys.
 */
export function claimable<T extends KubeObject>(
  state: State, resource: ResourceName, { metadata: { uid, namespace = '' } }: KubeObject,
): readonly T[] {
  const { byOwner, orphans } = contentsOf(state), begin = `${resource}/${namespace}/`;
  const own = (byOwner.get(uid)?.values() ?? nothing as readonly Keyed[])
    .filter(({ key, object }) => key.startsWith(begin) && controllerOf(object)?.uid === uid);
  const free = orphans.get(orphansOf(resource, namespace))?.values() ?? nothing;
  const all = free.length === 0 ? own : [...own, ...free].sort((a, b) => (a.key < b.key ? -1 : 1));
  return all.map(({ object }) => object as T);
}

/** Everything in a namespace; the Namespace itself is not in it. */
export function objectsInNamespace(state: State, namespace: string): readonly Keyed[] {
  return state.objects.resources().flatMap((resource) =>
    list(state, resource, namespace).map((object) => keyed(resource, object)));
}

/**
 * Every key and object, sorted by key within each resource, resources sorted. For snapshots and slow checks.
 */
export function everything(state: State): readonly Keyed[] { return [...inTurn(state)]; }

/** The same, one after the other, as of this call: what is applied before the last one does not show. */
export function inTurn(state: State): Generator<Keyed, void, void> { return keyedOf(state.objects); }

function* keyedOf(objects: Objects): Generator<Keyed, void, void> {
  for (const resource of objects.resources()) {
    for (const object of objects.list(resource)) yield keyed(resource, object);
  }
}

const keyed = (resource: ResourceName, object: KubeObject): Keyed =>
  ({ key: keyOf(resource, object), object });

/** How many there are of each resource that ever had some, sorted. */
export const objectCounts = ({ objects }: State): readonly (readonly [ResourceName, number])[] =>
  objects.resources().map((resource) => [resource, objects.count(resource)]);

/** The owner uids that something in the state refers to, sorted: where garbage may hang. */
export const ownerUids = (state: State): readonly string[] => contentsOf(state).byOwner.keys();
