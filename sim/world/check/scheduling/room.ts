// The oracle of room that is made for a pod: who goes for it could not have stayed, and what was made free is
// not given to a pod that matters less, or others would have to go again. Judged from the committed history.
// What always holds: whoever may have been counted on the node, or on the way to it, is counted here too.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { get, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Op } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { isOver } from '../facts/phases.ts';
import { holds, nodeOf, priorityOf, promiseOf, takesRoom } from './places.ts';
import type { Places } from './places.ts';
import { makesRoom } from './preemption.ts';

export interface RoomOracle {
  /** A command of the leader's actors, refused ones too. `seen`: up to where they had seen everything. */
  applied(seen: number, state: State, ops: readonly Op[], changes: readonly Change[]): void;
}

/** Somebody could have stayed, unless one of these pods was on its way to the same node. */
interface Doubt {
  readonly text: string; readonly node: string; readonly pods: ReadonlySet<string>; readonly sinceMs: number;
}

/** By then whatever was on its way to a node has been tried in the log. */
const doubtMs = 5_000;

export function createRoomOracle(
  report: Report, history: Pick<History, 'objectAt'>, places: Places, nowMs: () => number,
): RoomOracle {
  let doubts: Doubt[] = [];
  /** By uid of a pod that waits: who was given its room. */
  const stolen = new Map<string, string>();
  /** By uid: when somebody last tried to place it, in vain or not. */
  const tried = new Map<string, number>();

  /** Its node has been told to end it since before this was decided. */
  const wasLeaving = (seen: number, { metadata }: Pod): boolean => {
    const key = objectKey(resources.pods, metadata.namespace ?? '', metadata.name);
    const then = history.objectAt(key, seen);
    return then?.metadata.uid === metadata.uid && then.metadata.deletionTimestamp !== undefined;
  };

  /** These pods have to leave this node together. */
  function checkNeed(seen: number, state: State, name: string, leaving: readonly Pod[]): void {
    const node = get<Node>(state, objectKey(resources.nodes, '', name)), around = places.waited(seen);
    const least = Math.min(...leaving.map(priorityOf));
    const [one, second] = around.filter(({ until, pod }) =>
      until === Infinity && promiseOf(pod) === name && priorityOf(pod) > least);
    if (node === null || one === undefined || second !== undefined) return;
    const theft = stolen.get(one.pod.metadata.uid);
    if (theft !== undefined) report('makes-room-in-need', `${theft}, so more pods had to be preempted`);
    const gone = new Set(leaving.map(({ metadata }) => metadata.uid));
    const there = (places.taken(state, seen).get(name) ?? []).filter((pod) => !gone.has(pod.metadata.uid)
      && (priorityOf(pod) >= priorityOf(one.pod) || !wasLeaving(seen, pod)));
    const others = around.filter((each) => each !== one).map(({ pod }) => pod);
    const coming = others
      .filter((pod) => promiseOf(pod) === name || (tried.get(pod.metadata.uid) ?? 0) > seen);
    const spared = leaving.find((pod) => holds(node, one.pod, [...there, ...coming, pod]));
    if (spared === undefined) return;
    const text = `${spared.metadata.name} was preempted on ${name} for ${one.pod.metadata.name} at revision `
      + `${state.revision}, although both would fit`;
    if (holds(node, one.pod, [...there, ...others, spared])) report('makes-room-in-need', text);
    const pods = new Set(others.map(({ metadata }) => metadata.uid));
    doubts.push({ text, node: name, pods, sinceMs: nowMs() });
  }

  /** `pod` is placed where somebody else may have been promised room. */
  function checkKept(seen: number, state: State, pod: Pod): void {
    const node = get<Node>(state, objectKey(resources.nodes, '', nodeOf(pod)));
    for (const { pod: one, until, promisedAt } of node === null ? [] : places.waited(seen)) {
      const { uid, name } = one.metadata, matters = priorityOf(one);
      const isPromised = until === Infinity && promiseOf(one) === nodeOf(pod) && promisedAt <= seen;
      // Whoever was on the way to another node needed no room here.
      if (!isPromised || matters <= priorityOf(pod) || (tried.get(uid) ?? 0) > seen) continue;
      const lesser = podsOnNode(state, nodeOf(pod))
        .filter((each) => !isOver(each) && priorityOf(each) < matters);
      if (node === null || !takesRoom(node, pod, one, lesser)) continue;
      stolen.set(uid, `${pod.metadata.name} was bound to ${nodeOf(pod)} at revision ${state.revision}, and took the `
        + `room that preemption had freed for ${name}`);
    }
  }

  function noteTries({ revision }: State, ops: readonly Op[]): void {
    for (const op of ops) {
      if (op.op !== 'update' || splitKey(op.key as ObjectKey).resource !== resources.pods) continue;
      const { metadata: { uid }, spec } = op.object as Pod;
      if ((spec.nodeName ?? '') === '') continue;
      tried.set(uid, revision);
      stolen.delete(uid);
      doubts = doubts.filter(({ node, pods }) => node !== spec.nodeName || !pods.has(uid));
    }
    const [oldest] = doubts;
    if (oldest !== undefined && nowMs() - oldest.sinceMs > doubtMs) report('makes-room-in-need', oldest.text);
  }

  return {
    applied(seen, state, ops, changes) {
      noteTries(state, ops);
      const leaving = new Map<string, Pod[]>();
      for (const { key, object, previous } of changes) {
        if (splitKey(key).resource !== resources.pods || previous === null) continue;
        const pod = object as Pod, before = previous as Pod;
        if (nodeOf(before) === '' && nodeOf(pod) !== '') checkKept(seen, state, pod);
        if (!makesRoom(pod) || makesRoom(before)) continue;
        leaving.set(nodeOf(pod), [...leaving.get(nodeOf(pod)) ?? [], before]);
      }
      for (const [name, pods] of leaving) checkNeed(seen, state, name, pods);
    },
  };
}
