// Lets the pods of a lone Deployment start one at a time, and has them fenced where a quorum outlasts their node.
//
// Each such pod is created with an annotation that keeps it from starting. Only this controller removes that, because a
// worker node can't see the pods of other nodes. The same write asks for the fence, so the pod never starts without it.

import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { isActive, isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf, keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import {
  awaitsTurn,
  awaitsTurnAnnotation,
  isLone,
  isReadyForTurn,
} from '../../../cluster/objects/records/applications/lone-workers.ts';
import { isReplaced } from '../../../cluster/objects/records/applications/outages.ts';
import { isLeasedWorker, withAlwaysFenced } from '../../../cluster/objects/records/nodes/fencing.ts';
import { isWorkerNode } from '../../../cluster/objects/records/nodes/workers.ts';
import type { Deployment, Node, Pod, ReplicaSet } from '../../../cluster/objects/types.ts';
import { createSubset } from '../../../cluster/state/grouping.ts';
import { mobilityOf, pinnedNodeOf } from '../../../cluster/state/mobility.ts';
import { leaseTermsOf } from '../../../cluster/state/nodes/fencing.ts';
import { hasThreeVoters } from '../../../cluster/state/nodes/servers.ts';
import { begunWith, dependents, get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change, Op } from '../../../cluster/state/types.ts';
import { deploymentNameOf } from '../../../cluster/state/volumes/exclusive-claims.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, Reconciliation } from './controller.ts';

export const loneWorkerController: ControllerDefinition = {
  name: 'lone-workers',
  component: 'deployment-controller',
  keysOf,
  startsIdle: (state) => state.objects.count(resources.replicaSets) === 0,
  *allKeys(state) {
    yield* loneKeys(state);
    for (const pod of list<Pod>(state, resources.pods)) yield (awaitsTurn(pod) && deploymentKeyOf(pod)) || '';
  },
  reconcile: (state, key) => reconcile(state, key as ObjectKey),
};

/** How often a waiting pod's predecessors are looked at, since the loss of a node need not change them. */
const recheckMs = 2_000;
/** A generated name keeps at least this much of its owner's. */
const namePrefixLength = 57;

/** Marks a new pod of `set`, if its Deployment is lone. */
export function withAwaitedTurn(state: State, set: ReplicaSet, pod: Pod): Pod {
  const key = controllerOf(set)?.kind === 'Deployment' ? deploymentKeyOf(pod) : null;
  if (key === null || loneDeploymentAt(state, key) === null) return pod;
  const annotations = { ...pod.metadata.annotations, [awaitsTurnAnnotation]: 'true' };
  // Without a grace period, a deleted pod would be gone before its container has stopped, and so give up its turn.
  const spec =
    pod.spec.terminationGracePeriodSeconds === 0 ? { ...pod.spec, terminationGracePeriodSeconds: 1 } : pod.spec;
  return { ...pod, metadata: { ...pod.metadata, annotations }, spec };
}

function reconcile(state: State, key: ObjectKey): Reconciliation {
  const pods = podsOf(state, key).filter((pod) => Boolean(pod.spec.nodeName) && !isEnded(pod));
  const waiting = pods.filter((pod) => awaitsTurn(pod) && isActive(pod));
  const deployment = loneDeploymentAt(state, key);
  if (deployment === null) return write(waiting.map((pod) => updateOp(resources.pods, pod, withTurn(pod))));

  const started = pods.filter((pod) => !awaitsTurn(pod));
  // The cluster has grown since these started, or the Deployment has become lone. A node that is down wouldn't learn of it.
  const unfenced = started.filter((pod) => isActive(pod) && lacksFence(state, pod) && isOnReadyNode(state, pod));
  if (unfenced.length > 0) return write(unfenced.map((pod) => updateOp(resources.pods, pod, withAlwaysFenced(pod))));

  if (waiting.length === 0) return nothing;
  const able = waiting.filter((pod) => isOnReadyNode(state, pod));
  // During an update, a pod whose image can't be pulled must not take the turn from one that could run.
  const next = able.find(isReadyForTurn) ?? (isUpdating(state, deployment) ? undefined : able[0]);
  if (next === undefined || started.some((pod) => holdsTurn(state, pod)))
    return { steps: [], requeueAfterMs: recheckMs };
  const allowed = withTurn(lacksFence(state, next) ? withAlwaysFenced(next) : next);
  // The others are written unchanged, so that this fails if an earlier write whose outcome is unknown gave one the turn.
  return write(waiting.map((pod) => updateOp(resources.pods, pod, pod === next ? allowed : pod)));
}

const write = (ops: readonly Op[]): Reconciliation => (ops.length === 0 ? nothing : { steps: [{ ops }] });

/** Nothing ever proves that a pod without a fence has stopped on a lost node, so it counts only until it is given up. */
function holdsTurn(state: State, pod: Pod): boolean {
  if (isOnReadyNode(state, pod) || (isActive(pod) && !isReplaced(pod))) return true;
  return leaseTermsOf(state, pod) !== null;
}

/** A pod with nowhere else to go would gain nothing from being killed. */
const lacksFence = (state: State, pod: Pod): boolean =>
  !isLeasedWorker(pod) &&
  hasThreeVoters(state) &&
  mobilityOf(state, pod) !== 'local' &&
  pinnedNodeOf({ ...pod.spec, nodeName: '' }) === null;

function withTurn(pod: Pod): Pod {
  const { [awaitsTurnAnnotation]: _, ...annotations } = pod.metadata.annotations ?? {};
  return { ...pod, metadata: { ...pod.metadata, annotations } };
}

function isUpdating(state: State, { metadata }: Deployment): boolean {
  const sets = dependents(state, metadata.uid).filter(({ object }) => object.kind === 'ReplicaSet');
  return sets.filter(({ object }) => (object as ReplicaSet).spec.replicas !== 0).length > 1;
}

function isOnReadyNode(state: State, { spec }: Pod): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', spec.nodeName ?? ''));
  return node !== null && isReadyNode(node);
}

