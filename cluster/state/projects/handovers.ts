// Recognises a handover: the planned replacement of a deployed service's last pod, as in an update or a drain. A
// failure, or stopping the service, is not a handover.

import { objectKey } from '../../ids.ts';
import { conditionOf, isReady, isReadyNode } from '../../objects/conditions.ts';
import { isActive, isTerminating } from '../../objects/kinds/pod-state.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { composeServiceOf } from '../../objects/records/projects/project-runs.ts';
import type { KubeObject, Node, Pod } from '../../objects/types.ts';
import { podsMatching } from '../pods-by-label.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';
import { wantsNoPods } from '../../objects/records/projects/servers.ts';
import { serverWorkloadsIn } from './servers.ts';

/** Whether the pod is being stopped on purpose, and its service has no other ready pod until a replacement starts. */
export function isHandingOver(state: State, pod: Pod, isWorker = false): boolean {
  if (!leavesOnPurpose(state, pod)) return false;
  // A worker sees neither Deployments nor the pods of other nodes, so it assumes that this is the service's last pod
  // and that a replacement will follow.
  if (isWorker) return true;
  return wantsPods(state, pod) && !podsOfService(state, pod).some(takesConnections);
}

function leavesOnPurpose(state: State, pod: Pod): boolean {
  if (composeServiceOf(pod) === undefined || controllerOf(pod)?.kind !== 'ReplicaSet') return false;
  if (!isTerminating(pod) || !isReady(pod) || pod.metadata.deletionGracePeriodSeconds === 0) return false;
  const disruption = conditionOf(pod.status?.conditions, 'DisruptionTarget');
  if (disruption?.status === 'True' && disruption.reason !== 'EvictionByEvictionAPI') return false;
  const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
  return node !== null && isReadyNode(node);
}

/** Whether the pod is ending because its deployed service has been stopped or removed. No pod will follow it. */
export const isStoppedWithService = (state: State, pod: Pod): boolean =>
  isTerminating(pod) && composeServiceOf(pod) !== undefined && controllerOf(pod) !== null && !wantsPods(state, pod);

export const takesConnections = (pod: Pod): boolean => isActive(pod) && isReady(pod);

/** The pods of the deployed service that `member` belongs to. `member` may be any of that service's objects. */
export function podsOfService(state: State, member: KubeObject): readonly Pod[] {
  const name = composeServiceOf(member) ?? '';
  const named = podsMatching(state, member.metadata.namespace ?? '', {
    matchLabels: { 'app.kubernetes.io/name': name },
  });
  return named.filter((pod) => composeServiceOf(pod) === name);
}

/** False if the deployed service of `member` has been stopped or removed. */
export const wantsPods = (state: State, member: KubeObject): boolean =>
  serverWorkloadsIn(state, member.metadata.namespace).some(
    (workload) =>
      composeServiceOf(workload) === composeServiceOf(member) &&
      workload.metadata.deletionTimestamp === undefined &&
      !wantsNoPods(workload),
  );
