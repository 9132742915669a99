// How a workload's controller makes pods: through admission, in commands of a bounded size, and slowly after
// a refusal. What always holds: two pods of one round never have the same name.

import { admitOwn } from '../../../cluster/api/admission/own.ts';
import { isWanted, Wanted } from '../../../cluster/protocol/call.ts';
import type { Callout } from '../../../cluster/protocol/call.ts';
import { deletion } from '../../../cluster/api/verbs/deletion.ts';
import { createOp, resources } from '../../../cluster/objects/objects.ts';
import type { UserInfo } from '../../../cluster/protocol/request.ts';
import { pod as podResource } from '../../../cluster/api/resources/pod/pod.ts';
import { isProblem } from '../../../cluster/protocol/status.ts';
import type { Problem } from '../../../cluster/protocol/status.ts';
import type { KubeObject, Pod, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Note, ReconcileContext, Step } from './controller.ts';
import { pinnedNodeProblem } from './pinned-node.ts';

export interface Creation {
  readonly owner: KubeObject;
  readonly template: PodTemplateSpec;
  /** The controller, as admission knows it. */
  readonly user: UserInfo;
  /** The pod that is made as the `at`th; asked again where its name is taken. */
  readonly newPod: (at: number) => Pod;
  /** The message of the event for a created pod. */
  readonly describe?: (pod: Pod) => string;
}

/** Pods of one command, so many that it stays well below what a log entry may hold. */
export function podsPerCommand(template: PodTemplateSpec): number {
  const bytes = JSON.stringify(template).length * 2 + 2_000;
  return Math.max(1, Math.min(limits.podsPerCommandMax, Math.floor(limits.entryBytesMax / 2 / bytes)));
}

/**
 * The first pod that admission refuses ends the round: the others would fare no better. A command that a
 * quota refuses makes none of its pods, though there may be room for some: then they come in few and small
 * commands, each twice as large as the last, as in Kubernetes' slow start. What there is room for is found in
 * a few rounds, and where there is none, little is written in vain.
 */
export function creations(state: State, what: Creation, count: number, context: ReconcileContext): Step[] {
  const { owner, describe = (pod: Pod): string => `Created pod: ${pod.metadata.name}` } = what;
  // A terminating namespace refuses new pods, and keeps their owner until its last pod is gone.
  const namespace = get(state, objectKey(resources.namespaces, '', owner.metadata.namespace ?? ''));
  if (namespace?.metadata.deletionTimestamp !== undefined) return [];
  const most = podsPerCommand(what.template), slow = context.refusal !== null;
  const taken = new Set<string>(), steps: Step[] = [], askedMax = slow ? 1 : limits.podsAskedMax;
  const refused: Note = { ...noteOf(owner, 'FailedCreate', 'Error creating: '), type: 'Warning' };
  const closed = count === 0 ? null : pinnedNodeProblem(state, owner, what.template);
  if (closed !== null) return [{ ops: [], refused, denied: closed }];
  let left = context.asked === true ? Math.min(count, askedMax) : count;
  while (left > 0 && !(slow && steps.length >= limits.slowStartCommands)) {
    const size = Math.min(slow ? 2 ** steps.length : most, most, left);
    left -= size;
    const { pods, denied } = admitted(state, what, size, taken, context, askedMax);
    if (pods.length > 0) {
      steps.push({
        ops: pods.map((pod) => createOp(resources.pods, pod)),
        notes: pods.map((pod) => noteOf(owner, 'SuccessfulCreate', describe(pod))),
        refused,
      });
    }
    if (denied !== null) return [...steps, { ops: [], refused, denied }];
  }
  return steps;
}

function admitted(
  state: State, what: Creation, count: number, taken: Set<string>, context: ReconcileContext,
  askedMax: number,
): { readonly pods: readonly Pod[]; readonly denied: Problem | null } {
  const pods: Pod[] = [], calls: Callout[] = [];
  for (let at = 0, waiting = 0; at < count && waiting < askedMax; at += 1) {
    const pod = admitOwn(state, podResource, freshPod(what, taken), what.user, context);
    if (isWanted(pod)) {
      calls.push(...pod.calls);
      waiting += 1;
    } else if (isProblem(pod)) return { pods, denied: pod };
    else pods.push(pod);
  }
  return { pods, denied: calls.length === 0 ? null : new Wanted(calls) };
}

/** Two pods of one round never draw the same name; a clash with an older pod is refused and drawn again. */
function freshPod({ newPod }: Creation, taken: Set<string>): Pod {
  for (const at = taken.size; ;) {
    const pod = newPod(at);
    if (taken.has(pod.metadata.name)) continue;
    taken.add(pod.metadata.name);
    return pod;
  }
}

/** Deletes the pods, in commands of a bounded size. */
export function deletions(
  owner: KubeObject, pods: readonly Pod[], { nowWallMs }: ReconcileContext,
  describe = (pod: Pod): string => `Deleted pod: ${pod.metadata.name}`,
): Step[] {
  const steps: Step[] = [];
  for (let at = 0; at < pods.length; at += limits.podsPerCommandMax) {
    const some = pods.slice(at, at + limits.podsPerCommandMax);
    steps.push({
      ops: some.flatMap((pod) => deletion(resources.pods, pod, { nowWallMs }) ?? []),
      notes: some.map((pod) => noteOf(owner, 'SuccessfulDelete', describe(pod))),
      independent: true,
      refused: { ...noteOf(owner, 'FailedDelete', 'Error deleting: '), type: 'Warning' },
    });
  }
  return steps;
}

export const noteOf = (object: KubeObject, reason: string, message: string): Note =>
  ({ object, type: 'Normal', reason, message });
