// Finds the applications and workloads in the state, and how many ready replicas each workload needs.

import { objectKey, resourceName } from '../../ids.ts';
import type { ResourceName } from '../../ids.ts';
import { numberAt, textAt } from '../../objects/fields.ts';
import {
  directController,
  groupKindOf,
  isBuiltIn,
  isServingPod,
  subjectOf,
  topmostController,
  workloadController,
} from '../../objects/kinds/applications.ts';
import type { ControllerName } from '../../objects/kinds/applications.ts';
import { needsOf } from '../../objects/kinds/needs.ts';
import type { Needs } from '../../objects/kinds/needs.ts';
import { isActive } from '../../objects/kinds/pod-state.ts';
import { workloads } from '../../objects/kinds/workloads.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { isReplaced } from '../../objects/records/applications/outages.ts';
import type { KubeObject, LabelSelector, OwnerReference, Pod } from '../../objects/types.ts';
import { podsMatching } from '../pods-by-label.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { budgetsSelecting } from '../selecting.ts';

export { subjectOf };

/** A workload with the pods that are replicas of each other. */
export interface ServingWorkload {
  readonly workload: ControllerName;
  readonly pods: readonly [Pod, ...Pod[]];
}

interface Budget extends KubeObject {
  readonly spec?: { readonly selector?: LabelSelector };
  readonly status?: { readonly desiredHealthy?: number };
}

const builtInResources: ReadonlyMap<string, ResourceName> = new Map([
  ['apps/Deployment', resources.deployments],
  ['apps/ReplicaSet', resources.replicaSets],
  ['apps/StatefulSet', workloads.statefulSets],
  ['apps/DaemonSet', workloads.daemonSets],
  ['batch/Job', resources.jobs],
  ['batch/CronJob', resources.cronJobs],
  ['v1/ReplicationController', workloads.replicationControllers],
  ['v1/Pod', resources.pods],
]);

const definitions = resourceName('apiextensions.k8s.io/customresourcedefinitions');

/** The pod's topmost controller, such as the operator's resource that owns its StatefulSet. */
export const applicationOf = (state: State, pod: Pod): ControllerName =>
  topmostController(pod, (controller) => findController(state, controller));

/**
 * The workload that users know the pod by, such as its Deployment. The status reports the pod's problems under this
 * workload.
 */
export const workloadOf = (state: State, pod: Pod): ControllerName =>
  workloadController(pod, (controller) => findController(state, controller));

/** `workloadOf` for a list of pods, in which neighbours mostly share their owners. Valid until the state changes. */
function createWorkloadFinder(state: State): (pod: Pod) => ControllerName {
  let last: { readonly owner: OwnerReference | null; readonly workload: ControllerName } | undefined;
  return (pod) => {
    const owner = controllerOf(pod);
    if (owner === null || last?.owner !== owner || last.workload.namespace !== pod.metadata.namespace)
      last = { owner, workload: workloadOf(state, pod) };
    return last.workload;
  };
}

/** Finds a built-in workload or a custom resource. */
export function findController(state: State, controller: ControllerName): KubeObject | null {
  const { apiVersion, kind, namespace, name } = controller;
  const builtIn = builtInResources.get(groupKindOf(controller));
  if (builtIn !== undefined) return get(state, objectKey(builtIn, namespace, name));
  const [group] = apiVersion.split('/');
  const definition = list(state, definitions).find(
    (each) => textAt(each, 'spec.group') === group && textAt(each, 'spec.names.kind') === kind,
  );
  if (definition === undefined) return null;
  const resource = resourceName(`${group}/${textAt(definition, 'spec.names.plural')}`);
  const isNamespaced = textAt(definition, 'spec.scope') === 'Namespaced';
  return get(state, objectKey(resource, isNamespaced ? namespace : '', name));
}

/** Groups the long-running pods by workload. */
export function servingWorkloads(state: State, pods: readonly Pod[]): ServingWorkload[] {
  const bySubject = new Map<string, { workload: ControllerName; pods: [Pod, ...Pod[]] }>();
  const findWorkload = createWorkloadFinder(state);
  for (const pod of pods) {
    if (!isServingPod(pod) || isReplaced(pod)) continue;
    const workload = findWorkload(pod);
    const subject = subjectOf(workload);
    const known = bySubject.get(subject);
    if (known === undefined) bySubject.set(subject, { workload, pods: [pod] });
    else known.pods.push(pod);
  }
  return [...bySubject.values()];
}

export function needsIn(state: State, serving: ServingWorkload): Needs {
  const { workload, pods } = serving;
  const object = describingObject(state, serving);
  const replicas = numberAt(object, 'spec.replicas') ?? pods.length;
  return needsOf({ kind: workload.kind, object, pods, replicas, budgetMinimums: budgetMinimums(state, serving) });
}

/** The object that has the workload's annotations and replica count. */
export function describingObject(state: State, { workload, pods: [pod] }: ServingWorkload): KubeObject | null {
  // For an operator's workload, use the pod's direct controller. That may be a ReplicaSet, whose fields Shoal can read,
  // unlike those of a custom resource.
  const describer = isBuiltIn(workload) ? workload : directController(pod);
  return findController(state, describer);
}

function budgetMinimums(state: State, { workload, pods }: ServingWorkload): number[] {
  const subject = subjectOf(workload);
  const findWorkload = createWorkloadFinder(state);
  const isOfAnother = (pod: Pod): boolean => isActive(pod) && subjectOf(findWorkload(pod)) !== subject;
  return [...new Set<Budget>(pods.flatMap((pod) => budgetsSelecting(state, pod)))]
    .filter(({ spec }) => !podsMatching(state, workload.namespace, spec?.selector).some(isOfAnother))
    .map(({ status }) => status?.desiredHealthy ?? 0);
}
