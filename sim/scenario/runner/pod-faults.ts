// Kills a pod, or crashes its containers.

import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import { choosePods, parsePodTarget, withoutAmount } from '../file/pod-target.ts';
import { retrying } from './manifests/apply.ts';
import type { AnyCluster } from './any-cluster.ts';
import { selectObjects } from './select.ts';

export type PodFault = 'kill' | 'crash';

/** The pods that a target names and that are on a node. */
export function podsNamedBy(cluster: AnyCluster, target: string): Pod[] {
  const query = parsePodTarget(withoutAmount(target));
  if (query === null) return [];
  return (selectObjects<Pod>(cluster.state(), { apiVersion: 'v1', kind: 'Pod', ...query }) ?? []).filter(
    (pod) => isActive(pod) && pod.spec.nodeName !== undefined,
  );
}

/** For a target that matches nothing: the same target in a namespace where it would match, if there is one. */
export function targetElsewhere(cluster: AnyCluster, target: string): string | undefined {
  const query = parsePodTarget(withoutAmount(target));
  if (query === null) return undefined;
  const pods = selectObjects<Pod>(cluster.state(), { apiVersion: 'v1', kind: 'Pod', ...query, namespace: undefined });
  const other = pods?.find(({ metadata }) => metadata.namespace !== query.namespace);
  return other && `pod ${other.metadata.namespace}/${'name' in query ? query.name : query.selector}`;
}

/** The pods of each target. */
export const findPods = (cluster: AnyCluster, targets: readonly string[]): Pod[][] =>
  choosePods(targets, (target) => podsNamedBy(cluster, target), cluster.spec.seed, cluster.nowMs());

export async function injectPodFault(cluster: AnyCluster, fault: PodFault, pod: Pod): Promise<void> {
  const { namespace, name, uid } = pod.metadata;
  cluster.events.emit('podFault', pod, fault);
  if (fault === 'crash') {
    const node = pod.spec.nodeName ?? '';
    for (const container of cluster.hosts.containers(node))
      if (container.pod.uid === uid) cluster.hosts.killContainer(node, container.id);
    return;
  }
  const options = { gracePeriodSeconds: 0, preconditions: { uid } };
  try {
    await retrying(cluster, () =>
      cluster.client.request('DELETE', `/api/v1/namespaces/${namespace}/pods/${name}`, options),
    );
  } catch (error) {
    const wasGone = error instanceof ApiError && (error.code === 404 || error.code === 409);
    if (!wasGone) throw error;
  }
}
