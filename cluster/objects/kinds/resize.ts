// What a pod holds on its node during an in-place resize, when its spec and its status differ.

import { conditionOf } from '../conditions.ts';
import { quantityMilli } from '../quantity.ts';
import type { Container, ContainerStatus, Pod, PodSpec, ResourceRequirements } from '../types.ts';

export const resizableResources = ['cpu', 'memory'] as const;

/** A resize raises the generation, so most pods need no closer look. */
export const mayBeResized = ({ metadata }: Partial<Pod>): boolean => (metadata?.generation ?? 1) > 1;

/** Each request is the largest of the desired, the allocated and the actual. A refused resize doesn't count. */
export function heldSpec(pod: Pick<Pod, 'spec'> & Partial<Pod>): PodSpec {
  if (!mayBeResized(pod)) return pod.spec;
  const pending = conditionOf(pod.status?.conditions, 'PodResizePending');
  const refused = pending?.reason === 'Infeasible' && pending.observedGeneration === pod.metadata?.generation;
  return withResources(pod.spec, ({ name, resources }) => {
    const status = containerStatusOf(pod, name);
    if (status?.resources === undefined) return resources;
    const lists = [refused ? {} : resources?.requests, status.allocatedResources, status.resources.requests];
    const largest = resizableResources.map((resource) => [
      resource,
      lists.map((list) => String(list?.[resource] ?? 0)).reduce(larger),
    ]);
    return { ...resources, requests: { ...resources?.requests, ...Object.fromEntries(largest) } };
  });
}

const larger = (a: string, b: string): string => ((quantityMilli(b) ?? 0) > (quantityMilli(a) ?? 0) ? b : a);

export const containerStatusOf = ({ status }: Partial<Pod>, name: string): ContainerStatus | undefined =>
  [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])].find((each) => each.name === name);

/** The spec with other resources for its containers and init containers. */
export function withResources(spec: PodSpec, of: (container: Container) => ResourceRequirements | undefined): PodSpec {
  const replace = (container: Container): Container => ({ ...container, resources: of(container) ?? {} });
  const { containers, initContainers } = spec;
  return {
    ...spec,
    containers: containers.map(replace),
    ...(initContainers && { initContainers: initContainers.map(replace) }),
  };
}
