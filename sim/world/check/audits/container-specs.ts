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

export function auditContainerSpecs({ report, nodes }: AuditContext): Audit {
  return {
    runtimeCall(node, call) {
      const view = node.view();
      if (call.call === 'update-container') {
        const { memoryLimitBytes: limit } = call.resources,
          used = node.host.usageOf(call.id)?.memoryBytes ?? 0;
        const before = node.host.inspect().containers.find(({ id }) => id === call.id)?.resources?.memoryLimitBytes;
        if (limit > 0 && limit < used && limit < (before || Infinity)) {
          report(
            'resizes-as-told',
            `${node.name} lowered the memory limit of ${call.id} to ${limit} bytes, below the ${used} that it uses`,
          );
        }
      }
      if (call.call === 'pull' && view !== null) {
        const users = view
          .list<Pod>(resources.pods)
          .flatMap(allContainers)
          .filter(({ image }) => image === call.image);
        const isForbidden = users.length > 0 && users.every(({ imagePullPolicy }) => imagePullPolicy === 'Never');
        if (isForbidden) report(oracle, `${node.name} pulled ${call.image}, although its pull policy is Never`);
      }
      if (call.call !== 'create-container') return;
      const pod = podOf(view, call.container.pod),
        container = pod && allContainers(pod).find(({ name }) => name === call.container.name);
      const wrong = pod && container && wrongSpec(node, pod, container, call.container);
      if (wrong) report(oracle, `on ${node.name}, ${wrong}`);
    },
    unsettled: (view) =>
      firstFinding(
        'resizes-as-told',
        nodes().filter(({ lost }) => !lost),
        (node) => {
          const pods = view.list<Pod>(resources.pods).filter((pod) => pod.spec.nodeName === node.name && !isOver(pod));
          return (
            pods
              .filter(isActive)
              .map((pod) => unfinishedResize(view, node, pod, pods))
              .find((wrong) => wrong !== null) ?? null
          );
        },
      ),
  };
}

export const resourcesOf = ({ resources: own }: Container): ContainerResources => ({
  cpuRequestMilli: milliOf(own?.requests?.['cpu']),
  cpuLimitMilli: milliOf(own?.limits?.['cpu']),
  memoryLimitBytes: bytesOf(own?.limits?.['memory']),
});

function wrongSpec(node: SimNode, pod: Pod, container: Container, spec: ContainerSpec): string | null {
  const { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes, security = {}, oomScoreAdj = 0 } = spec;
  const own = container.securityContext ?? {},
    shared = pod.spec.securityContext ?? {};
  const qos = (pod.spec.priority ?? 0) > 2_000_000_000 ? 'Guaranteed' : pod.status?.qosClass;
  const fields: Readonly<Record<string, string | undefined>> = {
    'metadata.name': nameOf(pod),
    'metadata.namespace': pod.metadata.namespace,
    'metadata.uid': pod.metadata.uid,
    'spec.nodeName': node.name,
    'status.podIP': node.host.inspect().sandboxes.find(({ id, running }) => id === spec.sandbox && running)?.ip,
  };
  const downward = (container.env ?? []).flatMap(({ name, valueFrom }) => {
    const { fieldRef, resourceFieldRef: resource } = valueFrom ?? {},
      limit = container.resources?.limits?.['memory'];
    const wanted =
      resource?.resource === 'limits.memory' && limit !== undefined
        ? String(Math.ceil(bytesOf(limit) / bytesOf(resource.divisor)))
        : fields[fieldRef?.fieldPath ?? ''];
    return wanted === undefined ? [] : [[name, [spec.env.find((each) => each.name === name)?.value, wanted]] as const];
  });
  return mismatch(`container ${container.name} of ${nameOf(pod)}`, {
    // A resize may be waiting for room.
    'the resources': container.resizePolicy
      ? [null, null]
      : [{ cpuRequestMilli, cpuLimitMilli, memoryLimitBytes }, resourcesOf(container)],
    'the OOM score': [
      oomScoreAdj,
      qos === 'Guaranteed' ? -997 : qos === 'BestEffort' ? 1_000 : Math.max(3, Math.min(999, oomScoreAdj)),
    ],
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
    ...Object.fromEntries(downward),
  });
}

/** A resize is applied, or its condition gives a reason that is true. */
function unfinishedResize(view: View, node: SimNode, pod: Pod, neighbours: readonly Pod[]): string | null {
  if (!pod.spec.containers.some(({ resizePolicy }) => resizePolicy !== undefined)) return null;
  const capacity = milliOf(view.get<Node>(resources.nodes, '', node.name)?.status?.allocatable?.['memory']);
  const allocated = (each: Pod): number =>
    conditionOf(each, 'PodResizePending') === undefined
      ? requestOf(each, 'memory')
      : sum(
          (each.status?.containerStatuses ?? []).map(({ allocatedResources }) =>
            milliOf(allocatedResources?.['memory']),
          ),
        );
  if (sum(neighbours.map(allocated)) > capacity) return `${node.name} has allocated more memory than it has`;
  const asked = requestOf(pod, 'memory'),
    used = sum(neighbours.filter((each) => each !== pod).map(allocated));
  const pending = asked > capacity ? 'Infeasible' : asked + used > capacity ? 'Deferred' : null;
  const wrong = mismatch(nameOf(pod), {
    PodResizePending: [conditionOf(pod, 'PodResizePending')?.reason, pending],
    observedGeneration: [pod.status?.observedGeneration, pod.metadata.generation],
  });
  if (wrong !== null || pending !== null) return wrong;
  for (const container of pod.spec.containers) {
    const running = node.host
      .inspect()
      .containers.find(
        (each) => each.pod.uid === pod.metadata.uid && each.name === container.name && each.state === 'running',
      );
    // A limit below what the container uses is retried for ever.
    if (resourcesOf(container).memoryLimitBytes < (node.host.usageOf(running?.id ?? '')?.memoryBytes ?? 0)) return null;
    const { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes } = running?.resources ?? {};
    const unapplied = mismatch(`container ${container.name} of ${nameOf(pod)}`, {
      'the resources': [{ cpuRequestMilli, cpuLimitMilli, memoryLimitBytes }, resourcesOf(container)],
      'the allocation': [
        milliOf(
          pod.status?.containerStatuses?.find(({ name }) => name === container.name)?.allocatedResources?.['memory'],
        ),
        milliOf(container.resources?.requests?.['memory']),
      ],
    });
    if (unapplied !== null) return unapplied;
  }
  return mismatch(nameOf(pod), { PodResizeInProgress: [conditionOf(pod, 'PodResizeInProgress')?.status, null] });
}
