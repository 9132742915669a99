// Drains a node like `kubectl drain --ignore-daemonsets --delete-emptydir-data --force`.

import { controllerOf } from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { podsOnNode } from '../../../../cluster/state/query.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { patchNode } from '../setup.ts';

/** kubectl's interval. */
const evictionRetryMs = 5_000;

export const podsToDrain = (cluster: AnyCluster, node: string): Pod[] =>
  podsOnNode(cluster.state(), node).filter((pod) => isActive(pod) && controllerOf(pod)?.kind !== 'DaemonSet');

export async function drain(cluster: AnyCluster, node: string, isOver: () => boolean): Promise<void> {
  await patchNode(cluster, node, { unschedulable: true });
  // A pod that tolerates the cordon may come back. kubectl evicts only the pods that it found at first.
  const found = new Set(podsToDrain(cluster, node).map(({ metadata }) => metadata.uid));
  while (!isOver()) {
    const left = podsToDrain(cluster, node).filter(({ metadata }) => found.has(metadata.uid));
    if (left.length === 0) return;
    await Promise.allSettled(left.map((pod) => evict(cluster, pod)));
    await cluster.sleep(evictionRetryMs);
  }
  // The cordon may have been committed after the fault ended.
  await patchNode(cluster, node, { unschedulable: false });
}

export function evict({ client }: AnyCluster, { metadata: { namespace, name } }: Pod): Promise<unknown> {
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name } };
  return client.request('POST', `/api/v1/namespaces/${namespace}/pods/${name}/eviction`, eviction);
}
