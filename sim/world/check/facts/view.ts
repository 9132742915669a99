// The objects of a state, as they are or as they were a few revisions ago.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey, ResourceName } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { History } from './history.ts';

export interface View {
  get<T extends KubeObject>(resource: ResourceName, namespace: string | undefined, name: string | undefined): T | null;
  /** Of all namespaces, unless one is given. */
  list<T extends KubeObject>(resource: ResourceName, namespace?: string): readonly T[];
}

export function viewOfState(state: State): View {
  return {
    get: (resource, namespace = '', name = '') => get(state, objectKey(resource, namespace, name)),
    list: (resource, namespace) => list(state, resource, namespace),
  };
}

/** Each state from the one before the last entry back to revision `oldest`. A view is valid until the next is taken. */
export function* pastViews(history: History, oldest: number): Iterable<View> {
  const now = viewOfState(history.state),
    changes = history.changes();
  const undone = new Map<ObjectKey, KubeObject | null>();
  const view: View = {
    get<T extends KubeObject>(resource: ResourceName, namespace = '', name = '') {
      const old = undone.get(objectKey(resource, namespace, name));
      return old === undefined ? now.get<T>(resource, namespace, name) : (old as T | null);
    },
    list<T extends KubeObject>(resource: ResourceName, namespace?: string) {
      const prefix = namespace === undefined ? `${resource}/` : `${resource}/${namespace}/`;
      const kept = now
        .list<T>(resource, namespace)
        .filter(({ metadata }) => !undone.has(objectKey(resource, metadata.namespace ?? '', metadata.name)));
      return [
        ...kept,
        ...[...undone].flatMap(([key, old]) => (old !== null && key.startsWith(prefix) ? [old as T] : [])),
      ];
    },
  };
  let isNew = false;
  for (let at = changes.length - 1; at >= 0; at -= 1) {
    const change = changes[at];
    if (change === undefined || change.revision <= oldest) return;
    undone.set(change.key, change.previous);
    isNew ||= splitKey(change.key).resource !== resources.events;
    if (!isNew || changes[at - 1]?.revision === change.revision) continue;
    isNew = false;
    yield view;
  }
}
