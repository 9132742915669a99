// The requests and limits of a pod as a whole (`spec.resources`).

import type { Loose } from '../values/json.ts';
import type { Container, PodSpec, ResourceList } from '../types.ts';

export const hasPodResources = ({ resources }: Loose<PodSpec>): boolean =>
  Object.keys({ ...resources?.requests, ...resources?.limits }).length > 0;

/** A container without a limit of its own has the pod's. */
export function withPodLimits<C extends Container>(container: C, { resources: pod }: PodSpec): C {
  if (pod?.limits === undefined) return container;
  const own: ResourceList = Object.fromEntries(
    Object.entries(container.resources?.limits ?? {}).filter(([, amount]) => amount !== '0'),
  );
  return { ...container, resources: { ...container.resources, limits: { ...pod.limits, ...own } } };
}
