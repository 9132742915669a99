// Says which application and which workload a pod belongs to, from its chain of controllers.

import { controllerOf } from '../objects.ts';
import type { KubeObject, OwnerReference, Pod } from '../types.ts';
import { isActive } from './pod-state.ts';

/** Names a controller, which may have been deleted. The namespace is that of its pods. */
export interface ControllerName {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

export type WorkloadName = Omit<ControllerName, 'apiVersion'>;

/** Returns the object that a reference names, or null if it is unknown. */
export type FindController = (controller: ControllerName) => KubeObject | null;

/** Limits the walk up owner references, which users can make cyclic. Real chains have up to five links. */
const chainLengthMax = 8;

const builtInKinds = new Set([
  'apps/Deployment',
  'apps/ReplicaSet',
  'apps/StatefulSet',
  'apps/DaemonSet',
  'batch/Job',
  'batch/CronJob',
  'v1/ReplicationController',
  'v1/Pod',
]);

/** The pod's topmost controller, of any kind. A pod without a controller is its own application. */
export function topmostController(pod: Pod, find: FindController): ControllerName {
  let topmost = directController(pod);
  for (let length = 1; length < chainLengthMax; length++) {
    const above = controllerAbove(topmost, find);
    if (above === null) break;
    topmost = above;
  }
  return topmost;
}

/**
 * The pod's workload: its controller, or the controller of its ReplicaSet or Job. This can be narrower than its
 * application. An operator's database and connection pooler are one application but two workloads, because their pods
 * aren't interchangeable.
 */
export function workloadController(pod: Pod, find: FindController): ControllerName {
  const direct = directController(pod);
  const isIntermediate = direct.kind === 'ReplicaSet' || direct.kind === 'Job';
  return (isIntermediate ? controllerAbove(direct, find) : null) ?? direct;
}

/** The workload that a controller stands for: itself, unless it is a ReplicaSet, which is one revision of its owner. */
export function enclosingWorkload(controller: KubeObject): ControllerName {
  const { apiVersion, kind, metadata } = controller;
  const owner = kind === 'ReplicaSet' ? controllerOf(controller) : null;
  return nameIn(metadata.namespace ?? '', owner ?? { apiVersion, kind, name: metadata.name });
}

export function directController(pod: Pod): ControllerName {
  const { namespace = '', name } = pod.metadata;
  return nameIn(namespace, controllerOf(pod) ?? { apiVersion: 'v1', kind: 'Pod', name });
}

/** Infers the pod's workload without reading its ReplicaSet, whose name is the Deployment's name plus a hash. */
export function presumedWorkload(pod: Pod): ControllerName {
  const direct = directController(pod);
  const suffix = `-${pod.metadata.labels?.['pod-template-hash']}`;
  if (direct.kind !== 'ReplicaSet' || !direct.name.endsWith(suffix)) return direct;
  return { ...direct, apiVersion: 'apps/v1', kind: 'Deployment', name: direct.name.slice(0, -suffix.length) };
}

function controllerAbove(controller: ControllerName, find: FindController): ControllerName | null {
  const object = find(controller);
  const reference = object === null ? null : controllerOf(object);
  return reference === null ? null : nameIn(controller.namespace, reference);
}

function nameIn(namespace: string, { apiVersion, kind, name }: Omit<OwnerReference, 'uid'>): ControllerName {
  return { apiVersion, kind, namespace, name };
}

/**
 * Returns a key such as `apps/Deployment`, or `v1/Pod` in the core group. The group matters because custom resources
 * may reuse a built-in kind's name.
 */
export function groupKindOf({ apiVersion, kind }: Pick<ControllerName, 'apiVersion' | 'kind'>): string {
  return `${apiVersion.split('/')[0]}/${kind}`;
}

/** Whether Shoal's own controllers manage this kind. Shoal can't know how other controllers react to a lost pod. */
export const isBuiltIn = (controller: Pick<ControllerName, 'apiVersion' | 'kind'>): boolean =>
  builtInKinds.has(groupKindOf(controller));

/** Whether the pod is active and meant to keep running, unlike a pod that runs to completion. */
export const isServingPod = (pod: Pod): boolean => isActive(pod) && (pod.spec.restartPolicy ?? 'Always') === 'Always';

/** Identifies a workload in the dashboard and in simulations, such as `shop/Deployment/web`. */
export const workloadId = ({ namespace, kind, name }: WorkloadName): string => `${namespace}/${kind}/${name}`;

/** Formats a workload as the subject of a status problem, such as `deployment/shop/web`. */
export const subjectOf = ({ kind, namespace, name }: WorkloadName): string =>
  `${kind.toLowerCase()}/${namespace}/${name}`;
