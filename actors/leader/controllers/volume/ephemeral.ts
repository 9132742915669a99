// Creates a claim for each ephemeral volume of a pod. The pod owns the claim, so both are deleted together.

import { controllerUser } from '../../../../cluster/api/admission/own.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { workloadLimits } from '../../../../cluster/limits/workloads.ts';
import { at, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { controllerOf, keyOf, ownerReference, resources } from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { claimKey, ephemeralClaimName, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { ClaimTemplate } from '../../../../cluster/objects/kinds/workloads.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { warningOf } from '../steps.ts';
import { claimCreation } from './claim-creation.ts';

const user = controllerUser('ephemeral-volume-controller');

export const ephemeralClaimController: ControllerDefinition = {
  name: 'ephemeral-volume',
  component: 'ephemeral_volume',
  keysOf(state, { type, key, object }) {
    const { resource, namespace, name } = splitKey(key);
    if (resource === resources.pods) return type === 'ADDED' && hasEphemeralVolume(object as Pod) ? [key] : [];
    if (resource !== storage.claims || type !== 'DELETED') return [];
    // The claim's name is the pod's name, a dash and the volume's name, and both may contain dashes.
    return [...name.matchAll(/-/g)]
      .map((dash) => objectKey(resources.pods, namespace, name.slice(0, dash.index)))
      .filter((podKey) => get(state, podKey) !== null);
  },
  *allKeys(state) {
    for (const pod of list<Pod>(state, resources.pods)) yield hasEphemeralVolume(pod) ? keyOf(resources.pods, pod) : '';
  },
  reconcile,
};

const hasEphemeralVolume = (pod: Pod): boolean =>
  listAt(pod.spec, 'volumes').some((volume) => at(volume, 'ephemeral') !== undefined);

function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
  const pod = get<Pod>(state, key as ObjectKey);
  if (pod === null || !isActive(pod)) return nothing;
  const { namespace = '' } = pod.metadata;
  const steps: Step[] = [],
    notes: Note[] = [];
  for (const volume of listAt(pod.spec, 'volumes')) {
    const template = at(volume, 'ephemeral.volumeClaimTemplate') as ClaimTemplate | undefined;
    if (template === undefined) continue;
    const volumeName = textAt(volume, 'name');
    const name = ephemeralClaimName(pod, volumeName);
    const stored = get(state, claimKey(namespace, name));
    const failure = (why: string): Note => warningOf(pod, 'FailedBinding', `ephemeral volume ${volumeName}: ${why}`);
    if (stored === null) {
      const metadata = { ...template.metadata, name, ownerReferences: [ownerReference(pod)] };
      const step = claimCreation(state, namespace, { metadata, spec: template.spec }, user, context);
      steps.push({ ...step, refused: failure(`create PVC ${name}: `) });
    } else if (controllerOf(stored)?.uid !== pod.metadata.uid) {
      const podName = `${namespace}/${pod.metadata.name}`;
      notes.push(failure(`PVC ${namespace}/${name} was not created for pod ${podName} (pod is not owner)`));
    }
  }
  return { steps: steps.slice(0, workloadLimits.writesPerRoundMax), notes };
}
