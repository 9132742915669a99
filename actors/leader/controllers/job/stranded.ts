// Pods that wait to be counted by a Job that will never do it: it is gone, was over before, or has let go of
// them. They lose its finalizer, else nobody could delete them.
// What always holds: as long as a Job goes on, only its own controller takes the finalizer from its pods.

import { withoutFinalizer } from '../../../../cluster/api/verbs/deletion.ts';
import { endOf, trackingFinalizer } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { dependents, get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';
import { isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { isTracked } from './pods.ts';

/** A key is a namespace, so that many pods go with one command. */
const keyOf = (namespace: string): string => `pods/${namespace}`;

export const strandedController: ControllerDefinition = {
  name: 'job-stranded',
  component: 'job-controller',
  keysOf: concerned,
  *allKeys(state) {
    for (const pod of list<Pod>(state, resources.pods)) {
      yield isStranded(state, pod) ? keyOf(pod.metadata.namespace ?? '') : '';
    }
  },
  reconcile: release,
};

function concerned(state: State, { type, key, object }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === resources.pods) {
    return type !== 'DELETED' && isStranded(state, object as Pod) ? [keyOf(namespace)] : [];
  }
  if (resource !== resources.jobs || (type !== 'DELETED' && endOf(object as Job) === null)) return [];
  return dependents(state, object.metadata.uid).some(({ object: pod }) => isTracked(pod as Pod))
    ? [keyOf(namespace)] : [];
}

function isStranded(state: State, pod: Pod): boolean {
  if (!isTracked(pod)) return false;
  const owner = controllerOf(pod), { namespace = '' } = pod.metadata;
  const job = owner?.kind !== 'Job' ? null
    : get<Job>(state, objectKey(resources.jobs, namespace, owner.name));
  if (job === null || job.metadata.uid !== owner?.uid || endOf(job) !== null) return true;
  // What is on its way out can't be let go of any more.
  const isHeld = isTerminating(pod) || job.metadata.deletionTimestamp !== undefined;
  return isHeld && !matchesSelector(job.spec.selector, pod.metadata.labels);
}

function release(state: State, key: string): Reconciliation {
  const ops = list<Pod>(state, resources.pods, key.slice(keyOf('').length))
    .filter((pod) => isStranded(state, pod)).slice(0, limits.podsPerCommandMax)
    .flatMap((pod) => withoutFinalizer(resources.pods, pod, trackingFinalizer) ?? []);
  return ops.length === 0 ? nothing : { steps: [{ ops, independent: true }] };
}
