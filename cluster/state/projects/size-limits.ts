// The largest sizes that the nodes' disks have room for, so that a deployment can refuse any other in its plan.

import { replicatedLimits } from '../../limits/replicated-volumes.ts';
import { storage } from '../../objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../objects/kinds/storage.ts';
import { inSyncSet, recordKey, storageNodes, targetBytes } from '../../objects/records/volumes/replicated-volume.ts';
import type { StorageNode, VolumeRecord } from '../../objects/records/volumes/replicated-volume.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';

export interface SizeLimit {
  readonly bytes: number;
  /** The node that sets the limit, and what it has free for copies. */
  readonly node: string;
  readonly freeBytes: number;
}

export interface SizeLimits {
  /** For a new volume with the default minimum of copies. Unset until that many nodes have reported. */
  readonly ofNew?: SizeLimit | undefined;
  /** By name, for the namespace's claims that have a replicated volume. */
  readonly ofClaims: Readonly<Record<string, SizeLimit>>;
}

export function sizeLimitsOf(state: State, namespace: string): SizeLimits {
  const roomiestFirst = list<StorageNode>(state, storageNodes)
    .filter(({ problem }) => problem === null)
    .map(({ metadata, freeBytes }) => ({ node: metadata.name, freeBytes, bytes: freeBytes }))
    .sort((a, b) => b.freeBytes - a.freeBytes);
  const ofClaims = list<PersistentVolumeClaim>(state, storage.claims, namespace).flatMap(({ metadata, spec }) => {
    const record = get<VolumeRecord>(state, recordKey(spec.volumeName ?? ''));
    if (record === null) return [];
    const fullest = roomiestFirst.findLast(({ node }) => inSyncSet(record).some((copy) => copy.node === node));
    return fullest === undefined
      ? []
      : [[metadata.name, { ...fullest, bytes: targetBytes(record) + fullest.freeBytes }] as const];
  });
  return { ofNew: roomiestFirst[replicatedLimits.minCopiesDefault - 1], ofClaims: Object.fromEntries(ofClaims) };
}