/** By name, so that they include those of a Deployment that was deleted and created again. */
function podsOf(state: State, key: ObjectKey): readonly Pod[] {
  const { namespace, name } = splitKey(key);
  return begunWith<Pod>(state, resources.pods, namespace, `${name}-`.slice(0, namePrefixLength)).filter(
    (pod) => deploymentNameOf(pod) === name,
  );
}

function deploymentKeyOf(pod: Pod): ObjectKey | null {
  const name = deploymentNameOf(pod);
  return name === null ? null : objectKey(resources.deployments, pod.metadata.namespace ?? '', name);
}

function loneDeploymentAt(state: State, key: ObjectKey): Deployment | null {
  const deployment = get<Deployment>(state, key);
  return deployment !== null && isLone(deployment) ? deployment : null;
}

const loneDeployments = createSubset<Deployment>(resources.deployments, isLone);

const loneKeys = (state: State): ObjectKey[] =>
  loneDeployments(state)
    .values()
    .map((deployment) => keyOf(resources.deployments, deployment));

function keysOf(state: State, { key, object, previous }: Change): readonly string[] {
  const { resource } = splitKey(key);
  if (resource === resources.deployments)
    return [object, previous].some((each) => each !== null && isLone(each as Deployment)) ? [key] : [];
  // A member that has joined may be the third voter.
  if (resource === resources.nodes) return isWorkerNode(object as Node) ? [] : loneKeys(state);
  if (resource !== resources.pods) return [];
  if (!awaitsTurn(object as Pod) && loneDeployments(state).size === 0) return [];
  const owner = deploymentKeyOf(object as Pod);
  if (owner === null) return [];
  return awaitsTurn(object as Pod) || loneDeploymentAt(state, owner) !== null ? [owner] : [];
}
