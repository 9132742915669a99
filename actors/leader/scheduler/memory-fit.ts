// The filter and the scores that put a pod where there is room for the memory that it really uses.

import { allowsManyNodes } from '../../../cluster/objects/kinds/csi.ts';
import { estimateLimits } from '../../../cluster/limits/memory-estimates.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { matchesNodeAffinity } from '../../../cluster/objects/kinds/node-affinity.ts';
import { isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import { volumeKey } from '../../../cluster/objects/kinds/storage.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import { estimateNameOf } from '../../../cluster/objects/records/memory/memory-estimates.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { wholeMebibytes } from '../../../cluster/objects/values/amounts.ts';
import { homeOf, pinnedNodeOf } from '../../../cluster/state/mobility.ts';
import { isCritical } from '../../agents/pressure/conditions.ts';
import { hasEstimates, memoryOf, memoryOn, missingBytes, spareBytes } from './memory.ts';
import { content } from './plugin.ts';
import type { Filter, PreparedFilter, Score } from './plugin.ts';
import { claimKeysOf } from './storage-view.ts';
import { vacatedNodeOf } from './vacated-room.ts';
import type { ClusterView, NodeView, Weight } from './view.ts';
import { takesPods } from '../../../cluster/state/nodes/servers.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';

/**
 * Keeps a pod without a memory request off nodes where its measured peak doesn't fit. The filter omits the `room` flag,
 * so that the scheduler never preempts pods on the basis of an estimate.
 */
export const measuredMemoryFilter: Filter = {
  name: 'MeasuredMemory',
  cacheKey: (candidate, view) => [memoryOf(view, candidate).confirmedBytes, homeOfLastReplica(candidate.pod, view)],
  helpedBy: ({ type }) => type === 'roomFreed' || type === 'estimateChanged' || type === 'nodeDeleted',
  prepare(candidate, view) {
    if (!hasEstimates(view) || candidate.request.memoryBytes > 0) return null;
    const { confirmedBytes } = memoryOf(view, candidate);
    if (confirmedBytes === 0 || isCritical(candidate.pod) || isTiedToNode(candidate.pod, view)) return null;
    const reasons = ['node(s) had too little free memory'];
    const home = homeOfLastReplica(candidate.pod, view);
    return (node) => (node.name !== home && confirmedBytes > unusedBytes(view, node) ? reasons : content);
  },
};

/** The node that the pod's predecessor has left, if its workload has no ready replica. Otherwise empty. */
function homeOfLastReplica(pod: Pod, view: ClusterView): string {
  const node = vacatedNodeOf(view, pod);
  return node === undefined || readyReplicaOf(pod, view, view.ordered) !== undefined ? '' : node.name;
}

/**
 * The memory available to the node's pods, minus their measured peaks. Memory that is requested but unused counts as
 * free, because on Kubernetes it wouldn't block a pod without a request either.
 */
function unusedBytes(view: ClusterView, node: NodeView): number {
  if (!view.memory.nodes.has(node.name)) return Infinity;
  const { roomBytes, confirmedBytes } = memoryOn(view, node);
  return roomBytes - confirmedBytes;
}

/**
 * Whether the pod can run on only one node, so that keeping it pending until another node has memory would be
 * pointless.
 */
export function isTiedToNode(pod: Pod, view: ClusterView): boolean {
  const { spec } = pod;
  if (controllerOf(pod)?.kind === 'DaemonSet' || pinnedNodeOf(spec) !== null || isHeldByClaim(pod, view)) return true;
  // With a single server, a pod may stay pending only if its workload already has a ready replica.
  const isServer = ({ node }: NodeView): boolean => !isWitnessNode(node);
  const hasOneServer = view.ordered.find(isServer) === view.ordered.findLast(isServer);
  if (hasOneServer) return readyReplicaOf(pod, view, view.ordered) === undefined;
  const matches = (each: NodeView): boolean => isServer(each) && matchesNodeAffinity(spec, each.node);
  return view.ordered.find(matches) === view.ordered.findLast(matches);
}

/**
 * Whether a claim ties the pod to one node: its volume is local, or is single-node and in use on a ready, uncordoned
 * node.
 */
function isHeldByClaim(pod: Pod, { storage, nodes }: ClusterView): boolean {
  const isOpen = (node: NodeView | undefined): boolean => node?.ready === true && takesPods(node.node);
  return claimKeysOf(pod).some((key) => {
    const volume = storage.volumes.get(volumeKey(storage.claims.get(key)?.spec.volumeName ?? ''));
    if (volume === undefined) return false;
    if (homeOf(volume) !== null) return true;
    if (allowsManyNodes(volume)) return false;
    return [...(storage.userNodes.get(key)?.keys() ?? [])].some((name) => isOpen(nodes.get(name)));
  });
}

/**
 * The most nodes searched for a ready replica of a pending pod. The search runs for each pending pod's message, and a
 * full cluster may have many such pods.
 */
const searchedNodesMax = 50;

/** Finds a ready replica of the pod's workload on these nodes, preferably one from another revision. */
function readyReplicaOf(pod: Pod, view: ClusterView, nodes: readonly NodeView[]): Weight | undefined {
  const name = estimateNameOf(pod);
  const replicas = nodes
    .slice(0, searchedNodesMax)
    .flatMap((node) => [...(view.podsByNode.get(node.name) ?? [])].flatMap((key) => view.pods.get(key) ?? []))
    .filter((each) => estimateNameOf(each.pod) === name && isReady(each.pod) && !isTerminating(each.pod));
  return replicas.find(({ owner }) => owner !== controllerOf(pod)?.uid) ?? replicas[0];
}

/** The nodes that pass every filter, ignoring `MeasuredMemory`. */
export function nodesButForMemory(view: ClusterView, checks: readonly PreparedFilter[]): NodeView[] {
  const others = checks.filter(({ filter }) => filter !== measuredMemoryFilter);
  return view.ordered.filter((node) => others.every(({ check }) => check(node).length === 0));
}

/** Explains why `MeasuredMemory` keeps a pod pending, with sizes and advice. Empty if memory isn't the cause. */
export function explainWait(candidate: Candidate, view: ClusterView, checks: readonly PreparedFilter[]): string {
  const nodes = nodesButForMemory(view, checks);
  if (nodes.length === 0) return '';
  const roomiest = nodes.reduce((best, node) => (unusedBytes(view, node) > unusedBytes(view, best) ? node : best));
  const { confirmedBytes } = memoryOf(view, candidate);
  const missing = confirmedBytes - unusedBytes(view, roomiest);
  if (missing <= 0) return '';
  const figures = `Its measured peak is ${wholeMebibytes(confirmedBytes)}, and ${roomiest.name}, which has the most room, lacks ${wholeMebibytes(missing)}.`;
  return ` ${figures} ${adviceFor(candidate, view)}`;
}

function adviceFor({ pod, owner }: Candidate, view: ClusterView): string {
  const replica = readyReplicaOf(pod, view, view.ordered);
  const general = 'Free some memory, add a node, or give it a memory request (`mem_reservation` in a compose file).';
  if (replica === undefined)
    return `${general} With no replica ready, it starts anyway after ${estimateLimits.waitMsMax / 60_000} minutes.`;
  if (replica.owner === owner) return general;
  return (
    'The update has no room for both the old pod and the new one. To stop the old one first, set `maxUnavailable: 1`, ' +
    'or `deploy.update_config.order: stop-first` in a compose file.'
  );
}

/**
 * Prefers nodes on which the pod's peak memory fits. It outweighs all other scores together, because no preference
 * justifies running a node out of memory.
 */
const memoryFitScore: Score = {
  name: 'MemoryFit',
  weight: 40,
  cacheKey: (candidate, view) => memoryOf(view, candidate).peakBytes,
  rate(candidate, nodes, view) {
    const { peakBytes } = memoryOf(view, candidate);
    return nodes.map((node) => {
      if (missingBytes(view, candidate, node) === 0) return 100;
      // Cap the peak at the node's size. A leaking pod's huge peak would otherwise give every node the same score.
      const wantedBytes = Math.max(1, Math.min(peakBytes, memoryOn(view, node).roomBytes));
      return Math.floor((50 * Math.max(0, spareBytes(view, node))) / wantedBytes);
    });
  },
};

/**
 * Replaces the `LeastAllocated` score when there are memory estimates. It weighs memory more than CPU, because memory
 * is measured and the CPU figure is often a default.
 */
const leastUsedScore: Omit<Score, 'weight'> = {
  name: 'LeastUsed',
  cacheKey: (candidate, view) => [candidate.request.scoredCpuMilli, memoryOf(view, candidate).estimatedBytes],
  rate(candidate, nodes, view) {
    const own = memoryOf(view, candidate);
    return nodes.map((node) => {
      const { roomBytes, estimatedBytes } = memoryOn(view, node);
      const memory = freeShare(roomBytes, estimatedBytes + own.estimatedBytes);
      const cpu = freeShare(node.allocatable.cpuMilli, node.used.scoredCpuMilli + candidate.request.scoredCpuMilli);
      // Let the free share go negative: estimates with margins often exceed a small node, and the less overcommitted
      // node should still win.
      return Math.floor(20 + 60 * Math.max(-1 / 3, memory) + 20 * Math.max(0, cpu));
    });
  },
};

const freeShare = (offered: number, taken: number): number => 1 - taken / Math.max(1, offered);

/** The scores for a cluster that has memory estimates. */
export function scoresWithEstimates(scores: readonly Score[]): Score[] {
  const replaced = scores.map((each) =>
    each.name === 'LeastAllocated' ? { ...leastUsedScore, weight: each.weight } : each,
  );
  return [...replaced, memoryFitScore];
}

/** Whether the policy schedules by memory estimates. A custom policy must opt in, because it was written for requests. */
export function usesEstimates({
  memoryEstimates,
  filter,
  score,
  evaluate,
  rules,
  weights = {},
}: SchedulingPolicy): boolean {
  if (rules === 'kubernetes') return memoryEstimates ?? false;
  return memoryEstimates ?? (!filter && !score && !evaluate && Object.keys(weights).length === 0);
}
