// The applications that can't spare their pods on one node, and would not get them back elsewhere if it failed.

import { isReady } from '../../../cluster/objects/conditions.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { matchesNodeAffinity } from '../../../cluster/objects/kinds/node-affinity.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { fenceAnnotation } from '../../../cluster/objects/records/nodes/fencing.ts';
import { nodeMemories } from '../../../cluster/objects/records/memory/memory-estimates.ts';
import { isReplaced } from '../../../cluster/objects/records/applications/outages.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import type { Dependency, RoomLeft } from '../../../cluster/protocol/dependencies.ts';
import {
  describingObject,
  needsIn,
  servingWorkloads,
  subjectOf,
  workloadOf,
} from '../../../cluster/state/applications/applications.ts';
import type { ServingWorkload } from '../../../cluster/state/applications/applications.ts';
import { leaseTermsOf } from '../../../cluster/state/nodes/fencing.ts';
import { homeOf, mobilityOf, persistentVolumesOf, pinnedNodeOf } from '../../../cluster/state/mobility.ts';
import { dependents, get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { ownerKey } from '../../leader/controllers/garbage.ts';
import { toleratedSeconds } from '../../leader/node/eviction-rules.ts';
import {
  canReschedule,
  createRescheduler,
  isPassing,
  schedulerInputs,
  steadyViewOf,
  unreachableTaint,
} from './rescheduling.ts';
import { gpuDependency } from './gpus.ts';
import { roomAfterWorstFailure } from './room.ts';
import type { Refusal } from '../../leader/scheduler/promise.ts';
import { workloads as workloadResources } from '../../../cluster/objects/kinds/workloads.ts';
import { directController, isBuiltIn } from '../../../cluster/objects/kinds/applications.ts';
import { isStated, replicasToServe } from '../../../cluster/objects/kinds/needs.ts';
import type { Needs } from '../../../cluster/objects/kinds/needs.ts';
import { serversIn } from '../../../cluster/state/nodes/servers.ts';
import { cordonOwnerOf } from '../../../cluster/objects/records/nodes/chores.ts';

export interface Cause extends Pick<Dependency, 'fix' | 'isChosen' | 'missingBytes'> {
  readonly why: string;
}

export interface NeedyWorkload extends ServingWorkload {
  readonly needs: Needs;
  /** The object from which `needs` was read. */
  readonly object: KubeObject | null;
}

/** Comparisons of a pod with a node in one answer. Only a cluster that is too large to reschedule can use them up. */
const affinityChecksMax = 100_000;
/** With more pods than this, applications are only looked at for one node at a time. */
const scannedPodsMax = 5_000;

const isTooLarge = ({ objects }: State): boolean => objects.count(resources.pods) > scannedPodsMax;

export function podDependencies(state: State, policy?: SchedulingPolicy, node?: string): readonly Dependency[] {
  if (isTooLarge(state)) return outagesAmong(state, workloadsAround(state, node), policy);
  const cache = cacheFor(state);
  if (cache.outages === undefined || cache.outages.policy !== policy)
    cache.outages = { policy, found: outagesAmong(state, cache.workloads, policy) };
  return cache.outages.found;
}

/**
 * The workloads that a node's failure would leave below their disruption budget, or waiting for their operator. These
 * dependencies raise no alarm. Maintenance commands ignore them, since maintenance moves pods one at a time and waits
 * for each replacement.
 */
export function failureOnlyDependencies(state: State, policy?: SchedulingPolicy): readonly Dependency[] {
  if (isTooLarge(state)) return [];
  const cache = cacheFor(state);
  if (cache.failureOnly === undefined || cache.failureOnly.policy !== policy)
    cache.failureOnly = {
      policy,
      found: [...leftToOperators(state, cache.workloads), ...breachesAmong(state, cache.workloads, policy)],
    };
  return cache.failureOnly.found;
}

export function roomLeft(state: State): RoomLeft | null {
  if (!canReschedule(state) || state.objects.count(nodeMemories) === 0) return null;
  const isTied = ({ spec }: Pod): boolean => pinnedNodeOf({ ...spec, nodeName: '' }) !== null;
  const moves = (pod: Pod): boolean =>
    isPlaced(pod) && mobilityOf(state, pod) !== 'local' && whyItStays(state, pod, isTied) === null;
  return (cacheFor(state).room ??= roomAfterWorstFailure(steadyViewOf(state), moves));
}

/** All workloads, or none if the cluster is too large to check every application. */
export const allWorkloads = (state: State): readonly NeedyWorkload[] =>
  isTooLarge(state) ? [] : cacheFor(state).workloads;

interface Answer {
  readonly policy: SchedulingPolicy | undefined;
  readonly found: readonly Dependency[];
}

/** The status is read far more often than these inputs change. */
interface Cache {
  readonly inputs: readonly unknown[];
  readonly workloads: readonly NeedyWorkload[];
  sole?: readonly Pod[];
  room?: RoomLeft | null;
  outages?: Answer;
  failureOnly?: Answer;
}

const caches = new WeakMap<readonly Pod[], Cache>();

function cacheFor(state: State): Cache {
  const pods = list<Pod>(state, resources.pods);
  const inputs = [
    ...schedulerInputs,
    resources.replicaSets,
    workloadResources.daemonSets,
    resources.podDisruptionBudgets,
  ].map((resource) => list(state, resource));
  const known = caches.get(pods);
  const isCurrent =
    known !== undefined &&
    known.inputs.every((input, at) => input === inputs[at]) &&
    known.workloads.every((each) => each.object === describingObject(state, each));
  if (isCurrent) return known;
  const cache = { inputs, workloads: withNeeds(state, pods) };
  caches.set(pods, cache);
  return cache;
}

/**
 * Groups pods by workload, with the replicas that each needs. A DaemonSet is included only if its annotation requires
 * replicas, because its pod on a failed node normally needs no replacement.
 */
function withNeeds(state: State, pods: readonly Pod[]): NeedyWorkload[] {
  return servingWorkloads(state, pods)
    .map((each) => ({ ...each, needs: needsIn(state, each), object: describingObject(state, each) }))
    .filter(({ workload, needs }) => workload.kind !== 'DaemonSet' || needs.source === 'annotation');
}

/** The workloads that have a pod on this node. */
function workloadsAround(state: State, node: string | undefined): NeedyWorkload[] {
  const own = node === undefined ? [] : podsOnNode(state, node);
  const siblings = [...new Set(own.map(ownerUid))]
    .flatMap((uid) => dependents(state, uid))
    .flatMap(({ object }) => (object.kind === 'Pod' ? (object as Pod) : []));
  return withNeeds(state, [...new Set([...own, ...siblings])]);
}

function outagesAmong(state: State, workloads: readonly NeedyWorkload[], policy?: SchedulingPolicy): Dependency[] {
  const needsSeveral = new Set(
    workloads.filter(({ needs }) => replicasToServe(needs) > 1).map(({ workload }) => subjectOf(workload)),
  );
  return findDependencies(state, soleAmong(state, workloads), policy, (subject) =>
    needsSeveral.has(subject) ? "can't spare its pods" : 'runs only',
  );
}

function breachesAmong(state: State, workloads: readonly NeedyWorkload[], policy?: SchedulingPolicy): Dependency[] {
  const pods = workloads
    .filter(({ needs }) => needs.source === 'budget' && needs.replicas > 1)
    .flatMap((each) => unsparedPods(state, each, each.needs.replicas));
  const found = findDependencies(state, pods, policy, () => 'would fall below its disruption budget without its pods');
  return found.map((each) => ({ ...each, isChosen: true }));
}

/**
 * Finds workloads whose lost pods only their operator can replace. Shoal can't guarantee that the operator will do so.
 */
function leftToOperators(state: State, workloads: readonly NeedyWorkload[]): Dependency[] {
  const cause = {
    why: 'only its operator can replace a pod',
    fix: 'Run more replicas, on other nodes.',
    isChosen: true,
  };
  return workloads
    .filter(({ pods: [pod] }) => !isBuiltIn(directController(pod)))
    .flatMap((each) => {
      const pods = unsparedPods(state, each, isStated(each.needs) ? each.needs.replicas : 1);
      const oneForEachNode = new Map(pods.map((pod) => [pod.spec.nodeName, pod]));
      return [...oneForEachNode.values()].map((pod) => dependencyOf(state, pod, cause, () => "can't spare its pods"));
    });
}

/**
 * Reports the pods in `sole` that couldn't be replaced if their node failed. `relationOf` returns the verb phrase for
 * the message "Deployment web … on NODE".
 */
function findDependencies(
  state: State,
  sole: readonly Pod[],
  policy: SchedulingPolicy | undefined,
  relationOf: (subject: string) => string,
): Dependency[] {
  const nodes = serversIn(state);
  const reschedule = canReschedule(state) ? createRescheduler(state, policy) : null;
  const cordoned = nodes.filter(({ spec }) => spec?.unschedulable === true);
  const rescheduleUncordoned = cordoned.length > 0 ? createRescheduler(state, policy, cordoned) : null;
  let checks = 0;
  const isTied = ({ spec }: Pod): boolean =>
    nodes.length > 1 &&
    (spec.nodeSelector ?? spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution) !== undefined &&
    !nodes.some(
      (node) =>
        ++checks > affinityChecksMax || (node.metadata.name !== spec.nodeName && matchesNodeAffinity(spec, node)),
    );

  return [...Map.groupBy(sole, ({ spec }) => spec.nodeName ?? '')].flatMap(([node, pods]) => {
    const causes = new Map(pods.map((pod) => [pod, whyItStays(state, pod, isTied)]));
    const moving = pods.filter((pod) => causes.get(pod) === null);
    if (reschedule !== null && moving.length > 0) {
      // Replacements for other applications compete for the room, and may come first.
      const rivals = podsOnNode(state, node).filter(
        (pod) => isPlaced(pod) && !isPassing(state, pod) && !causes.has(pod) && whyItStays(state, pod, isTied) === null,
      );
      const placements = reschedule(node, [...rivals, ...moving]);
      const placed = Map.groupBy(
        [...placements.keys()].filter((pod) => placements.get(pod) === null),
        ownerUid,
      );
      let uncordoned: typeof placements | undefined;
      for (const [uid, needed] of Map.groupBy(moving, ownerUid)) {
        const homeless = needed.find((pod) => placements.get(pod) !== null);
        if (homeless === undefined || (placed.get(uid)?.length ?? 0) >= needed.length) continue;
        uncordoned ??= rescheduleUncordoned?.(node, [...rivals, ...moving]);
        const wouldFit = uncordoned?.get(homeless) === null;
        causes.set(homeless, wouldFit ? heldByCordons(cordoned) : noRoom(placements.get(homeless) as Refusal));
      }
    }
    const found = [...causes].flatMap(([pod, cause]) =>
      cause === null ? [] : dependencyOf(state, pod, cause, relationOf),
    );
    return [...new Map(found.map((each) => [each.subject, each])).values()];
  });
}

const ownerUid = (pod: Pod): string => (controllerOf(pod) ?? pod.metadata).uid;

const isPlaced = (pod: Pod): boolean =>
  Boolean(pod.spec.nodeName) && isActive(pod) && !isReplaced(pod) && controllerOf(pod)?.kind !== 'DaemonSet';

/**
 * For each node, the pods that their application would need replaced in order to serve. Pods that run to completion
 * serve nobody, and a pod with a local volume is reported with its data.
 */
export function soleReplicas(state: State, node?: string): readonly Pod[] {
  if (isTooLarge(state)) return soleAmong(state, workloadsAround(state, node));
  const cache = cacheFor(state);
  return (cache.sole ??= soleAmong(state, cache.workloads));
}

const soleAmong = (state: State, workloads: readonly NeedyWorkload[]): Pod[] =>
  workloads.flatMap((each) => unsparedPods(state, each, replicasToServe(each.needs)));

/** For each node, the workload's pods that must be replaced if that node fails, to get back to `needed` ready replicas. */
function unsparedPods(state: State, workload: ServingWorkload, needed: number): Pod[] {
  const placed = workload.pods.filter(({ spec }) => spec.nodeName);
  const ready = placed.filter((pod) => isReady(pod) && !isPassing(state, pod));
  const pods = ready.length > 0 ? ready : placed;
  const spare = Math.max(0, pods.length - needed);
  const hasLocalVolume = (pod: Pod): boolean =>
    persistentVolumesOf(state, pod).some((volume) => volume !== null && homeOf(volume) !== null);
  return [...Map.groupBy(pods, ({ spec }) => spec.nodeName).values()]
    .flatMap((together) => together.slice(spare))
    .filter((pod) => !hasLocalVolume(pod));
}

export function ownerOf(state: State, pod: Pod): KubeObject | null {
  const owner = controllerOf(pod);
  const key = owner && ownerKey(state, owner, pod);
  return key === null ? null : get(state, key);
}

/** What in its own definition keeps the pod from being replaced elsewhere. Null if nothing does. */
export function whyItStays(state: State, pod: Pod, isTied: (pod: Pod) => boolean): Cause | null {
  const chosen = (why: string, fix: string): Cause => ({ why, fix, isChosen: true });
  const owner = controllerOf(pod);
  if (owner === null) return chosen('no controller would replace it', 'Run it with `kubectl create deployment`.');
  if (owner.kind === 'DaemonSet') return chosen('a DaemonSet has one pod on each node', 'Add a node with `shoal add`.');
  if (isTied(pod) || textAt(ownerOf(state, pod), 'spec.template.spec.nodeName') !== '')
    return chosen(
      'it is tied to that node',
      'Loosen its placement, or make another node match with `kubectl label node`.',
    );
  const gpu = gpuDependency(state, pod);
  if (gpu !== null) return gpu;
  if (leaseTermsOf(state, pod) !== null) return null;
  if (owner.kind === 'StatefulSet')
    return chosen(
      'its pod is replaced only once it is known to have stopped',
      `Add the annotation \`${fenceAnnotation}: "30"\` to its pod template.`,
    );
  return toleratedSeconds(pod.spec.tolerations, unreachableTaint) === Infinity
    ? chosen('it tolerates an unreachable node forever', 'Give that toleration `tolerationSeconds`.')
    : null;
}

const noRoom = ({ message, missingBytes }: Refusal): Cause => ({
  why: `it fits on no other node (${message.replace(/\.$/, '')})`,
  fix: 'Make room for it, or add a node with `shoal add`.',
  isChosen: false,
  ...(missingBytes !== undefined && { missingBytes }),
});

function heldByCordons(cordoned: readonly Node[]): Cause {
  const names = cordoned.map(({ metadata }) => metadata.name);
  const isChores = cordoned.some((node) => cordonOwnerOf(node) !== undefined);
  return {
    why: `it fits on no other node until the cordon on ${names.join(', ')} has ended`,
    fix: isChores
      ? 'Finish or cancel the chore that `shoal chore` lists.'
      : `Run \`kubectl uncordon ${names.join(' ')}\`.`,
    isChosen: false,
  };
}

function dependencyOf(
  state: State,
  pod: Pod,
  { why, ...advice }: Cause,
  relationOf: (subject: string) => string,
): Dependency {
  const workload = workloadOf(state, pod);
  const { kind, namespace, name } = workload;
  const subject = subjectOf(workload);
  const node = pod.spec.nodeName ?? '';
  const message = `${kind} ${namespace}/${name} ${relationOf(subject)} on ${node}, and ${why}.`;
  return { node, kind: 'pod', subject, namespace, message, ...advice };
}
