// Decides when a single replica that allows two writers must stop first after all. Its new pod can only run on the node
// that has its claims, so without room there the update would wait for ever.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { conditionOf, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { isActive, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf } from '../../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Deployment, Node, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { mobilityOf } from '../../../../cluster/state/mobility.ts';
import { dependents, get, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { allowsConcurrentWriters } from '../../../../cluster/state/volumes/exclusive-claims.ts';
import { misfitsOf, shortageFor } from '../../../agents/pod/node-fit.ts';

export function needsOldPodsRoom(
  state: State,
  deployment: Deployment,
  newSet: ReplicaSet,
  oldSets: readonly ReplicaSet[],
): boolean {
  if (!allowsConcurrentWriters(deployment.spec.template) || (deployment.spec.replicas ?? 1) > 1) return false;
  const refusal = conditionOf(newSet.status?.conditions, 'ReplicaFailure');
  if (refusal !== null) {
    // The condition has no code for this, only Kubernetes' wording. A pod of the same size fits where the old one did.
    const isOverQuota = refusal.message?.includes('exceeded quota') === true;
    return (
      isOverQuota &&
      oldSets.some((set) => podsOf(state, set).some(isActive) && sameContent(sizeOf(set), sizeOf(newSet)))
    );
  }
  const pod = podsOf(state, newSet).find(awaitsRoom);
  if (pod === undefined || mobilityOf(state, pod) === 'unknown') return false;
  return oldSets.flatMap((set) => podsOf(state, set)).some((old) => isActive(old) && fitsInstead(state, pod, old));
}

export const awaitsRoom = (pod: Pod): boolean =>
  allowsConcurrentWriters(pod) &&
  isActive(pod) &&
  conditionOf(pod.status?.conditions, 'PodScheduled')?.reason === 'Unschedulable';

const sizeOf = ({ spec }: ReplicaSet): unknown => spec.template?.spec.containers.map((each) => each.resources ?? {});

/** All but room that decides where a pod may run beside others. */
const placementOf = (pod: Pod): unknown => [
  claimNamesOf(pod),
  pod.spec.affinity ?? null,
  pod.spec.topologySpreadConstraints ?? null,
];

const podsOf = (state: State, set: ReplicaSet): Pod[] =>
  dependents(state, set.metadata.uid).flatMap(({ object }) => (object.kind === 'Pod' ? [object as Pod] : []));

/** Otherwise stopping the old pod would only take the service down. */
function fitsInstead(state: State, pod: Pod, old: Pod): boolean {
  if (!sameContent(placementOf(pod), placementOf(old))) return false;
  const name = old.spec.nodeName ?? '';
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null || !isReadyNode(node)) return false;
  const labels = get(state, objectKey(resources.namespaces, '', pod.metadata.namespace ?? ''))?.metadata.labels;
  const others = podsOnNode(state, name).filter((each) => !isEnded(each) && each.metadata.uid !== old.metadata.uid);
  return misfitsOf(pod, node, labels).length === 0 && shortageFor([...others, pod], node) === null;
}
