// Plans that place a waiting pod, by clearing room for it on one node.

import { isVouchedFor } from '../../../cluster/objects/kinds/failure-domains.ts';
import { compareRanks } from '../../../cluster/objects/kinds/pod-state.ts';
import { candidateOf } from '../../../cluster/objects/kinds/requests.ts';
import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { clearingTestsOf, fitsOnceCleared } from '../scheduler/cleared-room.ts';
import type { NodeView, Weight } from '../scheduler/view.ts';
import { Draft, withDraft } from './draft.ts';
import { includesPod, nameOf } from './search.ts';
import type { Search } from './search.ts';
import type { Move, Plan } from './types.ts';

/**
 * The ways to make room for a pending pod, least disruptive first: move other pods, stop replicas that their
 * applications can do without, or preempt. A plan that uses one way may also use those before it.
 */
const allMeans = ['moves', 'spares', 'preemption'] as const;
type Means = (typeof allMeans)[number];

export function planRoom(search: Search): Plan | null {
  const byOwner = Map.groupBy(search.input.waiting, (pod) => (controllerOf(pod) ?? pod.metadata).uid);
  const oneOfEach = [...byOwner.values()].map(([pod]) => pod as Pod);
  const rankOf = (pod: Pod): number[] => [-(pod.spec.priority ?? 0), Number(!search.isLastReplica(pod))];
  for (const pod of [...search.inTurn(oneOfEach)].sort((a, b) => compareRanks(rankOf(a), rankOf(b)))) {
    const plan = search.isExhausted ? null : planFor(search, candidateOf(pod));
    if (plan !== null) return plan;
  }
  return null;
}

function planFor(search: Search, waiting: Candidate): Plan | null {
  const { pod } = waiting;
  const tests = clearingTestsOf(waiting, search.view, search.input.profile);
  if (tests === null) return null;
  search.spend(search.view.ordered.length);
  const suitable = search.view.ordered.filter(tests.suits);
  if (suitable.some(tests.hasRoom) && search.view.nominated.size === 0) return null;
  const nodes = [...search.inTurn(suitable)];
  // No plan is needed if the pods that are already leaving a node will free enough room.
  if (nodes.some((node) => fitsWithout(search, waiting, node, [], false))) return null;
  for (const means of search.isLastReplica(pod) ? allMeans : allMeans.slice(0, 1)) {
    const [moves] = nodes
      .map((node) => (search.isExhausted ? null : clear(search, waiting, node, means)))
      .filter((each) => each !== null)
      .sort((a, b) => compareRanks(costOf(a), costOf(b)));
    if (moves?.[0] === undefined) continue;
    return { goal: 'room', reason: `to make room for ${nameOf(pod)}`, moves, waiting: { pod, node: moves[0].from } };
  }
  return null;
}

const costOf = (moves: readonly Move[]): number[] => [moves.filter(({ to }) => to === null).length, moves.length];

/** Finds the pods to move or stop so that the pending pod fits on this node. Null if it finds no way. */
function clear(search: Search, waiting: Candidate, node: NodeView, means: Means): readonly Move[] | null {
  const fits = (gone: readonly { readonly pod: Pod }[]): boolean =>
    fitsWithout(search, waiting, node, gone, means === 'preemption');
  const rules = new Draft(search, waiting.pod);
  const largestFirst = search
    .podsOn(node)
    .filter(({ pod }) => rules.mayMove(pod) || (means !== 'moves' && rules.mayStop(pod)))
    .sort((a, b) => shareOf(b, node) - shareOf(a, node));
  if (largestFirst.length === 0 || !fits(largestFirst)) return null;
  const enoughAlone = largestFirst.filter((each) => fits([each])).reverse();

  return withDraft(search, waiting.pod, (draft) => {
    for (const { pod } of new Set([...enoughAlone, ...largestFirst])) {
      if (search.isExhausted) return null;
      const isGone = draft.move(pod, (target) => isVouchedFor(target.node)) || (means !== 'moves' && draft.stop(pod));
      if (!isGone || !fits(draft.moves)) continue;
      for (const move of draft.moves) if (fits(draft.moves.filter((other) => other !== move))) draft.takeBack(move);
      return draft.moves.length > 0 ? draft.moves : null;
    }
    return null;
  });
}

const shareOf = ({ request }: Weight, { allocatable }: NodeView): number =>
  request.scoredCpuMilli / (allocatable.cpuMilli || 1) + request.scoredMemoryBytes / (allocatable.memoryBytes || 1);

/** Whether the pending pod fits on the node without the pods in `gone`. `mayPreempt` also leaves out preemptible pods. */
export function fitsWithout(
  search: Search,
  waiting: Candidate,
  node: NodeView,
  gone: readonly { readonly pod: Pod }[],
  mayPreempt: boolean,
): boolean {
  const pods = gone.map(({ pod }) => pod);
  const preempts = mayPreempt && search.input.preempts !== false && waiting.pod.spec.preemptionPolicy !== 'Never';
  const isGone = ({ pod, priority }: Weight): boolean =>
    includesPod(pods, pod) || (preempts && priority < waiting.priority);
  search.spend(node.used.pods);
  return fitsOnceCleared(waiting, node, search.input, isGone);
}
