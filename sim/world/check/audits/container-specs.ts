// What the kubelet asks of the runtime for a pod: images, resources, security and resizes (docs/guides/pods.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Container, Node, Pod } from '../../../../cluster/objects/types.ts';
import type { ContainerResources, ContainerSpec } from '../../../../cluster/ports.ts';
import { isActive, isOver } from '../facts/phases.ts';
import { firstFinding, mismatch } from './audit.ts';
import type { Audit, AuditContext, SimNode } from './audit.ts';
import { allContainers, bytesOf, conditionOf, milliOf, nameOf, podOf, requestOf, sum } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'containers-as-told';

/** Pods above this priority are critical to their node, and get the OOM score of a Guaranteed pod. */
const criticalPriority = 2_000_000_000;

export function auditContainerSpecs({ report, nodes }: AuditContext): Audit {
  return {
    runtimeCall(node, call) {
      const view = node.view();
      if (call.call === 'update-container') {
        const wrong = wrongUpdate(node, call.id, call.resources);
        if (wrong !== null) report('resizes-as-told', wrong);
      }
      if (call.call === 'pull' && view !== null && isNeverPulled(view, call.image))
        report(oracle, `${node.name} pulled ${call.image}, although its pull policy is Never`);
      if (call.call === 'create-container') {
        const pod = podOf(view, call.container.pod);
        const container = pod && allContainers(pod).find(({ name }) => name === call.container.name);
        const wrong = pod && container && wrongSpec(node, pod, container, call.container);
        if (wrong) report(oracle, `on ${node.name}, ${wrong}`);
      }
    },
    unsettled(view) {
      const present = nodes().filter(({ lost }) => !lost);
      return firstFinding('resizes-as-told', present, (node) => {
        const pods = view.list<Pod>(resources.pods).filter((pod) => pod.spec.nodeName === node.name && !isOver(pod));
        const findings = pods.filter(isActive).map((pod) => unfinishedResize(view, node, pod, pods));
        return findings.find((wrong) => wrong !== null) ?? null;
      });
    },
  };
}

/** A resize must not lower a container's memory limit below what it uses, because the kernel would kill it. */
function wrongUpdate(node: SimNode, id: string, { memoryLimitBytes: limit }: ContainerResources): string | null {
  const used = node.host.usageOf(id)?.memoryBytes ?? 0;
  const before = node.host.inspect().containers.find((each) => each.id === id)?.resources?.memoryLimitBytes;
  // A limit of 0 means none.
  const isLowered = limit > 0 && limit < (before || Infinity);
  if (!isLowered || limit >= used) return null;
  return `${node.name} lowered the memory limit of ${id} to ${limit} bytes, below the ${used} that it uses`;
}

/** Whether the image is in use, and only by containers whose pull policy is Never. */
function isNeverPulled(view: View, image: string): boolean {
  const containers = view.list<Pod>(resources.pods).flatMap(allContainers);
  const users = containers.filter((each) => each.image === image);
  return users.length > 0 && users.every(({ imagePullPolicy }) => imagePullPolicy === 'Never');
}

export const resourcesOf = ({ resources: own }: Container): ContainerResources => ({
  cpuRequestMilli: milliOf(own?.requests?.['cpu']),
  cpuLimitMilli: milliOf(own?.limits?.['cpu']),
  memoryLimitBytes: bytesOf(own?.limits?.['memory']),
});

/** Says where the spec that the runtime got differs from the pod's. Each pair is what it got, and what it should have. */
function wrongSpec(node: SimNode, pod: Pod, container: Container, spec: ContainerSpec): string | null {
  const { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes, security = {}, oomScoreAdj = 0 } = spec;
  const own = container.securityContext ?? {};
  const shared = pod.spec.securityContext ?? {};
  return mismatch(`container ${container.name} of ${nameOf(pod)}`, {
    // A resize may be waiting for room.
    'the resources': container.resizePolicy
      ? [null, null]
      : [{ cpuRequestMilli, cpuLimitMilli, memoryLimitBytes }, resourcesOf(container)],
    'the OOM score': [oomScoreAdj, expectedOomScore(pod, oomScoreAdj)],
    'the user': [security.user, own.runAsUser ?? shared.runAsUser],
    'the groups': [security.groups?.includes(shared.fsGroup ?? -1) === true, shared.fsGroup !== undefined],
    'a read-only root': [security.readOnlyRoot === true, own.readOnlyRootFilesystem === true],
    privileges: [
      [security.privileged === true, security.noNewPrivileges === true],
      [own.privileged === true, own.allowPrivilegeEscalation === false],
    ],
    'dropped capabilities': [
      (own.capabilities?.drop ?? []).every((name) => security.capabilities?.drop.includes(name)),
      true,
    ],
    "the host's processes": [spec.hostPID === true, pod.spec.hostPID === true],
    ...downwardVariables(node, pod, container, spec),
  });
}

