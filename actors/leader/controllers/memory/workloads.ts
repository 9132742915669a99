// Derives a workload's memory estimate from its pods' peaks in the node records, and stops an estimate from keeping
// pods pending for too long.

import { sameContent } from '../../../../cluster/canonical.ts';
import { estimateLimits } from '../../../../cluster/limits/memory-estimates.ts';
import { isDisrupted, isReady } from '../../../../cluster/objects/conditions.ts';
import type { ControllerName } from '../../../../cluster/objects/kinds/applications.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { createOp, deleteOp, newborn, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  estimateName,
  estimateNameOf,
  memoryLimitOf,
  nodeMemoryKey,
  workloadMemories,
  workloadMemoryKey,
} from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import type {
  NodeEstimate,
  WorkloadFigures,
  WorkloadEstimate,
} from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import { wasEvictedForGrowth } from '../../../../cluster/objects/records/memory/memory-evictions.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { ownValue } from '../../../../cluster/objects/values/json.ts';
import { findController } from '../../../../cluster/state/applications/applications.ts';
import { learnsMemory } from '../../../../cluster/state/memory-estimates.ts';
import { dependents, get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';
import { writeOne } from '../steps.ts';
import { atMost, followPeak } from './figures.ts';
import { followLeak, reviewLeaks } from './leaks.ts';
import { ageMs, readinessAgeMs } from './nodes.ts';

export function reconcileWorkload(
  state: State,
  workload: ControllerName,
  { newUid, nowWallMs }: ReconcileContext,
): Reconciliation {
  const name = estimateName(workload);
  const stored = get<WorkloadEstimate>(state, workloadMemoryKey(name));
  const removal = writeOne(stored && deleteOp(workloadMemories, stored));
  const owner = findController(state, stored?.workload ?? workload);
  if (owner === null || !learnsMemory(state)) return removal;

  const pods = podsBelow(state, owner).filter((pod) => estimateNameOf(pod) === name);
  const figures = nextEstimate(state, pods, stored, nowWallMs);
  if (figures.peak.bytes === 0) return removal;
  if (stored === null) {
    const record = { apiVersion: 'shoal.dev/v1', kind: 'WorkloadEstimate', metadata: { name }, workload, ...figures };
    const canWait = figures.leak === undefined && !pods.some((pod) => isWaiting(pod) || pod.status?.phase === 'Failed');
    return { ...writeOne(createOp(workloadMemories, newborn(record, { uid: newUid(), nowWallMs }))), canWait };
  }
  const { leak: _leak, leakedRevision: _revision, lastNode: _node, ...kept } = stored;
  const next = { ...kept, ...figures };
  if (!sameContent(next, stored)) return writeOne(updateOp(workloadMemories, stored, next));
  const reviewMs = pods.some(isWaiting) ? estimateLimits.waitReviewMs : estimateLimits.reviewMs;
  return { ...nothing, requeueAfterMs: reviewMs };
}

/** The owner's pods, and those of its ReplicaSets or Jobs. */
function podsBelow(state: State, owner: KubeObject): Pod[] {
  const below = ({ metadata }: KubeObject): KubeObject[] => dependents(state, metadata.uid).map(({ object }) => object);
  const isPod = (object: KubeObject): object is Pod => object.kind === 'Pod' && object.apiVersion === 'v1';
  return below(owner)
    .flatMap((object) => (isPod(object) ? [object] : below(object)))
    .filter(isPod);
}

function nextEstimate(
  state: State,
  pods: readonly Pod[],
  stored: WorkloadEstimate | null,
  nowWallMs: number,
): Pick<WorkloadEstimate, 'peak' | 'confirmed' | 'leak' | 'leakedRevision' | 'lastNode'> {
  const { counted, isPeakObsolete, leakedRevision } = reviewLeaks(stored?.leakedRevision, pods, nowWallMs);
  const { peak, confirmed } = figuresOf(state, counted, isPeakObsolete ? null : stored, nowWallMs);
  const leak = followLeak(stored?.leak, pods, nowWallMs);
  const mustStart = leak !== undefined || hasLeaked(counted, nowWallMs) || hasWaitedEnough(pods, nowWallMs);
  const hasPeakFallen = peak.bytes < (stored?.peak.bytes ?? 0);
  const lastNode = lastNodeOf(state, pods, stored?.lastNode);
  return {
    peak,
    ...(lastNode !== undefined && { lastNode }),
    confirmed: mustStart ? { bytes: 0 } : confirmed,
    ...(leak && { leak }),
    ...(leakedRevision !== undefined && !hasPeakFallen && { leakedRevision }),
  };
}

/** The node is stored while the pod still runs, because the leader may fail right after the pod stops. */
function lastNodeOf(state: State, pods: readonly Pod[], stored: string | undefined): string | undefined {
  const isMeasured = ({ metadata, spec }: Pod): boolean =>
    ownValue(get<NodeEstimate>(state, nodeMemoryKey(spec.nodeName ?? ''))?.pods, metadata.uid) !== undefined;
  const nodes = pods
    .filter((pod) => isActive(pod) && !isDisrupted(pod) && isMeasured(pod))
    .map(({ spec }) => spec.nodeName);
  if (nodes.length > 0) return nodes.includes(stored) ? stored : nodes[0];
  const wasEvicted = pods.some((pod) => pod.spec.nodeName === stored && isDisrupted(pod) && isMeasured(pod));
  return wasEvicted ? undefined : stored;
}

function figuresOf(
  state: State,
  pods: readonly Pod[],
  stored: WorkloadFigures | null,
  nowWallMs: number,
): WorkloadFigures {
  let anywhere = 0;
  let onMembers = 0;
  for (const pod of pods) {
    const node = get<NodeEstimate>(state, nodeMemoryKey(pod.spec.nodeName ?? ''));
    const bytes = ownValue(node?.pods, pod.metadata.uid)?.bytes ?? 0;
    anywhere = Math.max(anywhere, bytes);
    if (node?.isWorker === false) onMembers = Math.max(onMembers, bytes);
  }
  const limitBytes = pods.filter(isActive).reduce((most, pod) => Math.max(most, memoryLimitOf(pod)), 0) || Infinity;
  return {
    peak: atMost(followPeak(stored?.peak, anywhere, nowWallMs), limitBytes),
    confirmed: atMost(followPeak(stored?.confirmed, onMembers, nowWallMs), limitBytes),
  };
}

/**
 * Whether a pod was recently evicted for memory growth. A leak inflates the workload's peak until it fits on no node,
 * although a new pod would start small.
 */
const hasLeaked = (pods: readonly Pod[], nowWallMs: number): boolean =>
  pods.some((pod) => wasEvictedForGrowth(pod) && readinessAgeMs(pod, nowWallMs) < estimateLimits.peakKeptMs);

const isWaiting = (pod: Pod): boolean => isActive(pod) && !pod.spec.nodeName;

/**
 * Whether the workload has no ready pod, and has a pod that has been pending for `waitMsMax`. Its estimate then stops
 * blocking scheduling: a workload that doesn't run is never measured again, so a wrong estimate could keep it down for
 * good.
 */
function hasWaitedEnough(pods: readonly Pod[], nowWallMs: number): boolean {
  if (pods.some((pod) => isActive(pod) && isReady(pod))) return false;
  return pods
    .filter(isWaiting)
    .some(({ metadata }) => ageMs(metadata.creationTimestamp, nowWallMs) >= estimateLimits.waitMsMax);
}
