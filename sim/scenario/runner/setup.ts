// Brings a new cluster to the point where faults begin: nodes configured, and applications as ready as they get.

import { tokenKeysKey } from '../../../cluster/api/access/keys.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { formatTimings, timingsConfigMap } from '../../../cluster/state/nodes/timings.ts';
import { readyStatus } from '../../../actors/leader/node/lifecycle.ts';
import { scenarioLimits } from '../limits.ts';
import { countReplicas, isAvailable, listApplications, podsOf } from './applications.ts';
import type { Workload } from './applications.ts';
import { retrying } from './manifests/apply.ts';
import type { AnyCluster } from './any-cluster.ts';
import { autoscalersOf } from './symptoms/requirements.ts';
import { gpuAnnotationsOf, reservedLabels, withWorkers } from '../file/nodes.ts';
import type { ScenarioNode } from '../file/nodes.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import { machinesOf } from './platform.ts';

const pollMs = 250;
/** Longer than controllers take to react to each other. */
const quietMs = 1_000;

/** Returns a function to call once the applications have had their time to start. */
export function beginSetup(cluster: AnyCluster): () => void {
  cluster.kernel?.beginSetup();
  return () => {
    cluster.isSetUp = true;
    cluster.kernel?.endSetup();
  };
}

export async function prepareNodes(cluster: AnyCluster): Promise<void> {
  const { timings } = cluster.spec;
  const nodes = machinesOf({ ...cluster.spec, laterNodes: [] });
  const ready = (): Node[] =>
    list<Node>(cluster.state(), resources.nodes).filter((node) => readyStatus(node) === 'True');
  await waitUntil(cluster, () => cluster.leader() !== undefined && ready().length === nodes.length);
  // A pod that is created before the cluster has its keys gets no token.
  if (cluster.kernel !== undefined) await waitUntil(cluster, () => get(cluster.state(), tokenKeysKey) !== null);
  await configureNodes(cluster, nodes);
  if (timings === undefined) return;
  const data = formatTimings(timings);
  const settings = { apiVersion: 'v1', kind: 'ConfigMap', metadata: timingsConfigMap, data };
  await retrying(cluster, () => cluster.client.apply(settings));
}

/** Sets what a peer can't set on its own Node. */
export async function configureNodes(cluster: AnyCluster, nodes: readonly ScenarioNode[]): Promise<void> {
  for (const { name, taints, unschedulable = false } of nodes) {
    if (taints.length > 0 || unschedulable) await patchNode(cluster, name, { taints, unschedulable });
  }
  for (const node of withWorkers(nodes, cluster.spec.platform === 'kubernetes' ? Infinity : 0)) {
    const metadata = { name: node.name, labels: reservedLabels(node), annotations: gpuAnnotationsOf(node) };
    if (Object.keys({ ...metadata.labels, ...metadata.annotations }).length > 0)
      await retrying(cluster, () => cluster.client.patch({ apiVersion: 'v1', kind: 'Node', metadata }, { metadata }));
  }
}

export async function patchNode(cluster: AnyCluster, name: string, spec: Node['spec']): Promise<void> {
  await retrying(cluster, () =>
    cluster.client.patch({ apiVersion: 'v1', kind: 'Node', metadata: { name } }, { spec }),
  ).catch(nullIfMissing);
}

export async function waitUntil(
  cluster: AnyCluster,
  condition: () => boolean,
  patienceMs = cluster.patience.settleMs,
): Promise<void> {
  const deadlineMs = cluster.nowMs() + patienceMs;
  while (!condition() && cluster.nowMs() < deadlineMs) await cluster.sleep(pollMs);
}

/** Ends the faults with `heal`, and waits until all nodes are back. */
export async function healFaults(cluster: AnyCluster, heal: () => void): Promise<void> {
  heal();
  await waitUntil(cluster, () => cluster.offline.size === 0 && !cluster.hosts.isBusy());
}

