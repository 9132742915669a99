// Why a pod or a workload is not healthy, in one line from its own status.

import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { conditionOf, hidesNodeLoss } from '../../../../cluster/objects/conditions.ts';
import { listAt } from '../../../../cluster/objects/fields.ts';
import { fencedReason } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { failingCheckOf } from '../../../../cluster/objects/records/projects/health-restarts.ts';
import { isFailingItsCheck } from '../../../../cluster/state/applications/health-restarts.ts';
import type { Condition, ContainerStatus, KubeObject, Pod } from '../../../../cluster/objects/types.ts';

/** Why the pod is not ready. Empty if the status gives no cause. */
export function podCause(pod: Pod): string {
  if (hidesNodeLoss(pod)) return 'Node is not ready';
  const { status } = pod;
  const failed = (type: string): string => {
    const condition = conditionOf(status?.conditions, type);
    return condition?.status === 'False' ? condition.message || (condition.reason ?? '') : '';
  };
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const check = isFailingItsCheck(pod)
    ? `container ${pod.spec.containers[0]?.name} ${failingCheckOf(pod)?.message}`
    : '';
  const cause =
    status?.message ||
    failed('PodScheduled') ||
    check ||
    containers.map(containerCause).find(Boolean) ||
    failed('Ready');
  return shortCause(cause);
}

/** Leaves out the middle of a long cause, because a chain of errors has its subject first and its reason last. */
export function shortCause(cause: string): string {
  if (cause.length <= dashboardLimits.causeCharsMax) return cause;
  const gap = ' … ';
  const partChars = Math.floor((dashboardLimits.causeCharsMax - gap.length) / 2);
  const start = cause.slice(0, partChars).replace(/\s+\S*$/, '');
  const end = cause.slice(-partChars).replace(/^\S*\s+/, '');
  return `${start}${gap}${end}`.toWellFormed();
}

function containerCause({ name = '', state, lastState, ready }: ContainerStatus): string {
  const { waiting } = state ?? {};
  const ended = state?.terminated ?? (waiting?.reason === 'CrashLoopBackOff' ? lastState?.terminated : undefined);
  if (ended?.reason === fencedReason) return `container ${name} was fenced: ${ended.message ?? 'its lease expired'}`;
  if (ended !== undefined && ((ended.exitCode ?? 0) !== 0 || waiting !== undefined)) {
    const how = ended.reason === 'OOMKilled' ? 'ran out of memory' : `exited with code ${ended.exitCode ?? 0}`;
    return `container ${name} ${how}${ended.message ? `: ${ended.message}` : ''}`;
  }
  if (waiting?.message) return `${waiting.reason ?? 'Waiting'}: ${waiting.message}`;
  return state?.running !== undefined && !ready ? `container ${name} is running, but is not ready` : '';
}

const conditionsOf = (workload: KubeObject): readonly Condition[] =>
  (listAt(workload, 'status.conditions') as readonly Condition[]).filter(({ status }) => status === 'True');

/** Why the workload can't create pods, or why a Job has failed. */
export function workloadCause(workload: KubeObject): string {
  const failure = conditionsOf(workload).find(({ type }) => type === 'ReplicaFailure' || type === 'Failed');
  return shortCause(failure?.message ?? '');
}

export function jobOutcome(job: KubeObject): 'Completed' | 'Failed' | null {
  const types = conditionsOf(job).map(({ type }) => type);
  if (types.includes('Complete')) return 'Completed';
  return types.includes('Failed') ? 'Failed' : null;
}
