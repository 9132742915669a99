// Checks that the planner moves or stops only the pods that it may, and only when it may (docs/reference/placement.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { conditionOf, nameOf, ownerOf, podsOwnedBy, timeOf } from '../facts/objects.ts';
import { isReady, isWell } from '../facts/phases.ts';
import type { View } from '../facts/view.ts';
import { deletes } from './audit.ts';
import type { Audit } from './audit.ts';
import { isReplaceable, setting } from './failover.ts';

const oracle = 'fails-over-as-told';

const destinationOf = (pod: Pod): string | undefined => pod.metadata.annotations?.['shoal.dev/moving-to'];
const predecessorOf = (pod: Pod): string | undefined => pod.metadata.annotations?.['shoal.dev/successor-of'];

export function auditMoves(): Audit {
  return {
    committed(commit) {
      if (!commit.byLeader) return;
      for (const edit of commit.of<Pod>(resources.pods)) {
        const { object: pod, before } = edit;
        if (before === null) continue;
        const to = destinationOf(pod);
        if (to !== undefined && destinationOf(before) === undefined)
          commit.justify(oracle, `the planner chose ${nameOf(pod)}`, (view) => choice(view, before, to, commit.wallMs));
        const isEvicted = deletes(edit) && conditionOf(pod, 'DisruptionTarget')?.reason === 'EvictionByEvictionAPI';
        if (isEvicted && conditionOf(before, 'DisruptionTarget')?.status !== 'True')
          commit.justify(oracle, `the planner evicted ${nameOf(pod)}`, (view) => eviction(view, before));
      }
    },
  };
}

function choice(view: View, pod: Pod, to: string, wallMs: number): string | null {
  const { annotations, creationTimestamp } = pod.metadata;
  if (setting(view, 'rebalanceIntervalSeconds', 0) === 0) return 'the planner is off';
  if (!isReplaceable(pod) || annotations?.['shoal.dev/rebalance'] === 'false') return 'this pod may not be moved';
  if (predecessorOf(pod) !== undefined && wallMs - timeOf(creationTimestamp) < 3_600_000)
    return 'it was moved less than an hour ago';
  if (to === '') return null;
  const node = view.get<Node>(resources.nodes, '', to);
  if (node === null || !isReady(node)) return `${to} is not Ready`;
  // Two machines spread their replicas as soon as both are back.
  if (view.list(resources.nodes).length === 2) return null;
  const readyMs = wallMs - timeOf(conditionOf(node, 'Ready')?.lastTransitionTime);
  return readyMs >= 60_000 ? null : `${to} has not been Ready for a minute`;
}

function eviction(view: View, pod: Pod): string | null {
  const set = view.get<ReplicaSet>(resources.replicaSets, pod.metadata.namespace, ownerOf(pod)?.name);
  const siblings = set === null ? view.list<Pod>(resources.pods) : podsOwnedBy(view, set);
  const ready = siblings.filter((each) => ownerOf(each)?.uid === ownerOf(pod)?.uid && isWell(each));
  if (destinationOf(pod) !== undefined)
    return ready.some((each) => predecessorOf(each) === pod.metadata.name) ? null : 'its new pod is not ready';
  if (ready.length < 2) return 'it is no spare';
  const isAwaited = view
    .list<Pod>(resources.pods)
    .some(({ spec }) => !spec.nodeName && (spec.priority ?? 0) >= (pod.spec.priority ?? 0));
  return isAwaited ? null : 'no pod of at least its priority is waiting';
}
