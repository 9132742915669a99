// Says why a container of a compose service has ended. A container is named after its service.

import { objectKey } from '../../../../cluster/ids.ts';
import { conditionOf, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { numberAt } from '../../../../cluster/objects/fields.ts';
import { isActive, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { memoryBytes } from '../../../../cluster/objects/quantity.ts';
import { fencedReason } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { isReplaced } from '../../../../cluster/objects/records/applications/outages.ts';
import { lastRestartOrderOf } from '../../../../cluster/objects/records/projects/health-restarts.ts';
import type { ServiceEnd } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { Container, Node, Pod } from '../../../../cluster/objects/types.ts';
import { mebibytes } from '../../../../cluster/objects/values/amounts.ts';
import { dependents, get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { overflowOf } from '../../../../cluster/state/volumes/enforced-sizes.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import { wantsNoPods } from '../../../../cluster/objects/records/projects/servers.ts';

/** The last time that the container ended by itself, or at its node's hand. */
export function exitOf(pod: Pod, container: Container): ServiceEnd | null {
  const { state, lastState } = pod.status?.containerStatuses?.find(({ name }) => name === container.name) ?? {},
    end = state?.terminated ?? lastState?.terminated;
  if (!end?.finishedAt || isTerminating(pod)) return null;
  const limit = memoryBytes(container.resources?.limits ?? {});
  const because = (cause: string): ServiceEnd => ({ service: container.name, at: end.finishedAt ?? '', cause }),
    outOfMemory = `out of memory (${limit === 0 ? `no limit, on node ${pod.spec.nodeName}` : `limit ${mebibytes(limit)}`})`;
  if (end.reason === fencedReason) return because(`fenced: ${end.message ?? 'its lease expired'}`);
  if (end.reason === 'OOMKilled') return because(outOfMemory);
  if (pod.status?.reason === 'Evicted') return because(`evicted from node ${pod.spec.nodeName}`);
  const order = lastRestartOrderOf(pod);
  if (order !== null && order.containerID === end.containerID) return because('failed its health check');
  // On a busy host, the engine may miss the kernel's notice.
  const isSuspect = end.exitCode === 137 && end.reason === 'Error' && limit > 0;
  return because(`exit code ${end.exitCode}${isSuspect ? `, perhaps ${outOfMemory}` : ''}`);
}

/** Why this change takes a running pod away. Null if it doesn't. */
export function removalCause(state: State, { type, object, previous }: Change): string | null {
  const pod = object as Pod,
    before = (previous ?? object) as Pod;
  const serves = (each: Pod): boolean => !isTerminating(each) && !isReplaced(each);
  if (before.status?.phase !== 'Running' || !serves(before) || (type !== 'DELETED' && serves(pod))) return null;

  const { nodeName = '' } = pod.spec,
    node = get<Node>(state, objectKey(resources.nodes, '', nodeName)),
    disruption = conditionOf(pod.status?.conditions, 'DisruptionTarget');
  if (node === null || !isReadyNode(node) || disruption?.reason === 'FencedFailover')
    return `node ${nodeName} was lost`;
  if (disruption?.status === 'True') return `moved off node ${nodeName}`;
  const overflow = overflowOf(state, pod.metadata.namespace ?? '', pod);
  if (overflow !== null) return overflow;

  const { namespace = '' } = pod.metadata,
    owner = controllerOf(pod);
  if (owner?.kind === 'DaemonSet') {
    const daemonSet = get(state, objectKey(workloads.daemonSets, namespace, owner.name));
    if (daemonSet === null || wantsNoPods(daemonSet)) return 'stopped';
    const isUpdating =
      daemonSet.metadata.generation !== numberAt(daemonSet, 'status.observedGeneration') ||
      numberAt(daemonSet, 'status.updatedNumberScheduled') !== numberAt(daemonSet, 'status.desiredNumberScheduled');
    return isUpdating ? 'a deployment' : 'its pod was deleted';
  }
  const set = owner && get(state, objectKey(resources.replicaSets, namespace, owner.name));
  const deployment = set && get(state, objectKey(resources.deployments, namespace, controllerOf(set)?.name ?? ''));
  if (set === null || !numberAt(deployment, 'spec.replicas')) return 'stopped';
  const left = dependents(state, set.metadata.uid).filter((each) => isActive(each.object as Pod));
  return left.length >= (numberAt(set, 'spec.replicas') ?? 0) ? 'a deployment' : 'its pod was deleted';
}
