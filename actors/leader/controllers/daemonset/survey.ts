// What the leader remembers of a DaemonSet's nodes, so that a round looks only at those where something is left to do.
//
// A node is settled if it should run the daemon, and has one pod, which is up to date and available. It stays so until
// the node, a pod on it or the DaemonSet changes. A node that has no pod and should have none isn't remembered.

import { objectKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { asOperatorsSeeIt } from '../../../../cluster/objects/conditions.ts';
import type { DaemonSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { awaitedNode } from '../../../../cluster/state/backups/restore.ts';
import { claimable, get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { isAvailable, revisionOfPod } from '../workload-status.ts';
import { targetNode } from './placement.ts';
import type { Slot } from './placement.ts';

export interface Survey {
  /** The DaemonSet and the generation for which this holds. */
  readonly version: string;
  /** The revision of the settled nodes' pods. */
  hash: string;
  /** From a node's name to its pod. */
  readonly settled: Map<string, ObjectKey>;
  /** From a node's name to the pods that may be meant for it. */
  readonly open: Map<string, Set<ObjectKey>>;
}

export const versionOf = ({ metadata }: DaemonSet): string => `${metadata.uid} ${metadata.generation}`;

/** A survey in which every node is open. */
export function startSurvey(state: State, set: DaemonSet): Survey {
  const survey = { version: versionOf(set), hash: '', settled: new Map(), open: new Map() };
  for (const { metadata } of list(state, resources.nodes)) reopen(survey, metadata.name);
  for (const pod of claimable<Pod>(state, resources.pods, set)) reopenFor(survey, pod);
  return survey;
}

export function reopen({ settled, open }: Survey, node: string): Set<ObjectKey> {
  const pods = open.get(node) ?? new Set<ObjectKey>();
  const settledPod = settled.get(node);
  if (settledPod !== undefined) pods.add(settledPod);
  settled.delete(node);
  open.set(node, pods);
  return pods;
}

export function reopenFor(survey: Survey, pod: Pod): void {
  reopen(survey, targetNode(pod)).add(keyOf(resources.pods, pod));
}

/** The open nodes that exist, and the pods for all open nodes. Both are sorted by key. */
export function openObjects(state: State, { open }: Survey): { readonly nodes: Node[]; readonly pods: Pod[] } {
  const names = [...open.keys()].sort();
  const keys = [...new Set(open.values().flatMap((pods) => pods))].sort();
  return {
    nodes: names.flatMap((name) => get<Node>(state, objectKey(resources.nodes, '', name)) ?? []),
    pods: keys.flatMap((key) => get<Pod>(state, key) ?? []).filter((pod) => open.has(targetNode(pod))),
  };
}

/** Takes in the slots of all open nodes, and returns those that stay open. */
export function settle(
  state: State,
  survey: Survey,
  set: DaemonSet,
  slots: readonly Slot[],
  nowWallMs: number,
): Slot[] {
  const isDone = (pod: Pod): boolean =>
    revisionOfPod(pod) === survey.hash &&
    [pod, asOperatorsSeeIt(pod)].every((each) => isAvailable(set, each, nowWallMs));
  const isSettled = ({ node, wanted, down, pods }: Slot): boolean =>
    wanted && down !== true && pods.length === 1 && pods.every(isDone) && awaitedNode(state, node) === null;
  const unsettled: Slot[] = [];
  survey.open.clear();
  for (const slot of slots) {
    const keys = slot.pods.map((pod) => keyOf(resources.pods, pod));
    if (isSettled(slot)) {
      survey.settled.set(slot.node, keys[0] as ObjectKey);
    } else if (slot.wanted || keys.length > 0) {
      survey.open.set(slot.node, new Set(keys));
      unsettled.push(slot);
    }
  }
  return unsettled;
}
