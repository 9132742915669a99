// Replace early, destroy late: the reasons to keep a pod on a failed node after its default toleration has run out.
// A new leader starts with an empty batch and a fresh cold-start grace; everything else comes from the state.

import { objectKey, peerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { failedChecksOf } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { localDataAnnotation, localDataOf } from '../../../cluster/objects/kinds/pod-data.ts';
import { controllerOf, keyOf, resources } from '../../../cluster/objects/objects.ts';
import { isInMaintenance, isReplaceable, isRestarting } from '../../../cluster/objects/records/applications/outages.ts';
import type { KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import { get, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { timingsOf } from '../../../cluster/state/nodes/timings.ts';
import type { PeerServices } from '../../core/services.ts';
import { ownerKey } from '../controllers/garbage.ts';
import { createBudgetGuard } from './budget-guard.ts';
import type { BudgetGuard } from './budget-guard.ts';
import { evictionBatchSize, evictionZoneOf } from './eviction-rules.ts';
import { areMostNodesDown, checkGraceSeconds } from './failed-checks.ts';
import { peerIdAnnotation, readyStatus, taintUnreachable } from './lifecycle.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import { keepsKubernetesTimings } from '../../../cluster/state/applications/operated-pods.ts';
import { isReplica } from '../../../cluster/state/applications/replicas.ts';
import { defaultTolerationsOf } from './default-tolerations.ts';
import { downNodes, healthOf, paceOf } from '../../../cluster/state/nodes/eviction-pace.ts';
import { isReplacedAnyway, urgencyIn } from './mass-outage.ts';
import { createEvictionGate } from './eviction-gate.ts';
import { objectsVisited } from '../../../cluster/state/work.ts';
import { fenceLeaseKey } from '../../../cluster/objects/records/nodes/fencing.ts';

export interface Failover {
  /** The least time for which the pod's default tolerations last on this node. */
  toleratedSeconds(pod: Pod, node: Node): number;
  /** How long evictions from the node must still wait. An answer of 0 adds the node to the current batch. */
  holdMs(node: Node): number;
  /** Whether the node fails a check while most nodes are down, or were a moment ago. No toleration runs out then. */
  sharesFault(node: Node): boolean;
  /**
   * Whether evictions from this node are suspended because too many nodes are down. Where evictions are only slowed, a
   * false result also counts this node against its zone's rate limit.
   */
  isHeld?(node: Node): boolean;
  /** Whether the pod gets a replacement even while its node's evictions are suspended. */
  replacesAnyway?(pod: Pod, node: Node): boolean;
  /** Whether the leader has time to replace the pod now. If not, `wake` is called once it has. */
  hasTurn?(pod: Pod, wake: () => void): boolean;
  readonly fitsBudget: BudgetGuard;
}

interface Batch {
  readonly startMs: number;
  size: number;
}

interface Ranking {
  readonly startMs: number;
  lastSliceMs: number;
  untilMs: number;
  readonly unranked: Node[];
  readonly urgencies: Map<Node, number>;
}

export function createFailover(services: PeerServices): Failover {
  const electedMs = services.nowMs();
  /** The start of the outage for which each node was admitted to a batch. */
  const admitted = new Map<string, string>();
  /**
   * The current batches of nodes whose pods are being evicted. Shoal's rules use one batch for the whole cluster.
   * Kubernetes' rules use one per zone, holding a single node.
   */
  const batches = new Map<string, Batch>();
  let mostDownAtMs = -Infinity;
  const rules = services.schedulingPolicy?.rules ?? 'shoal';
  /** For each zone with slowed evictions, the one node whose pods may be evicted in the current interval. */
  const slowTurns = new Map<string, { readonly node: string; readonly untilMs: number }>();
  /**
   * The failed nodes that their zone's slow eviction rate limit has already let through. The Node object works as a
   * key, because it doesn't change while the node is unreachable.
   */
  const admittedSlowly = new WeakSet<Node>();
  let ranking: Ranking = { startMs: 0, lastSliceMs: 0, untilMs: -Infinity, unranked: [], urgencies: new Map() };
  const gate = createEvictionGate(services);

  function returnWaitMs(node: Node): number {
    const peer = node.metadata.annotations?.[peerIdAnnotation];
    if (peer === undefined) return 0;
    const { status, beat } = services.liveness(peerId(peer));
    // No heartbeat since this process started: the whole cluster may have been down, and the node may still be booting.
    if (beat === null) return electedMs + timingsOf(services.state()).restartGraceSeconds * 1000 - services.nowMs();
    // The node is back, and its taint is about to be removed or replaced.
    return status === 'alive' && (beat.ready || readyStatus(node) === 'Unknown') ? limits.evictionRetryMs : 0;
  }

  function isFlapping(node: Node): boolean {
    const peer = node.metadata.annotations?.[peerIdAnnotation];
    return peer !== undefined && services.isFlapping?.(peerId(peer)) === true;
  }

  function batchWaitMs(node: Node): number {
    const state = services.state();
    if (isAdmitted(node)) return 0;
    const batch = currentBatch(rules === 'shoal' ? '' : evictionZoneOf(healthOf(node)));
    const sizeMax = rules === 'shoal' ? evictionBatchSize(state.objects.count(resources.nodes)) : 1;
    const places = sizeMax - batch.size;
    if (places <= 0) return Math.max(1, leftMsOf(batch));
    const isRanked = rules === 'shoal' && timingsOf(state).evictionIntervalSeconds > 0;
    if (isRanked && !rankSome()) return failoverLimits.rankingSliceMs;
    if (isRanked && countMoreUrgent(node, places) >= places) return failoverLimits.rankingMs;
    batch.size += 1;
    admitted.set(node.metadata.name, outageOf(node));
    return 0;
  }

  const isAdmitted = (node: Node): boolean => admitted.get(node.metadata.name) === outageOf(node);

  /** Ranks the failed nodes that wait for a batch, a slice at a time. Returns whether all are ranked. */
  function rankSome(): boolean {
    const nowMs = services.nowMs();
    const isAbandoned = ranking.untilMs === Infinity && nowMs - ranking.lastSliceMs > failoverLimits.rankingAbandonedMs;
    if (nowMs >= ranking.untilMs || isAbandoned) {
      const unranked = downNodes(services.state())
        .values()
        .filter((each) => readyStatus(each) === 'Unknown' && !isAdmitted(each) && returnWaitMs(each) <= 0);
      ranking = { startMs: nowMs, lastSliceMs: nowMs, untilMs: Infinity, unranked, urgencies: new Map() };
    }
    if (ranking.untilMs < Infinity) return true;
    ranking.lastSliceMs = nowMs;
    const before = objectsVisited();
    while (ranking.unranked.length > 0 && objectsVisited() - before < limits.visitsPerTurn) {
      const node = ranking.unranked.pop() as Node;
      ranking.urgencies.set(node, urgencyOn(node));
    }
    if (ranking.unranked.length > 0) return false;
    // Each slice takes a whole turn of the controller, which needs the time in between to fill the batch.
    const restMs = Math.min(failoverLimits.rankingRestFactor * (nowMs - ranking.startMs), failoverLimits.rankingMsMax);
    ranking.untilMs = nowMs + Math.max(failoverLimits.rankingMs, restMs);
    return true;
  }

  /** Counts the failed nodes that should join an eviction batch before this one, up to `max`. */
  function countMoreUrgent(node: Node, max: number): number {
    const ranked = ranking.urgencies.get(node) ?? -Infinity;
    // None of its pods may have been due when it was ranked.
    const own = ranked > -Infinity ? ranked : urgencyOn(node);
    let count = 0;
    for (const [other, urgency] of ranking.urgencies) {
      if (urgency > own && !isAdmitted(other) && returnWaitMs(other) <= 0) count += 1;
      if (count >= max) break;
    }
    return count;
  }

  /**
   * How urgently a failed node's pods need evicting. Only pods that are due in this eviction batch count, or the node
   * could take a place in the batch and then evict nothing.
   */
  function urgencyOn(node: Node): number {
    const state = services.state();
    const downSeconds = (services.wallMs() - (parseTime(outageOf(node)) ?? 0)) / 1000;
    const soonSeconds = downSeconds + timingsOf(state).evictionIntervalSeconds;
    const isSlowed = paceOf(state, node.metadata.name) !== 'normal';
    const willAsk = (pod: Pod): boolean => {
      const { tolerationSeconds = Infinity } =
        defaultTolerationsOf(state, pod).find(({ key }) => key === taintUnreachable) ?? {};
      const isDue = Math.max(tolerationSeconds, failover.toleratedSeconds(pod, node)) < soonSeconds;
      return isDue && !keepsKubernetesTimings(state, pod) && (!isSlowed || isReplacedAnyway(state, pod));
    };
    return podsOnNode(state, node.metadata.name)
      .filter((pod) => isReplica(pod) && willAsk(pod))
      .reduce((most, pod) => Math.max(most, urgencyIn(state, pod)), -Infinity);
  }

  function isHeld(node: Node): boolean {
    const { name } = node.metadata;
    const pace = paceOf(services.state(), name, rules);
    if (pace !== 'slow') return pace === 'stopped';
    if (admittedSlowly.has(node)) return false;
    for (const [zone, { untilMs }] of slowTurns) if (untilMs <= services.nowMs()) slowTurns.delete(zone);
    const zone = evictionZoneOf(healthOf(node));
    const turn = slowTurns.get(zone) ?? {
      node: name,
      untilMs: services.nowMs() + failoverLimits.slowEvictionSeconds * 1000,
    };
    slowTurns.set(zone, turn);
    if (turn.node === name) admittedSlowly.add(node);
    return turn.node !== name;
  }

  const leftMsOf = ({ startMs }: Batch): number =>
    startMs + timingsOf(services.state()).evictionIntervalSeconds * 1000 - services.nowMs();

  function currentBatch(zone: string): Batch {
    for (const [key, batch] of batches) if (leftMsOf(batch) <= 0) batches.delete(key);
    return batches.get(zone) ?? startBatch(zone);
  }

  function startBatch(zone: string): Batch {
    for (const name of admitted.keys()) {
      if (get(services.state(), objectKey(resources.nodes, '', name)) === null) admitted.delete(name);
    }
    const batch = { startMs: services.nowMs(), size: 0 };
    batches.set(zone, batch);
    return batch;
  }

  const failover: Failover = {
    isHeld,
    replacesAnyway: (pod, node) =>
      rules === 'shoal' && readyStatus(node) === 'Unknown' && isReplacedAnyway(services.state(), pod),
    toleratedSeconds(pod, node) {
      if (isInMaintenance(node, services.wallMs()) && keepsFiles(services.state(), pod)) return Infinity;
      const { tolerationSeconds, restartGraceSeconds } = timingsOf(services.state());
      return Math.max(
        tolerationSeconds,
        isReplaceable(pod) ? 0 : limits.defaultTolerationSeconds,
        isRestarting(node) ? restartGraceSeconds : 0,
        isFlapping(node) ? failoverLimits.briefOutageSeconds : 0,
        checkGraceSeconds(services.state(), pod, node),
      );
    },
    sharesFault(node) {
      if (failedChecksOf(node).length === 0) return false;
      if (areMostNodesDown(services.state())) mostDownAtMs = services.nowMs();
      // Nodes recover from a common fault one by one, and the last shouldn't lose its pods for being last.
      return services.nowMs() - mostDownAtMs < failoverLimits.failedCheckGraceSeconds * 1000;
    },
    hasTurn(pod, wake) {
      const state = services.state();
      if (get(state, fenceLeaseKey(pod.metadata.uid)) !== null) return true;
      return gate.admits(keyOf(resources.pods, pod), () => urgencyIn(state, pod), wake);
    },
    fitsBudget: createBudgetGuard(services),
    holdMs(node) {
      const waitMs = returnWaitMs(node);
      return waitMs > 0 ? waitMs : batchWaitMs(node);
    },
  };
  return failover;
}

const outageOf = ({ status }: Node): string => conditionOf(status?.conditions, 'Ready')?.lastTransitionTime ?? '';

/** A replacement would start without what this pod has. A ReplicaSet has the annotations of its Deployment. */
function keepsFiles(state: State, pod: Pod): boolean {
  const owner = controllerOf(pod);
  const key = owner && ownerKey(state, owner, pod);
  const declarationOn = (object: KubeObject | null): string | undefined =>
    object?.metadata.annotations?.[localDataAnnotation];
  const declared = declarationOn(key && get(state, key)) ?? declarationOn(pod);
  return !isReplaceable(pod) || localDataOf(pod.spec, declared, () => undefined).some(({ isCertain }) => isCertain);
}
