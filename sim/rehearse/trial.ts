// One trial: restores the snapshot, injects one permanent failure, and watches until nothing more happens.

import { controllerOf, resources } from '../../cluster/objects/objects.ts';
import { isActive } from '../../cluster/objects/pod-state.ts';
import { get, list, podsOnNode } from '../../cluster/state/query.ts';
import { timingsOf } from '../../cluster/state/timings.ts';
import { nullIfMissing } from '../../sdk/client.ts';
import { applicationId, countReplicas, isAvailable, listApplications, podsOf } from '../runner/applications.ts';
import type { Cluster } from '../runner/cluster.ts';
import { podsToDrain } from '../runner/drain.ts';
import { createInjector } from '../runner/inject.ts';
import { startMeasuring } from '../runner/measure.ts';
import { toSeconds } from '../runner/result.ts';
import { settle } from '../runner/setup.ts';
import { zoneOf, zonesOf } from '../scenario/nodes.ts';
import { diagnose } from './diagnosis.ts';
import type { Failure, Trial } from './report.ts';
import { withRestored } from './restore.ts';
import type { Snapshot } from './snapshot.ts';
import { failoverWaitMs, fenceLeaseKey, leaseSecondsOf } from '../../cluster/objects/fencing.ts';
import type { Pod } from '../../cluster/objects/types.ts';

export function failuresOf(snapshot: Snapshot, pairs: boolean): Failure[] {
  const nodes = snapshot.nodes.filter(({ name }) => !snapshot.down.includes(name));
  const names = nodes.map(({ name }) => name);
  const zones = zonesOf(nodes).map((zone): Failure => ({
    kind: 'zone', title: `zone ${zone} fails`,
    nodes: nodes.filter((node) => zoneOf(node) === zone).map(({ name }) => name),
  }));
  return [
    ...names.map((name): Failure => ({ kind: 'node', title: `${name} fails`, nodes: [name] })),
    // Nothing survives the loss of the only zone.
    ...zones.filter((zone) => zone.nodes.length < nodes.length),
    ...names.map((name): Failure => ({ kind: 'drain', title: `${name} is drained`, nodes: [name] })),
    ...(pairs ? names : []).flatMap((a, i) =>
      names.slice(i + 1).map((b): Failure => ({ kind: 'pair', title: `${a} and ${b} fail`, nodes: [a, b] }))),
  ];
}

export function runTrial(snapshot: Snapshot, failure: Failure): Promise<Trial> {
  return withRestored(snapshot, async (cluster) => {
    if (failure.kind !== 'drain') await disownPods(cluster, failure.nodes);
    const state = cluster.state();
    const before = listApplications(state)
      .map((workload) => ({ workload, pods: podsOf(state, workload).filter((pod) => isAvailable(cluster, pod)) }))
      .filter(({ pods }) => pods.length > 0);
    const isRecovered = (): boolean => before.every(({ workload, pods }) => {
      const { ready, desired } = countReplicas(cluster, workload);
      return ready >= Math.min(pods.length, desired);
    });
    const isDraining = (): boolean =>
      failure.kind === 'drain' && failure.nodes.some((node) => podsToDrain(cluster, node).length > 0);

    const startMs = cluster.nowMs();
    const measured = startMeasuring(cluster);
    createInjector(cluster)(failure.kind === 'drain' ? 'drain' : 'kill', failure.nodes);
    await settle(cluster, {
      isDone: () => cluster.leader() !== undefined && !isDraining() && isRecovered(),
      pendingUntilMs: () => startMs + Math.max(evictionDelayMs(cluster, failure), fencingDelayMs(cluster, failure)),
    });

    const { applications, quorumOutages } = measured();
    const results = new Map(applications.map((each) => [`${each.namespace}/${each.kind}/${each.name}`, each]));
    const outcomes = before.flatMap(({ workload, pods }) => {
      const id = applicationId(workload), result = results.get(id);
      const outcome = result && diagnose({ cluster, failure, workload, pods }, result);
      return outcome ? [[id, outcome] as const] : [];
    });
    return {
      failure, quorumOutages,
      durationSeconds: toSeconds(cluster.nowMs() - startMs),
      quorumLost: cluster.leader() === undefined,
      outcomes: Object.fromEntries(outcomes),
    };
  });
}

/** Tolerations that a client wrote count as explicit, which would exempt restored pods from eviction rate limits. */
async function disownPods({ client, state }: Cluster, nodes: readonly string[]): Promise<void> {
  for (const pod of nodes.flatMap((node) => podsOnNode(state(), node))) {
    await client.patch(pod, { metadata: { managedFields: [{}] } }).catch(nullIfMissing);
  }
}

/**
 * An upper bound on the time from the failure until the pods still on the dead nodes are evicted. Only a ReplicaSet
 * replaces a pod that its node can't confirm as stopped, so other evictions aren't worth waiting for.
 */
function evictionDelayMs(cluster: Cluster, { kind, nodes }: Failure): number {
  if (kind === 'drain' || cluster.leader() === undefined) return 0;
  const state = cluster.state();
  const { nodeGraceSeconds, tolerationSeconds, evictionIntervalSeconds } = timingsOf(state);
  const longest = nodes.flatMap((node) => podsOnNode(state, node))
    .filter((pod) => isActive(pod) && controllerOf(pod)?.kind === 'ReplicaSet')
    .flatMap(({ spec }) => spec.tolerations ?? [])
    .reduce((most, toleration) => Math.max(most, toleration.tolerationSeconds ?? 0), tolerationSeconds);
  return (nodeGraceSeconds + longest + evictionIntervalSeconds * (nodes.length - 1)) * 1000;
}

/** The time until fenced pods have left the dead nodes. Without a quorum, those on all other nodes stop too. */
function fencingDelayMs(cluster: Cluster, { kind, nodes }: Failure): number {
  if (kind === 'drain') return 0;
  const state = cluster.state();
  const affected = cluster.leader() === undefined
    ? list<Pod>(state, resources.pods) : nodes.flatMap((node) => podsOnNode(state, node));
  return affected.filter(({ metadata }) => get(state, fenceLeaseKey(metadata.uid)) !== null)
    .reduce((most, pod) => Math.max(most, failoverWaitMs(leaseSecondsOf(pod) ?? 0)), 0);
}