/** Kubernetes fixes the score of Guaranteed and BestEffort pods. That of a Burstable one need only be in its range. */
function expectedOomScore(pod: Pod, given: number): number {
  const qos = (pod.spec.priority ?? 0) > criticalPriority ? 'Guaranteed' : pod.status?.qosClass;
  if (qos === 'Guaranteed') return -997;
  if (qos === 'BestEffort') return 1_000;
  return Math.max(3, Math.min(999, given));
}

/** The given and the expected value of each variable from the downward API that this audit can predict. */
function downwardVariables(node: SimNode, pod: Pod, container: Container, spec: ContainerSpec) {
  const fields: Readonly<Record<string, string | undefined>> = {
    'metadata.name': nameOf(pod),
    'metadata.namespace': pod.metadata.namespace,
    'metadata.uid': pod.metadata.uid,
    'spec.nodeName': node.name,
    'status.podIP': node.host.inspect().sandboxes.find(({ id, running }) => id === spec.sandbox && running)?.ip,
  };
  const limit = container.resources?.limits?.['memory'];
  const pairs = (container.env ?? []).flatMap(({ name, valueFrom }) => {
    const { fieldRef, resourceFieldRef: resource } = valueFrom ?? {};
    const wanted =
      resource?.resource === 'limits.memory' && limit !== undefined
        ? String(Math.ceil(bytesOf(limit) / bytesOf(resource.divisor)))
        : fields[fieldRef?.fieldPath ?? ''];
    const given = spec.env.find((each) => each.name === name)?.value;
    return wanted === undefined ? [] : [[name, [given, wanted]] as const];
  });
  return Object.fromEntries(pairs);
}

/** A resize must be applied, or the pod's condition must give a reason that is true. `neighbours` include the pod. */
function unfinishedResize(view: View, node: SimNode, pod: Pod, neighbours: readonly Pod[]): string | null {
  if (!pod.spec.containers.some(({ resizePolicy }) => resizePolicy !== undefined)) return null;
  const capacity = milliOf(view.get<Node>(resources.nodes, '', node.name)?.status?.allocatable?.['memory']);
  if (sum(neighbours.map(allocatedMemory)) > capacity) return `${node.name} has allocated more memory than it has`;
  const taken = sum(neighbours.filter((each) => each !== pod).map(allocatedMemory));
  const pending = pendingReason(requestOf(pod, 'memory'), taken, capacity);
  const wrong = mismatch(nameOf(pod), {
    PodResizePending: [conditionOf(pod, 'PodResizePending')?.reason, pending],
    observedGeneration: [pod.status?.observedGeneration, pod.metadata.generation],
  });
  if (wrong !== null || pending !== null) return wrong;
  return unappliedResize(node, pod);
}

/** The memory that the node has granted to the pod. While a resize is pending, that is not what the pod requests. */
function allocatedMemory(pod: Pod): number {
  if (conditionOf(pod, 'PodResizePending') === undefined) return requestOf(pod, 'memory');
  const statuses = pod.status?.containerStatuses ?? [];
  return sum(statuses.map(({ allocatedResources }) => milliOf(allocatedResources?.['memory'])));
}

/** Why a request for memory can't be granted beside what other pods have taken, or null if it can. */
function pendingReason(asked: number, taken: number, capacity: number): 'Infeasible' | 'Deferred' | null {
  if (asked > capacity) return 'Infeasible';
  return asked + taken > capacity ? 'Deferred' : null;
}

/** Says where a resize that has room hasn't reached the running containers or the pod's status. */
function unappliedResize(node: SimNode, pod: Pod): string | null {
  const own = node.host.inspect().containers.filter((each) => each.pod.uid === pod.metadata.uid);
  for (const container of pod.spec.containers) {
    const running = own.find(({ name, state }) => name === container.name && state === 'running');
    const usedBytes = node.host.usageOf(running?.id ?? '')?.memoryBytes ?? 0;
    // A limit below what the container uses is retried for ever.
    if (resourcesOf(container).memoryLimitBytes < usedBytes) return null;
    const { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes } = running?.resources ?? {};
    const unapplied = mismatch(`container ${container.name} of ${nameOf(pod)}`, {
      'the resources': [{ cpuRequestMilli, cpuLimitMilli, memoryLimitBytes }, resourcesOf(container)],
      'the allocation': [reportedMemory(pod, container), milliOf(container.resources?.requests?.['memory'])],
    });
    if (unapplied !== null) return unapplied;
  }
  return mismatch(nameOf(pod), { PodResizeInProgress: [conditionOf(pod, 'PodResizeInProgress')?.status, null] });
}

/** The memory that the pod's status shows as allocated to the container. */
function reportedMemory(pod: Pod, container: Container): number {
  const status = pod.status?.containerStatuses?.find(({ name }) => name === container.name);
  return milliOf(status?.allocatedResources?.['memory']);
}
