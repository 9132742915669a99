// Which pods must take turns on a claim: any two on a ReadWriteOncePod claim, and the successive pods of a
// single-replica Deployment on a built-in ReadWriteOnce claim that both write to, unless both allow two writers.

import { objectKey } from '../../ids.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { containersOf } from '../../objects/kinds/pod-containers.ts';
import { isActive } from '../../objects/kinds/pod-state.ts';
import { isReplicatedVolume } from '../../objects/kinds/replicated-class.ts';
import { claimKey, claimNamesOf, localVolumeOf, volumeKey } from '../../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../objects/kinds/storage.ts';
import type { Deployment, Pod, PodTemplateSpec, ReplicaSet } from '../../objects/types.ts';
import { supports } from '../level.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';

/** Set on a pod when it is created, because a worker can't see its Deployment. */
export const singleReplicaAnnotation = 'shoal.dev/single-replica';
/** Set in a pod template whose old and new pod may write to their claims at the same time. */
export const concurrentWritersAnnotation = 'shoal.dev/concurrent-writers';
/** The waiting reason of a pod's containers while another pod has its claim. */
export const waitingForClaim = 'WaitingForClaim';

/** The claims on which this pod may have to wait for another. */
export const exclusiveClaimsOf = (state: State, pod: Pod): readonly PersistentVolumeClaim[] =>
  claimNamesOf(pod)
    .flatMap((name) => get<PersistentVolumeClaim>(state, claimKey(pod.metadata.namespace, name)) ?? [])
    .filter(
      (claim) =>
        isForOnePod(claim) ||
        (isSingleReplica(pod) && writtenClaimsOf(pod).includes(claim.metadata.name) && isForOneWriter(state, claim)),
    );

/** Whether `pod` must not start on one of its exclusive claims while `other` runs. */
export function mustWaitFor(pod: Pod, claim: PersistentVolumeClaim, other: Pod): boolean {
  const { namespace, name } = claim.metadata;
  if (other.metadata.uid === pod.metadata.uid || other.metadata.namespace !== namespace) return false;
  if (isForOnePod(claim)) return claimNamesOf(other).includes(name);
  const deployment = deploymentNameOf(pod);
  // Only a pod's own Deployment stops the other for it, so waiting for any other workload might never end.
  if (deployment === null || deploymentNameOf(other) !== deployment) return false;
  if (!writtenClaimsOf(other).includes(name)) return false;
  if (allowsConcurrentWriters(pod) && allowsConcurrentWriters(other)) return false;
  // A ReplicaSet has two active pods only if it has been scaled up since, and then they are meant to share.
  return controllerOf(other)?.uid !== controllerOf(pod)?.uid || !isActive(other);
}

/** The pods of `others` that have started on the claim, and that this pod waits for. */
export function predecessorsOf(
  state: State,
  pod: Pod,
  claim: PersistentVolumeClaim,
  others: readonly Pod[],
): readonly Pod[] {
  if (!exclusiveClaimsOf(state, pod).some(({ metadata }) => metadata.uid === claim.metadata.uid)) return [];
  return others.filter((other) => ranBefore(other, pod) && mustWaitFor(pod, claim, other));
}

/** The first has been running, and the second has not. */
export const ranBefore = (first: Pod, second: Pod): boolean =>
  first.status?.phase === 'Running' && second.status?.phase !== 'Running';

export const isSingleReplica = ({ metadata }: Pod): boolean =>
  metadata.annotations?.[singleReplicaAnnotation] === 'true';

export const allowsConcurrentWriters = ({ metadata }: Pick<PodTemplateSpec, 'metadata'>): boolean =>
  metadata?.annotations?.[concurrentWritersAnnotation] === 'true';

/** A single-replica pod says this only once its images are on its node. */
export const isWaitingForClaim = ({ status }: Pod): boolean =>
  status?.containerStatuses?.some(({ state }) => state?.waiting?.reason === waitingForClaim) === true;

/** Whether the Deployment has one replica, and writes to a claim that is for one writer or may turn out to be. */
export function hasSingleWriter(state: State, { metadata, spec }: Deployment, template = spec.template): boolean {
  if ((spec.replicas ?? 1) > 1) return false;
  return writtenClaimsOf(template).some((name) => {
    const claim = get<PersistentVolumeClaim>(state, claimKey(metadata.namespace, name));
    return claim === null || isForOneWriter(state, claim);
  });
}

/** Marks a new pod of `set`, if it may have to wait for its predecessor. */
export function withSingleReplicaMark(state: State, set: ReplicaSet, pod: Pod): Pod {
  const owner = controllerOf(set);
  const { namespace = '', annotations } = pod.metadata;
  if (owner?.kind !== 'Deployment') return pod;
  const deployment = get<Deployment>(state, objectKey(resources.deployments, namespace, owner.name));
  if (deployment === null || !hasSingleWriter(state, deployment, pod)) return pod;
  // A node of an earlier release would make it wait even for a pod that allows two writers.
  if (allowsConcurrentWriters(pod) && !supports(state, 'single-writers')) return pod;
  return { ...pod, metadata: { ...pod.metadata, annotations: { ...annotations, [singleReplicaAnnotation]: 'true' } } };
}

/** The names of the claims that a container of this pod, or pod template, mounts for writing. */
export function writtenClaimsOf(pod: Pick<Pod, 'spec'>): readonly string[] {
  const isWritten = (volume: string): boolean =>
    containersOf(pod as Pod).some(({ volumeMounts = [] }) =>
      volumeMounts.some(({ name, readOnly }) => name === volume && readOnly !== true),
    );
  return (pod.spec.volumes ?? []).flatMap(({ name, persistentVolumeClaim: source }) =>
    source !== undefined && source.readOnly !== true && isWritten(name) ? source.claimName : [],
  );
}

const isForOnePod = ({ spec }: PersistentVolumeClaim): boolean =>
  spec.accessModes?.includes('ReadWriteOncePod') === true;

/** Volumes of NFS servers and of other drivers keep Kubernetes' rules. One that isn't known yet may be a built-in one. */
function isForOneWriter(state: State, { spec }: PersistentVolumeClaim): boolean {
  if (spec.accessModes?.includes('ReadWriteMany') === true) return false;
  const volume = spec.volumeName ? get<PersistentVolume>(state, volumeKey(spec.volumeName)) : null;
  if (volume === null) return true;
  const isNodeFolder = volume.spec.local !== undefined || volume.spec.hostPath !== undefined;
  return isNodeFolder || localVolumeOf(volume) !== null || isReplicatedVolume(volume);
}

/** A Deployment names each ReplicaSet after itself and a hash. The name also matches one that was deleted and created again. */
export function deploymentNameOf(pod: Pod): string | null {
  const owner = controllerOf(pod);
  const suffix = `-${pod.metadata.labels?.['pod-template-hash']}`;
  return owner?.kind === 'ReplicaSet' && owner.name.endsWith(suffix) ? owner.name.slice(0, -suffix.length) : null;
}
