// The scheduler's picture of claims, volumes and storage classes.

import { splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { storageNodes, volumeRecords } from '../../../cluster/objects/replicated-volume.ts';
import type { StorageNode, VolumeRecord } from '../../../cluster/objects/replicated-volume.ts';
import { claimKey, claimNamesOf, storage } from '../../../cluster/objects/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../../cluster/objects/storage.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { tally } from './tally.ts';

export interface StorageView {
  readonly claims: Map<ObjectKey, PersistentVolumeClaim>;
  readonly volumes: Map<ObjectKey, PersistentVolume>;
  /** The volumes that an unbound claim may still get. */
  readonly unbound: Map<ObjectKey, PersistentVolume>;
  readonly classes: Map<ObjectKey, StorageClass>;
  /** Placed pods by the claims they mount. */
  readonly users: Map<ObjectKey, number>;
  /** The same, by node. */
  readonly userNodes: Map<ObjectKey, Map<string, number>>;
  readonly records: Map<ObjectKey, VolumeRecord>;
  readonly nodes: Map<ObjectKey, StorageNode>;
}

export const createStorageView = (): StorageView => ({
  claims: new Map(), volumes: new Map(), unbound: new Map(), classes: new Map(), users: new Map(), userNodes: new Map(),
  records: new Map(), nodes: new Map(),
});

export function countUser(view: StorageView, pod: Pod, node: string, sign: 1 | -1): void {
  for (const claim of claimKeysOf(pod)) {
    const nodes = view.userNodes.get(claim) ?? new Map<string, number>();
    tally(view.users, claim, sign);
    tally(nodes, node, sign);
    if (nodes.size === 0) view.userNodes.delete(claim);
    else view.userNodes.set(claim, nodes);
  }
}

/** `object` is null if it was deleted. */
export function updateStorageView(view: StorageView, key: ObjectKey, object: KubeObject | null): void {
  const { resource } = splitKey(key);
  function keep<T>(map: Map<ObjectKey, T>, wanted = true): void {
    if (wanted && object !== null) map.set(key, object as T);
    else map.delete(key);
  }
  if (resource === storage.claims) keep(view.claims);
  else if (resource === storage.classes) keep(view.classes);
  else if (resource === volumeRecords) keep(view.records);
  else if (resource === storageNodes) keep(view.nodes);
  else if (resource === storage.volumes) {
    const { phase = 'Pending' } = (object as PersistentVolume | null)?.status ?? {};
    keep(view.volumes);
    keep(view.unbound, phase === 'Pending' || phase === 'Available');
  }
}

export const claimKeysOf = (pod: Pod): readonly ObjectKey[] =>
  [...new Set(claimNamesOf(pod))].map((name) => claimKey(pod.metadata.namespace, name));
