// The scheduler's picture of claims, volumes and storage classes.

import { splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { claimKey, claimNamesOf, storage } from '../../../cluster/objects/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../../cluster/objects/storage.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';

export interface StorageView {
  readonly claims: Map<ObjectKey, PersistentVolumeClaim>;
  readonly volumes: Map<ObjectKey, PersistentVolume>;
  /** The volumes that an unbound claim may still get. */
  readonly unbound: Map<ObjectKey, PersistentVolume>;
  readonly classes: Map<ObjectKey, StorageClass>;
  /** Placed pods by the claims they mount. */
  readonly users: Map<ObjectKey, number>;
}

export const createStorageView = (): StorageView =>
  ({ claims: new Map(), volumes: new Map(), unbound: new Map(), classes: new Map(), users: new Map() });

/** `object` is null if it was deleted. */
export function updateStorageView(view: StorageView, key: ObjectKey, object: KubeObject | null): void {
  const { resource } = splitKey(key);
  function keep<T>(map: Map<ObjectKey, T>, wanted = true): void {
    if (wanted && object !== null) map.set(key, object as T);
    else map.delete(key);
  }
  if (resource === storage.claims) keep(view.claims);
  else if (resource === storage.classes) keep(view.classes);
  else if (resource === storage.volumes) {
    const { phase = 'Pending' } = (object as PersistentVolume | null)?.status ?? {};
    keep(view.volumes);
    keep(view.unbound, phase === 'Pending' || phase === 'Available');
  }
}

export const claimKeysOf = (pod: Pod): readonly ObjectKey[] =>
  [...new Set(claimNamesOf(pod))].map((name) => claimKey(pod.metadata.namespace, name));
