// Whether a claim that names no class is replicated. The leader, `shoal deploy` and rehearsals all decide by this.
//
// Admission gives such a claim the class `local`, and marks it as undecided. The leader decides once the claim's first
// pod has a node, because only then is it known who uses the claim, and whether that node can mount a replicated volume.

import { replicatedLimits } from '../../limits/replicated-volumes.ts';
import { at, listAt, numberAt, textAt } from '../../objects/fields.ts';
import { shoalKey } from '../../objects/keys.ts';
import { isBuiltIn } from '../../objects/kinds/applications.ts';
import { singleCopyAnnotation } from '../../objects/kinds/local-data.ts';
import {
  autoGrowAnnotation,
  replicatedClassName,
  replicatedProvisioner,
} from '../../objects/kinds/replicated-class.ts';
import { ephemeralClaimName, localProvisioner, volumeKey } from '../../objects/kinds/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../objects/kinds/storage.ts';
import type { KubeObject, Pod } from '../../objects/types.ts';
import { bytesText } from '../../objects/values/amounts.ts';
import { isOfProject } from '../../objects/records/projects/project-runs.ts';
import { parseTime } from '../../objects/values/time.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';
import { replicatedClaimsOf } from './replicated-volumes.ts';
import { hasSpareRoom } from './spare-room.ts';

/** On a claim that named no class: `undecided`, or the `Obstacle` that kept it local. */
export const replicationAnnotation = shoalKey('replication');

/** A fenced pod stops without a quorum, so with fewer voters a replicated claim would depend on one more node. */
export const votersToReplicate = 3;

export type Obstacle = 'no-nodes' | 'no-room' | 'no-quota';

export interface Hindrance {
  readonly obstacle: Obstacle;
  /** Completes "not replicated: …". */
  readonly why: string;
}

export const isUndecided = (claim: PersistentVolumeClaim): boolean =>
  claim.metadata.annotations?.[replicationAnnotation] === 'undecided';

/** Whether the one class can stand in for the other. An owner who has changed either has made a choice. */
export const areStockClasses = (local: StorageClass | null, replicated: StorageClass | null): boolean =>
  local?.metadata.name === 'local' &&
  local.provisioner === localProvisioner &&
  replicated?.provisioner === replicatedProvisioner &&
  local.volumeBindingMode === 'WaitForFirstConsumer' &&
  local.reclaimPolicy === replicated.reclaimPolicy &&
  local.allowedTopologies === undefined &&
  replicated.allowedTopologies === undefined;

/** Whether the claim leaves its volume to the provisioner, as opposed to asking for certain data or for one copy. */
export const takesAnyVolume = ({ metadata, spec }: PersistentVolumeClaim): boolean =>
  !spec.volumeName &&
  spec.selector === undefined &&
  spec.dataSourceRef === undefined &&
  metadata.annotations?.[singleCopyAnnotation] !== 'true';

export const asReplicatedClaim = (claim: PersistentVolumeClaim): PersistentVolumeClaim => ({
  ...claim,
  spec: { ...claim.spec, storageClassName: replicatedClassName },
});

/**
 * Whether the claim is a pod's scratch space, or belongs to an application that is presumed to replicate its own data.
 * `set` is the StatefulSet of the pod, if it has one.
 */
export function needsNoCopies(claim: PersistentVolumeClaim, pod: Pod, set: KubeObject | null): boolean {
  const { name } = claim.metadata;
  const isEphemeral = listAt(pod.spec, 'volumes').some(
    (volume) => at(volume, 'ephemeral') !== undefined && ephemeralClaimName(pod, textAt(volume, 'name')) === name,
  );
  if (isEphemeral || isOperated(claim) || isOperated(pod)) return true;
  const isFromTemplate = listAt(set, 'spec.volumeClaimTemplates').some(
    (template) => `${textAt(template, 'metadata.name')}-${pod.metadata.name}` === name,
  );
  if (set === null || !isFromTemplate) return false;
  return (numberAt(set, 'spec.replicas') ?? 1) > 1 || isOperated(set);
}

/** Whether a custom resource owns it. */
const isOperated = ({ metadata }: KubeObject): boolean =>
  metadata.ownerReferences?.some((owner) => owner.apiVersion !== 'v1' && !isBuiltIn(owner)) === true;

/** The age of the pod's youngest volume that was replicated by default. A compose deployment makes its own allowance. */
export function defaultVolumeAgeMs(state: State, pod: Pod, nowWallMs: number): number {
  const agesMs = replicatedClaimsOf(state, pod)
    .filter((claim) => claim.metadata.annotations?.[autoGrowAnnotation] === 'true' && !isOfProject(claim))
    .map(({ spec }) => get(state, volumeKey(spec.volumeName ?? ''))?.metadata.creationTimestamp)
    .map((created) => nowWallMs - (parseTime(created) ?? -Infinity));
  return Math.min(...agesMs);
}

/** A server that may get copies. */
export interface CopyHolder {
  readonly name: string;
  /** Why it can hold none. */
  readonly problem: string | null;
  /** Infinite if that isn't known. */
  readonly freeBytes: number;
}

/** Two servers get a copy each. Any other cluster needs a node for every copy, or its volumes would always be degraded. */
export const copiesNeeded = (isPair: boolean): number => (isPair ? 2 : replicatedLimits.copiesDefault);

/** Why these servers can't take `needed` copies each of new volumes of these sizes. Null if they can. */
export function hindranceAmong(
  holders: readonly CopyHolder[],
  needed: number,
  sizesBytes: readonly number[],
): Hindrance | null {
  let able = holders.filter(({ problem }) => problem === null);
  if (able.length < needed) {
    const unable = holders.find(({ problem }) => problem !== null);
    const example = unable === undefined ? '' : ` (${unable.name}: ${unable.problem})`;
    const why = `that takes ${needed} nodes that can hold copies, and the cluster has ${able.length}${example}`;
    return { obstacle: 'no-nodes', why };
  }
  for (const sizeBytes of sizesBytes) {
    const tightest = roomiestFirst(able)[needed - 1] as CopyHolder;
    if (!hasSpareRoom(tightest.freeBytes, sizeBytes)) {
      const free = bytesText(Math.max(0, tightest.freeBytes));
      const why = `that takes ${bytesText(sizeBytes)} and some room to spare on each of ${needed} nodes, and ${tightest.name} has ${free} left`;
      return { obstacle: 'no-room', why };
    }
    able = afterReserving(able, needed, sizeBytes);
  }
  return null;
}

/** The servers once the roomiest have taken the copies of one more volume. */
export const afterReserving = (holders: readonly CopyHolder[], copies: number, sizeBytes: number): CopyHolder[] =>
  roomiestFirst(holders).map((holder, rank) =>
    rank < copies ? { ...holder, freeBytes: holder.freeBytes - sizeBytes } : holder,
  );

const roomiestFirst = (holders: readonly CopyHolder[]): CopyHolder[] =>
  holders.toSorted((a, b) => (a.freeBytes === b.freeBytes ? 0 : b.freeBytes - a.freeBytes));