export interface SettleOptions {
  /** Whether the cluster is where it should be. By default: every application is fully ready. */
  readonly isDone?: () => boolean;
  /** A time until which something is known to be pending. */
  readonly pendingUntilMs?: () => number;
}

/** Waits until the cluster is done and quiet, or has stopped making progress. */
export async function settle(cluster: AnyCluster, options: SettleOptions = {}): Promise<void> {
  const { isDone = () => allReady(cluster), pendingUntilMs = () => 0 } = options;
  const milestones = new Set<string>();
  let progressMs = cluster.nowMs();
  let pods: readonly Pod[] = [];
  await waitUntil(cluster, () => {
    const known = milestones.size;
    const current = list<Pod>(cluster.state(), resources.pods);
    if (current !== pods) {
      pods = current;
      for (const pod of pods.filter(({ spec }) => spec.restartPolicy === 'Always')) {
        milestones.add(
          `${pod.metadata.uid} ${pod.spec.nodeName} ${pod.status?.phase} ${isReady(pod)} ${isActive(pod)}`,
        );
      }
    }
    if (milestones.size > known) progressMs = cluster.nowMs();
    if (cluster.nowMs() < progressMs + quietMs) return false;
    if (isDone()) return true;
    const idleMs = cluster.nowMs() - Math.max(progressMs, cluster.programs.busyUntilMs(), pendingUntilMs());
    return idleMs > scenarioLimits.stuckAfterMs && idleMs > scenarioLimits.stuckAfterMs + longestDelayMs(cluster, pods);
  });
}

/** Settles, and doesn't give up while a node is down, a pod is within its grace period, or `isBusy`. */
export function awaitOutcome(
  cluster: AnyCluster,
  isDone = (): boolean => allReady(cluster),
  isBusy = (): boolean => false,
): Promise<void> {
  const isStopping = ({ metadata }: Pod): boolean => Date.parse(metadata.deletionTimestamp ?? '') > cluster.loop.now();
  let busyMs = 0;
  const pendingUntilMs = (): number => {
    if (cluster.offline.size > 0 || isBusy() || list<Pod>(cluster.state(), resources.pods).some(isStopping))
      busyMs = cluster.nowMs();
    return busyMs;
  };
  return settle(cluster, { isDone, pendingUntilMs });
}

function allReady(cluster: AnyCluster): boolean {
  return listApplications(cluster.state()).every((workload) => {
    const { desired, ready } = countReplicas(cluster, workload);
    return (
      ready === desired &&
      !awaitsAutoscaler(cluster, workload, desired) &&
      podsOf(cluster.state(), workload).filter(isActive).length === desired &&
      (workload.status?.updatedReplicas ?? desired) === desired
    );
  });
}

/** An autoscaler brings a workload within its bounds when it first looks, unless that has no replicas. */
const awaitsAutoscaler = (cluster: AnyCluster, workload: Workload, desired: number): boolean =>
  desired > 0 &&
  autoscalersOf(cluster, workload).some(({ spec }) => desired < (spec.minReplicas ?? 1) || desired > spec.maxReplicas);

/** How long probes and `minReadySeconds` can hold things up without any visible change. */
export function longestDelayMs(cluster: AnyCluster, pods: readonly Pod[]): number {
  const probeSeconds = pods
    .filter((pod) => !isAvailable(cluster, pod))
    .flatMap(({ spec }) => [...(spec.initContainers ?? []), ...spec.containers])
    .flatMap(({ startupProbe, readinessProbe }) => [startupProbe ?? {}, readinessProbe ?? {}])
    .map(
      ({ initialDelaySeconds = 0, periodSeconds = 0, successThreshold = 1 }) =>
        initialDelaySeconds + periodSeconds * successThreshold,
    );
  const readySeconds = listApplications(cluster.state()).map(({ spec }) => spec.minReadySeconds ?? 0);
  return [...probeSeconds, ...readySeconds].reduce((a, b) => Math.max(a, b), 0) * 1000;
}
