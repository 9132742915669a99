// The objects of fenced failover: the annotation that opts in, and the Lease under which such a pod runs.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import { fencingLimits } from '../../../limits/fencing.ts';
import { controllerOf, newborn, resources } from '../../objects.ts';
import type { Birth } from '../../objects.ts';
import type { KubeObject, Lease, Pod } from '../../types.ts';
import { scheduleOf } from '../projects/schedules.ts';

/** Set in a StatefulSet's pod template. Its value is the length of the lease. */
export const fenceAnnotation = 'shoal.dev/fenced-failover-seconds';
/** Set by a controller on a pod that no release without fencing can ever run. */
export const alwaysFencedAnnotation = 'shoal.dev/always-fenced';
/** On a Lease: the `namespace/name` of its pod. */
export const fencedPodAnnotation = 'shoal.dev/fenced-pod';
/** On a Lease: the handles of its pod's replicated volumes, separated by commas. */
const fencedVolumesAnnotation = 'shoal.dev/fenced-volumes';
/** On an optional Lease: why its node can't fence the pod. That runs without a fence, and has no fenced failover. */
export const notFencedAnnotation = 'shoal.dev/not-fenced';

/** The reason in the status of a container that the watchdog has killed. Its message says why the lease expired. */
export const fencedReason = 'Fenced';

/** What a pod's Lease covers. */
export interface LeaseTerms {
  readonly seconds: number;
  /** The handles of the pod's replicated volumes. */
  readonly volumes: readonly string[];
  /** Set for a scheduled run or lone worker without replicated volumes. It starts even if its node can't fence it. */
  readonly isOptional?: true;
}

/**
 * The namespace of fencing leases. It is not the pod's own, whose users could then forge a lease, and whose quota could
 * refuse one.
 */
export const fenceLeaseNamespace = 'kube-node-lease';
const fenceLeaseName = (podUid: string): string => `fence-${podUid}`;
export const fenceLeaseKey = (podUid: string): ObjectKey =>
  objectKey(resources.leases, fenceLeaseNamespace, fenceLeaseName(podUid));
const fenceLeaseKeyPrefix = fenceLeaseKey('');
export const isFenceLeaseKey = (key: string): boolean => key.startsWith(fenceLeaseKeyPrefix);

export const leasedVolumesOf = ({ metadata }: KubeObject): readonly string[] =>
  metadata.namespace === fenceLeaseNamespace ? (metadata.annotations?.[fencedVolumesAnnotation]?.split(',') ?? []) : [];

/** Reads the length of a lease. Null if the text is not a valid lease length. */
export function parseLeaseSeconds(text: string | undefined): number | null {
  if (text === undefined || !/^\d+$/.test(text)) return null;
  const seconds = Number(text);
  return seconds >= fencingLimits.leaseSecondsMin && seconds <= fencingLimits.leaseSecondsMax ? seconds : null;
}

/**
 * The length of the lease that a pod asks for. Null if the pod has no annotation. A replicated volume may fence it all
 * the same: see `leaseTermsOf`.
 */
export const leaseSecondsOf = (pod: Pod): number | null =>
  parseLeaseSeconds(pod.metadata.annotations?.[fenceAnnotation]);

/** Whether the pod is a scheduled run that is to be fenced even without a replicated volume. */
export const isLeasedRun = (pod: Pod): boolean =>
  scheduleOf(pod) !== undefined && pod.metadata.annotations?.[alwaysFencedAnnotation] !== undefined;

/** Whether the pod is a lone worker that is to be fenced even without a replicated volume. */
export const isLeasedWorker = (pod: Pod): boolean =>
  pod.metadata.annotations?.[alwaysFencedAnnotation] !== undefined && controllerOf(pod)?.kind === 'ReplicaSet';

export const hasOptionalLease = (pod: Pod): boolean => isLeasedRun(pod) || isLeasedWorker(pod);

export const isWaivedLease = (lease: Lease | null): boolean =>
  lease?.metadata.annotations?.[notFencedAnnotation] !== undefined;

/** Whether a fenced pod is replaced on another node. The others stay, to restart in place if their node returns. */
export function failsOver(pod: Pod): boolean {
  const kind = controllerOf(pod)?.kind;
  return leaseSecondsOf(pod) !== null || (kind !== undefined && kind !== 'DaemonSet');
}

/** The lease of a lone worker or a pod with a replicated volume, long enough to outlast an election. */
export function volumeLeaseSeconds(electionTimeoutMs = 0): number {
  const { electionMarginMs, renewalsPerLease } = fencingLimits;
  const neededMs = ((electionTimeoutMs + electionMarginMs) * renewalsPerLease) / (renewalsPerLease - 1);
  return Math.max(fencingLimits.volumeLeaseSeconds, Math.ceil(neededMs / 1000));
}

/** How long the leader must see no renewal before it knows that the pod has stopped. */
export const failoverWaitMs = (leaseSeconds: number): number =>
  Math.ceil(leaseSeconds * 1000 * fencingLimits.clockRatioMax) + fencingLimits.killMarginMs;

export function newFenceLease(pod: Pod, birth: Birth, terms?: LeaseTerms): Lease {
  const { seconds, volumes } = terms ?? { seconds: leaseSecondsOf(pod) ?? 0, volumes: [] };
  const { uid, namespace, name } = pod.metadata;
  const metadata = {
    name: fenceLeaseName(uid),
    namespace: fenceLeaseNamespace,
    annotations: {
      [fencedPodAnnotation]: `${namespace}/${name}`,
      ...(volumes.length > 0 && { [fencedVolumesAnnotation]: volumes.join(',') }),
    },
  };
  const spec = {
    holderIdentity: pod.spec.nodeName ?? '',
    leaseDurationSeconds: seconds,
    renewTime: new Date(birth.nowWallMs).toISOString().replace('Z', '000Z'),
  };
  return newborn({ apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata, spec }, birth);
}

/** Leaves a pod that has not opted in as it is. */
export const markAlwaysFenced = (pod: Pod): Pod => (leaseSecondsOf(pod) === null ? pod : withAlwaysFenced(pod));

export function withAlwaysFenced(pod: Pod): Pod {
  const annotations = { ...pod.metadata.annotations, [alwaysFencedAnnotation]: 'true' };
  return { ...pod, metadata: { ...pod.metadata, annotations } };
}
