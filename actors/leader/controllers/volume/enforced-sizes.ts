// Stops the pods that write to a local volume which has outgrown an enforced size. Admission refuses their successors.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { textAt } from '../../../../cluster/objects/fields.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { enforcesSizes, overflowOf } from '../../../../cluster/state/volumes/enforced-sizes.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { warningOf } from '../steps.ts';

/** The pod goes on writing meanwhile, so it doesn't get its own grace period. */
const graceSeconds = 1;

export const enforcedSizesController: ControllerDefinition = {
  name: 'enforced-sizes',
  component: 'persistentvolume-controller',
  keysOf: (state, change) => keysFor(state, [namespaceOf(change)]),
  allKeys,
  startsIdle: (state) => allKeys(state).length === 0,
  reconcile,
};

const keysFor = (state: State, namespaces: readonly string[]): ObjectKey[] =>
  namespaces.filter((name) => enforcesSizes(state, name)).map((name) => objectKey(resources.namespaces, '', name));

function allKeys(state: State): ObjectKey[] {
  const names = list(state, resources.namespaces).map(({ metadata }) => metadata.name);
  return keysFor(state, names);
}

/** Empty if the change can't matter. */
function namespaceOf({ key, type, object }: Change): string {
  const { resource, namespace, name } = splitKey(key);
  if (resource === storage.volumes) return textAt(object, 'spec.claimRef.namespace');
  if (resource === resources.namespaces) return name;
  return resource === resources.pods && type === 'ADDED' ? namespace : '';
}

function reconcile(state: State, key: string, { nowWallMs }: ReconcileContext): Reconciliation {
  const { name: namespace } = splitKey(key as ObjectKey);
  const steps = list<Pod>(state, resources.pods, namespace).flatMap((pod) => {
    const overflow = isEnded(pod) ? null : overflowOf(state, namespace, pod);
    const op = overflow === null ? null : deletion(resources.pods, pod, { nowWallMs, graceSeconds });
    return op === null
      ? []
      : { ops: [op], notes: [warningOf(pod, 'VolumeOverCapacity', `Stopped, because ${overflow}`)] };
  });
  return { steps };
}
