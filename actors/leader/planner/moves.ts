// Completes a pod's move to another node: evicts the old pod once the new one is available, or cancels the move.

import { plannerLimits } from '../../../cluster/limits/planner.ts';
import { availableInMs, compareRanks } from '../../../cluster/objects/kinds/pod-state.ts';
import { resources, updateOp } from '../../../cluster/objects/objects.ts';
import {
  destinationOf,
  movingToAnnotation,
  predecessorOf,
} from '../../../cluster/objects/records/applications/moves.ts';
import { surgeAnnotation, surgesLeftMs } from '../../../cluster/objects/records/applications/surge.ts';
import { hasStrayDatabase } from '../../../cluster/objects/records/projects/stray-databases.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { isReplica, podsControlledBy } from '../../../cluster/state/applications/replicas.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { ReconcileContext, Reconciliation } from '../controllers/controller.ts';
import { noteOf } from '../controllers/pod-creation.ts';
import { isOnReadyNode, isRollingOut, isStranded, setOf } from './observe.ts';
import { annotated, evictions, surgeMarginMs } from './steps.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { isBuiltIn } from '../../../cluster/objects/kinds/applications.ts';
import { get } from '../../../cluster/state/query.ts';

const later: Reconciliation = { steps: [], requeueAfterMs: plannerLimits.recheckMs };

/**
 * Decides the next step of a pod's move. `isHeard` says whether gossip still reaches a node; gossip notices a failure
 * seconds before the Node shows it. `seenForMs` says how long the leader has seen the new pod unchanged, and so how
 * long a ready pod has at least been ready. The pod's own timestamps can't tell that, because they come from its node's
 * clock.
 */
export function followMove(
  state: State,
  pod: Pod,
  { nowWallMs, refusal }: ReconcileContext,
  isHeard: (node: string) => boolean,
  seenForMs: (version: Pod) => number,
): Reconciliation {
  const set = setOf(state, pod);
  const [successor] = podsControlledBy(state, set?.metadata.uid ?? '')
    .filter((other) => isReplica(other) && predecessorOf(other) === pod.metadata.name)
    .sort((a, b) => compareRanks([b.metadata.creationTimestamp], [a.metadata.creationTimestamp]));
  const giveUp = (why: string): Reconciliation => abandon(pod, successor, why, nowWallMs);
  if (set === null || !isBuiltIn(set) || successor === undefined) return giveUp('the new pod is gone');
  if (isRollingOut(state, set, pod)) return giveUp('a rollout has begun');
  const obstacle = refusal?.message ?? obstacleTo(state, pod, successor, nowWallMs);
  if (obstacle !== null) return giveUp(obstacle);

  const node = successor.spec.nodeName ?? '';
  if (seenForMs(successor) < plannerLimits.overlapSeconds * 1000) return later;
  const readySeconds = set.spec.minReadySeconds ?? 0;
  if (availableInMs(successor, readySeconds, nowWallMs) !== 0 || !isHeard(node)) return later;
  const ops = evictions(state, [pod], `Moved to ${node}, where ${successor.metadata.name} is ready`, nowWallMs);
  return ops === null ? later : { steps: [{ ops }] };
}

function obstacleTo(state: State, pod: Pod, successor: Pod, nowWallMs: number): string | null {
  const to = destinationOf(pod);
  const { nodeName } = successor.spec;
  if (hasStrayDatabase(pod)) return 'the pod keeps a database outside its volumes';
  if (isStranded(successor) || (nodeName && nodeName !== to)) return `the new pod no longer fits on ${to}`;
  if (nodeName && !isOnReadyNode(state, successor)) return `${to} is not ready`;
  // Give up if the target is cordoned: a drain could evict the new pod just as the old one is deleted.
  if (get<Node>(state, objectKey(resources.nodes, '', to ?? ''))?.spec?.unschedulable) return `${to} is cordoned`;
  if (!isOnReadyNode(state, pod)) return `${pod.spec.nodeName} is not ready`;
  const [leftMs = 0] = surgesLeftMs([pod], nowWallMs);
  return leftMs > surgeMarginMs ? null : `it took more than ${plannerLimits.moveMsMax / 60_000} minutes`;
}

/** Cancels the move. The ReplicaSet then deletes its surplus pod: one that isn't ready, or else the new one. */
function abandon(pod: Pod, successor: Pod | undefined, why: string, nowWallMs: number): Reconciliation {
  const { [movingToAnnotation]: _, ...others } = pod.metadata.annotations ?? {};
  const annotations = { ...others, [surgeAnnotation]: rfc3339(nowWallMs) };
  const ops = [updateOp(resources.pods, pod, { ...pod, metadata: { ...pod.metadata, annotations } })];
  if (successor !== undefined) ops.push(updateOp(resources.pods, successor, annotated(successor, firstToGo)));
  const note = noteOf(pod, 'FailedRebalance', `Gave up the move: ${why}`);
  return { steps: [{ ops, notes: [{ ...note, type: 'Warning' }] }] };
}

const firstToGo = { 'controller.kubernetes.io/pod-deletion-cost': '-2147483647' };
