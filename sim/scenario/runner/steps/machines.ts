// Adds machines to a running cluster, and removes them, by the peers' own joining and leaving.

import { objectKey } from '../../../../cluster/ids.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { get, podsOnNode } from '../../../../cluster/state/query.ts';
import { ApiError, nullIfMissing } from '../../../../sdk/client.ts';
import type { ScenarioNode } from '../../file/nodes.ts';
import { retrying } from '../manifests/apply.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { podsToDrain } from '../faults/drain.ts';
import { createInjector } from '../faults/inject.ts';
import { configureNodes } from '../setup.ts';

/** Resolves once `reason` gives null. */
type WaitWhile = (reason: () => string | null) => Promise<unknown>;

const nodeNamed = (cluster: AnyCluster, name: string): Node | null =>
  get(cluster.state(), objectKey(resources.nodes, '', name));

/** Those within their grace period. A node that isn't ready would never report their end. */
function podsStopping(cluster: AnyCluster, name: string): Pod[] {
  const node = nodeNamed(cluster, name);
  if (node === null || !isReadyNode(node)) return [];
  return podsOnNode(cluster.state(), name).filter(
    (pod) => pod.metadata.deletionTimestamp !== undefined && !isEnded(pod),
  );
}

export async function addNodes(
  cluster: AnyCluster,
  nodes: readonly ScenarioNode[],
  waitWhile: WaitWhile,
): Promise<null> {
  cluster.events.emit('reachability');
  for (const node of nodes) {
    cluster.nodes.set(node.name, node);
    cluster.hosts.add(node.name);
  }
  for (const node of nodes) {
    await waitWhile(() => (nodeNamed(cluster, node.name) === null ? `${node.name} has not joined` : null));
    await configureNodes(cluster, [node]);
    cluster.untainted.delete(node.name);
  }
  for (const { name } of nodes) {
    await waitWhile(() => {
      const node = nodeNamed(cluster, name);
      return node !== null && isReadyNode(node) ? null : `${name} is not ready`;
    });
  }
  return null;
}

/** One after the other, each is drained, leaves and is switched off. Resolves to why that failed, or to null. */
export async function removeNodes(
  cluster: AnyCluster,
  names: readonly string[],
  waitWhile: WaitWhile,
): Promise<string | null> {
  if (names.length === 0) return 'the cluster had no such node';
  for (const name of names) {
    cluster.events.emit('removal', name);
    createInjector(cluster)('drain', [name]);
    await waitWhile(() => {
      const [pod] = [...podsToDrain(cluster, name), ...podsStopping(cluster, name)];
      if (pod !== undefined) return `${pod.metadata.name} is still on ${name}`;
      const node = nodeNamed(cluster, name);
      return node === null || node.spec?.unschedulable ? null : `${name} is not cordoned`;
    });
    cluster.hosts.expectLeave(name);
    try {
      await retrying(cluster, () =>
        cluster.client.request('POST', '/shoal/v1/leave', { name, abandonLocalData: true }),
      ).catch(nullIfMissing);
    } catch (error) {
      if (error instanceof ApiError) return error.message;
      throw error;
    }
    await waitWhile(() => (nodeNamed(cluster, name) === null ? null : `${name} has not left`));
    cluster.nodes.delete(name);
    cluster.hosts.remove(name);
  }
  return null;
}
