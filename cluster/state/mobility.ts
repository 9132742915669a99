// Whether a pod's claims let it run on another node.

import type { NodeSelector } from '../objects/placement-types.ts';
import { claimKey, localVolumeOf, volumeKey } from '../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../objects/kinds/storage.ts';
import type { Pod, PodSpec } from '../objects/types.ts';
import { get } from './query.ts';
import type { State } from './state.ts';

/** `unknown` while a claim has no volume. */
export function mobilityOf(state: State, pod: Pod): 'movable' | 'local' | 'unknown' {
  const volumes = persistentVolumesOf(state, pod);
  if (volumes.some((volume) => volume !== null && isLocal(volume))) return 'local';
  return volumes.includes(null) ? 'unknown' : 'movable';
}

/**
 * The volumes of a pod's claims, with null for a claim without one. Leaves out ephemeral volumes, which a replacement
 * doesn't inherit.
 */
export function persistentVolumesOf(state: State, pod: Pod): readonly (PersistentVolume | null)[] {
  const names = (pod.spec.volumes ?? []).flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);
  return names.map((name) => {
    const claim = get<PersistentVolumeClaim>(state, claimKey(pod.metadata.namespace, name));
    return get<PersistentVolume>(state, volumeKey(claim?.spec.volumeName ?? ''));
  });
}

const isLocal = (volume: PersistentVolume): boolean => volume.spec.local !== undefined || homeOf(volume) !== null;

/** The one node that can mount this volume. Null if it names none, or several. */
export const homeOf = (volume: PersistentVolume): string | null =>
  localVolumeOf(volume)?.node ?? soleNodeOf(volume.spec.nodeAffinity?.required ?? {});

/** The one node that such a pod asks for by name, or null. */
export const pinnedNodeOf = ({ nodeName, nodeSelector, affinity }: PodSpec): string | null =>
  nodeName ||
  nodeSelector?.['kubernetes.io/hostname'] ||
  soleNodeOf(affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? {});

function soleNodeOf({ nodeSelectorTerms = [] }: Partial<NodeSelector>): string | null {
  const names = nodeSelectorTerms.flatMap(({ matchExpressions = [], matchFields = [] }): readonly (string | null)[] => {
    const byName = [...matchExpressions, ...matchFields].find(
      ({ key, operator }) => operator === 'In' && (key === 'kubernetes.io/hostname' || key === 'metadata.name'),
    );
    return byName?.values ?? [null];
  });
  return new Set(names).size === 1 ? (names[0] ?? null) : null;
}
