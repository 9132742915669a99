// Creates a StatefulSet's pods, each after its claims exist.

import { pod as podResource } from '../../../../cluster/api/resources/pod/pod.ts';
import { validateMetadata } from '../../../../cluster/api/write/metadata.ts';
import { alreadyExists, invalid } from '../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../cluster/protocol/status.ts';
import { controllerUser } from '../../../../cluster/api/admission/own.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { workloadLimits } from '../../../../cluster/limits/workloads.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { StatefulSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { ReconcileContext, Step } from '../controller.ts';
import { creations, noteOf } from '../pod-creation.ts';
import type { Creation } from '../pod-creation.ts';
import { withRecordedLeakKeptInPlace } from '../replacement.ts';
import { warningOf } from '../steps.ts';
import { claimCreation } from '../volume/claim-creation.ts';
import { claimsOfOrdinal } from './claims.ts';
import { awaitsUpdate, isBelowPartition, isWanted, newStatefulPod, podName } from './identity.ts';
import type { PodsByOrdinal } from './plan.ts';
import type { Versions } from './versions.ts';
import { markAlwaysFenced } from '../../../../cluster/objects/records/nodes/fencing.ts';

const user = controllerUser('statefulset-controller');

/** Creates the claims of the new `ordinals`, and any that were deleted while their pod was pending. */
export function claimSteps(
  state: State,
  set: StatefulSet,
  pods: PodsByOrdinal,
  ordinals: readonly number[],
  context: ReconcileContext,
): readonly Step[] {
  const pending = [...pods]
    .filter(([ordinal, pod]) => isWanted(set, ordinal) && isActive(pod) && pod.status?.phase === 'Pending')
    .map(([ordinal]) => ordinal);
  const missing = [...pending, ...ordinals].flatMap((ordinal) =>
    claimsOfOrdinal(state, set, ordinal).missing.map((template) => ({ ordinal, template })),
  );
  return missing.slice(0, workloadLimits.writesPerRoundMax).map(({ ordinal, template }) => {
    const where = `Pod ${podName(set, ordinal)} in StatefulSet ${set.metadata.name}`;
    return {
      ...claimCreation(state, set.metadata.namespace ?? '', template, user, context),
      notes: [noteOf(set, 'SuccessfulCreate', `create Claim ${template.metadata?.name} ${where} success`)],
      refused: warningOf(set, 'FailedCreate', `create Claim ${template.metadata?.name} for ${where} failed error: `),
    };
  });
}

export function podCreationSteps(
  state: State,
  set: StatefulSet,
  ordinals: readonly number[],
  versions: Versions,
  context: ReconcileContext,
  currentReplicas = 0,
): readonly Step[] {
  const action = (pod: Pod): string => `create Pod ${pod.metadata.name} in StatefulSet ${set.metadata.name}`;
  const pods: Pod[] = [],
    failures: Step[] = [];
  for (const ordinal of ordinals) {
    const { missing, stale } = claimsOfOrdinal(state, set, ordinal);
    const namesake = get(state, objectKey(resources.pods, set.metadata.namespace ?? '', podName(set, ordinal)));
    if (missing.length > 0 || stale || (namesake !== null && isDeleting(namesake))) continue;
    const version =
      isBelowPartition(set, ordinal) || awaitsUpdate(set, ordinal, currentReplicas)
        ? versions.current
        : versions.update;
    const pod = newStatefulPod(set, ordinal, version, context);
    const denied = namesake === null ? metadataProblem(pod) : alreadyExists(podResource, pod.metadata.name);
    if (denied === null) pods.push(markAlwaysFenced(pod));
    else failures.push({ ops: [], denied, refused: warningOf(set, 'FailedCreate', `${action(pod)} failed error: `) });
  }
  const creation: Creation = {
    owner: set,
    template: set.spec.template,
    user,
    newPod: (position) => withRecordedLeakKeptInPlace(state, pods[position] as Pod, context.nowWallMs),
    describe: (pod) => `${action(pod)} successful`,
  };
  return [...creations(state, creation, pods.length, context), ...failures.slice(0, 1)];
}

/** The set's name is part of two labels, which a long name makes invalid. */
function metadataProblem(pod: Pod): Problem | null {
  const causes = validateMetadata(pod, null, podResource);
  return causes.length === 0 ? null : invalid(podResource, pod.metadata.name, causes);
}
