// What pods and Nodes say about how to treat an outage.

import { conditionOf, disrupted, nodeLostCondition } from '../../conditions.ts';
import { at } from '../../fields.ts';
import { controllerOf } from '../../objects.ts';
import type { Node, Pod, PodSpec, PodTemplateSpec } from '../../types.ts';
import { isAhead, parseTime } from '../../values/time.ts';
import { shoalKey } from '../../keys.ts';

/** On a Node, from its peer's clean stop until it is Ready again. The value is `stopped` or `starting`. */
export const restartAnnotation = 'shoal.dev/restarting';

export const isRestarting = (node: Node): boolean => node.metadata.annotations?.[restartAnnotation] !== undefined;

/** On a Node: until when it is down on purpose, in RFC 3339. The problems that this causes are not notified. */
export const maintenanceAnnotation = shoalKey('maintenance-until');
/** A time that is further ahead counts for nothing, so that a mistake can't silence a node for good. */
export const maintenanceMsMax = 30 * 60_000;

export function isInMaintenance({ metadata }: Node, nowWallMs: number): boolean {
  const untilMs = parseTime(metadata.annotations?.[maintenanceAnnotation]) ?? 0;
  return untilMs > nowWallMs && !isAhead(untilMs - maintenanceMsMax, nowWallMs);
}

export const isOutageKey = (key: string | undefined): boolean =>
  key === 'node.kubernetes.io/not-ready' || key === 'node.kubernetes.io/unreachable';

/** On a replica of an unreachable node, while its ReplicaSet starts another pod in its place. */
export const replacedCondition = 'shoal.dev/Replaced';

export const isReplaced = ({ status }: Pod): boolean =>
  conditionOf(status?.conditions, replacedCondition)?.status === 'True';

export const evictedForTaint = (pod: Pod, nowWallMs: number): Pod =>
  disrupted(pod, 'DeletionByTaintManager', 'Taint manager: deleting due to NoExecute taint', nowWallMs);

/**
 * Whether the pod was ready when its node failed. The leader sets `NodeNotReady` only on ready pods, and doesn't remove
 * their objects while the node is unreachable.
 */
export const wasLostWhileReady = ({ status }: Pod): boolean =>
  conditionOf(status?.conditions, 'Ready')?.reason === 'NodeNotReady';

/** Of a pod that wasn't ready when its node failed, this is known only if it belongs to a global service. */
export const isOnLostNode = (pod: Pod): boolean =>
  wasLostWhileReady(pod) || conditionOf(pod.status?.conditions, nodeLostCondition) !== null;

/** Whether a controller would start an equivalent pod elsewhere, with nothing lost but scratch space. */
export function isReplaceable(pod: Pod): boolean {
  const kind = controllerOf(pod)?.kind;
  return (kind === 'ReplicaSet' || kind === 'ReplicationController') && !hasData(pod.spec);
}

function hasData(spec: PodSpec): boolean {
  const isWritten = (name: string): boolean =>
    [...(spec.initContainers ?? []), ...spec.containers].some(({ volumeMounts = [] }) =>
      volumeMounts.some((mount) => mount.name === name && mount.readOnly !== true),
    );
  return (spec.volumes ?? []).some(
    (volume) =>
      volume.persistentVolumeClaim !== undefined ||
      ((volume.hostPath !== undefined || isWritableShare(volume)) && isWritten(volume.name)),
  );
}

/** The old pod of a node that is merely cut off would go on writing to it beside its replacement. */
const isWritableShare = (volume: object): boolean =>
  at(volume, 'nfs') !== undefined && at(volume, 'nfs.readOnly') !== true;

/** Shortens the tolerations that admission appended to the template's own, if the pod is replaceable. */
export function withFastFailover(pod: Pod, template: PodTemplateSpec, tolerationSeconds: number): Pod {
  if (!isReplaceable(pod)) return pod;
  const explicit = template.spec.tolerations?.length ?? 0;
  const tolerations = (pod.spec.tolerations ?? []).map((toleration, position) =>
    position >= explicit && isOutageKey(toleration.key) ? { ...toleration, tolerationSeconds } : toleration,
  );
  return { ...pod, spec: { ...pod.spec, tolerations } };
}
