// Turns one node's measurements into its record. Measurements of pods that aren't bound to that node are ignored.

import { sameContent } from '../../../../cluster/canonical.ts';
import { estimateLimits } from '../../../../cluster/limits/memory-estimates.ts';
import { conditionOf, isDisrupted, isReady } from '../../../../cluster/objects/conditions.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { isOverloadedProxy } from '../../../../cluster/objects/network/ingress-load.ts';
import { createOp, newborn, updateOp } from '../../../../cluster/objects/objects.ts';
import { memoryBytes } from '../../../../cluster/objects/quantity.ts';
import {
  carriedBytesOf,
  memoryLimitOf,
  nodeMemories,
  nodeMemoryKey,
} from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import type { NodeFigures, NodeEstimate, Peak } from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { ownValue } from '../../../../cluster/objects/values/json.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import { estimateOf } from '../../../../cluster/state/memory-estimates.ts';
import { get, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import { workerNamed } from '../../../../cluster/state/nodes/workers.ts';
import type { PodMemory, NodeUsage } from '../../../../cluster/usage.ts';
import type { ReconcileContext } from '../controller.ts';
import { atMost, followPeak, followRoom, roundUp } from './figures.ts';
import type { RoomHistory } from './figures.ts';

/** The write that updates the node's record, or null if no update is needed. */
export function nodeRecordOp(
  state: State,
  node: Node,
  usage: NodeUsage,
  history: RoomHistory,
  { newUid, nowWallMs }: ReconcileContext,
): Op | null {
  if (usage.memory === undefined) return null;
  const { totalBytes, thresholdBytes, outsideBytes, pods } = usage.memory;
  const { name } = node.metadata;
  const stored = get<NodeEstimate>(state, nodeMemoryKey(name));
  // Cap the reading at the Node's capacity, which `--memory` can set below the machine's total.
  const readingBytes = Math.min(
    Math.max(0, totalBytes - thresholdBytes - outsideBytes),
    memoryBytes(node.status?.capacity),
  );
  const storedRoom = stored && {
    roomBytes: stored.roomBytes,
    ageMs: ageMs(stored.metadata.creationTimestamp, nowWallMs),
  };
  const figures: NodeFigures = {
    roomBytes: followRoom(history, storedRoom, readingBytes, nowWallMs),
    isWorker: workerNamed(state, name) !== null,
    pods: peaksOf(state, node, pods, stored, nowWallMs),
  };
  if (stored === null) {
    const record = { apiVersion: 'shoal.dev/v1', kind: 'NodeEstimate', metadata: { name }, ...figures };
    return createOp(nodeMemories, newborn(record, { uid: newUid(), nowWallMs }));
  }
  const { hasGrowingPod: _growing, carriedBytes: _carried, ...kept } = stored;
  const carriedBytes = nextCarriedBytes(podsOnNode(state, name), stored, figures);
  const next = {
    ...kept,
    ...figures,
    ...(carriedBytes !== undefined && { carriedBytes }),
    ...(hasGrowingPod(pods, stored, figures) && { hasGrowingPod: true }),
  };
  return sameContent(next, stored) ? null : updateOp(nodeMemories, stored, next);
}

/** The sum changes only when a pod leaves the record, so it costs no extra write. An eviction resets it. */
function nextCarriedBytes(pods: readonly Pod[], stored: NodeEstimate, next: NodeFigures): number | undefined {
  const isListed = (uid: string, { pods: peaks }: NodeFigures): boolean => ownValue(peaks, uid) !== undefined;
  if (pods.some((pod) => isEnded(pod) && isDisrupted(pod) && isListed(pod.metadata.uid, stored))) return undefined;
  const hasPodLeft = Object.keys(stored.pods).some((uid) => !isListed(uid, next));
  return hasPodLeft ? carriedBytesOf(stored) : stored.carriedBytes;
}

/**
 * Whether a pod on the node keeps growing. The flag turns on only when a growing pod exceeds its stored peak, so that
 * fluctuations from garbage collection cause no writes.
 */
function hasGrowingPod(reported: readonly PodMemory[], stored: NodeEstimate, next: NodeFigures): boolean {
  const peakIn = ({ pods }: NodeFigures, uid: string): number => ownValue(pods, uid)?.bytes ?? 0;
  return reported
    .filter(({ isGrowing }) => isGrowing)
    .some(({ uid }) => stored.hasGrowingPod === true || peakIn(next, uid) > peakIn(stored, uid));
}

function peaksOf(
  state: State,
  node: Node,
  reported: readonly PodMemory[],
  stored: NodeEstimate | null,
  nowWallMs: number,
): NodeFigures['pods'] {
  const measured = new Map(reported.map(({ uid, peakBytes }) => [uid, peakBytes]));
  const peaks = new Map<string, Peak>();
  for (const pod of podsOnNode(state, node.metadata.name)) {
    // A terminated pod counts toward its workload's estimate only for `endedKeptMs`, even if its Pod object remains.
    if (isEnded(pod) && readinessAgeMs(pod, nowWallMs) > estimateLimits.endedKeptMs) continue;
    const { uid } = pod.metadata;
    const before = ownValue(stored?.pods, uid);
    const bytes = measured.get(uid) ?? 0;
    if (bytes === 0) {
      if (before !== undefined) peaks.set(uid, before);
    } else if (isOverloadedProxy(pod, node)) {
      peaks.set(uid, { bytes: roundUp(bytes) });
    } else if (before !== undefined || hasReachedPeak(state, pod, bytes, nowWallMs)) {
      peaks.set(uid, atMost(followPeak(before, bytes, nowWallMs), memoryLimitOf(pod)));
    }
  }
  return Object.fromEntries(peaks);
}

function hasReachedPeak(state: State, pod: Pod, bytes: number, nowWallMs: number): boolean {
  const estimate = estimateOf(state, pod);
  if (estimate === null || isEnded(pod)) return true;
  // Don't record a starting pod's size until it nears its workload's known peak, or has been ready for `settlingMs`.
  // The smaller startup size would overstate the node's free memory, and the status could briefly claim that the
  // cluster survives a node failure.
  const expectedBytes = Math.max(estimate.confirmed.bytes, estimate.peak.bytes * estimateLimits.lowShare);
  if (roundUp(bytes) >= expectedBytes) return true;
  return isReady(pod) && readinessAgeMs(pod, nowWallMs) >= estimateLimits.settlingMs;
}

/** The time since the pod's readiness last changed. */
export const readinessAgeMs = ({ status }: Pod, nowWallMs: number): number =>
  ageMs(conditionOf(status?.conditions, 'Ready')?.lastTransitionTime, nowWallMs);

export const ageMs = (time: string | undefined, nowWallMs: number): number => nowWallMs - (parseTime(time ?? '') ?? 0);
