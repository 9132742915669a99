// Decides when a single replica with a claim must stop before its new pod is placed. That pod can only run on the node
// that has the claim, so without room there the update would wait for ever.

import { withDefaultLimits } from '../../../../cluster/api/admission/limitranger.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { conditionOf, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { isActive, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf } from '../../../../cluster/objects/kinds/storage.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Deployment, Node, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { mobilityOf } from '../../../../cluster/state/mobility.ts';
import { dependents, get, podsOnNode } from '../../../../cluster/state/query.ts';
import { quotaRefusal } from '../../../../cluster/state/quota.ts';
import type { State } from '../../../../cluster/state/state.ts';
import {
  allowsConcurrentWriters,
  hasSingleWriter,
  isSingleReplica,
} from '../../../../cluster/state/volumes/exclusive-claims.ts';
import { misfitsOf, shortageFor } from '../../../agents/pod/node-fit.ts';
import type { ReconcileContext } from '../controller.ts';
import { podFromTemplate } from '../pod-template.ts';

export function needsOldPodsRoom(
  state: State,
  deployment: Deployment,
  newSet: ReplicaSet,
  oldSets: readonly ReplicaSet[],
  context: ReconcileContext,
): boolean {
  if ((deployment.spec.replicas ?? 1) > 1) return false;
  if (!hasSingleWriter(state, deployment) && !allowsConcurrentWriters(deployment.spec.template)) return false;
  const olds = oldSets.flatMap((set) => podsOf(state, set)).filter(isActive);
  const refusal = conditionOf(newSet.status?.conditions, 'ReplicaFailure');
  if (refusal !== null) {
    // The condition has no code for this, only Kubernetes' wording.
    if (refusal.message?.includes('exceeded quota') !== true) return false;
    const refused = withDefaultLimits(state, podFromTemplate(newSet, newSet.spec.template, context));
    const key = keyOf(resources.pods, refused);
    return olds.some((old) => quotaRefusal(state, key, old, refused) === null && fitsInstead(state, refused, old));
  }
  const pod = podsOf(state, newSet).find(awaitsRoom);
  if (pod === undefined || mobilityOf(state, pod) === 'unknown') return false;
  return olds.some((old) => lacksRoomBeside(state, pod, old) && fitsInstead(state, pod, old));
}

export const awaitsRoom = (pod: Pod): boolean =>
  (isSingleReplica(pod) || allowsConcurrentWriters(pod)) &&
  isActive(pod) &&
  conditionOf(pod.status?.conditions, 'PodScheduled')?.reason === 'Unschedulable';

/** All but room that decides where a pod may run beside others. */
const placementOf = (pod: Pod): unknown => [
  claimNamesOf(pod),
  pod.spec.affinity ?? null,
  pod.spec.topologySpreadConstraints ?? null,
];

const podsOf = (state: State, set: ReplicaSet): Pod[] =>
  dependents(state, set.metadata.uid).flatMap(({ object }) => (object.kind === 'Pod' ? [object as Pod] : []));

function nodeOf(state: State, { spec }: Pod): Node | null {
  return get<Node>(state, objectKey(resources.nodes, '', spec.nodeName ?? ''));
}

const podsOn = (state: State, node: Node): Pod[] =>
  podsOnNode(state, node.metadata.name).filter((each) => !isEnded(each));

/** A pod that is placed like the old one can lack nothing else. Any other may be unschedulable for its own reasons. */
function lacksRoomBeside(state: State, pod: Pod, old: Pod): boolean {
  if (sameContent(placementOf(pod), placementOf(old))) return true;
  const node = nodeOf(state, old);
  return node !== null && shortageFor([...podsOn(state, node), pod], node) !== null;
}

/** Otherwise stopping the old pod would only take the service down. */
function fitsInstead(state: State, pod: Pod, old: Pod): boolean {
  const node = nodeOf(state, old);
  if (node === null || !isReadyNode(node)) return false;
  const labels = get(state, objectKey(resources.namespaces, '', pod.metadata.namespace ?? ''))?.metadata.labels;
  const others = podsOn(state, node).filter((each) => each.metadata.uid !== old.metadata.uid);
  return misfitsOf(pod, node, labels).length === 0 && shortageFor([...others, pod], node) === null;
}
