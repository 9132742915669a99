// Finds the applications in a cluster's state. An application is a long-running workload, as in `shoal status`: a
// Deployment, StatefulSet, DaemonSet, ReplicaSet, ReplicationController, bare pod, or operator's resource with pods.

import { objectKey, resourceName } from '../../../cluster/ids.ts';
import type { ResourceName } from '../../../cluster/ids.ts';
import { conditionOf, isReady } from '../../../cluster/objects/conditions.ts';
import { numberAt } from '../../../cluster/objects/fields.ts';
import { directController, enclosingWorkload, isBuiltIn } from '../../../cluster/objects/kinds/applications.ts';
import type { ControllerName } from '../../../cluster/objects/kinds/applications.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { isReplaced } from '../../../cluster/objects/records/applications/outages.ts';
import type {
  Condition,
  KubeEvent,
  KubeObject,
  LabelSelector,
  Pod,
  PodTemplateSpec,
} from '../../../cluster/objects/types.ts';
import { findController, workloadOf } from '../../../cluster/state/applications/applications.ts';
import { dependents, get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { AnyCluster } from './any-cluster.ts';
import { accountRefusal } from './platform.ts';
import { displayName } from './result.ts';
import type { Unready } from './result.ts';

export interface Workload extends KubeObject {
  readonly spec: {
    readonly replicas?: number;
    readonly minReadySeconds?: number;
    readonly selector?: LabelSelector;
    readonly template?: PodTemplateSpec;
  };
  readonly status?: { readonly conditions?: readonly Condition[]; readonly updatedReplicas?: number };
}

export interface ReplicaCounts {
  readonly desired: number;
  /** Replicas that clients can use. */
  readonly ready: number;
  /** Replicas that the API calls ready. It lags behind a failure. */
  readonly reported: number;
}

const workloadResources = new Map<string, ResourceName>([
  ['apps/v1/Deployment', resources.deployments],
  ['apps/v1/StatefulSet', resourceName('apps/statefulsets')],
  ['apps/v1/DaemonSet', resourceName('apps/daemonsets')],
  ['apps/v1/ReplicaSet', resources.replicaSets],
  ['v1/ReplicationController', resourceName('core/replicationcontrollers')],
  ['batch/v1/Job', resources.jobs],
  ['v1/Pod', resources.pods],
]);

const resourceOf = ({ apiVersion, kind }: Omit<KubeObject, 'metadata'>): ResourceName | undefined =>
  workloadResources.get(`${apiVersion}/${kind}`);

export const isWorkload = (object: Omit<KubeObject, 'metadata'>): boolean => resourceOf(object) !== undefined;

/** `default/Deployment/web`. */
export const applicationId = ({ kind, metadata }: KubeObject): string =>
  `${metadata.namespace}/${kind}/${metadata.name}`;

/** Whether `wanted` is NAME, NAMESPACE/NAME or NAMESPACE/KIND/NAME of this application, or `*`. */
export const isNamed = (
  wanted: string,
  { namespace, kind, name }: { readonly namespace?: string; readonly kind: string; readonly name: string },
): boolean => ['*', name, `${namespace}/${name}`, `${namespace}/${kind}/${name}`].includes(wanted);

export function listApplications(state: State): Workload[] {
  const all = [...workloadResources.values()]
    .flatMap((resource) => list<Workload>(state, resource))
    .flatMap((object) => {
      const application = measuredWorkloadOf(state, object);
      return application !== null && (application === object || !isWorkload(application)) ? application : [];
    });
  return [...new Map(all.map((each) => [applicationId(each), each])).values()];
}

/** The workload that the object is, or is part of, as in `shoal status`. Null for work that is meant to end. */
export function measuredWorkloadOf(state: State, object: KubeObject): Workload | null {
  if (!isWorkload(object) || runsToCompletion(object)) return null;
  const workload = object.kind === 'Pod' ? workloadOf(state, object as Pod) : enclosingWorkload(object);
  if (!isBuiltIn(workload)) return operatedWorkloadOf(state, workload, object);
  const found = workload.kind === object.kind ? object : findController(state, workload);
  return found !== null && isWorkload(found) && !runsToCompletion(found) ? (found as Workload) : null;
}

/** Describes the operator's resource that controls `object`, directly or through a ReplicaSet. */
function operatedWorkloadOf(state: State, resource: ControllerName, object: KubeObject): Workload {
  const direct = object.kind === 'Pod' ? directController(object as Pod) : resource;
  const part = (isBuiltIn(direct) ? findController(state, direct) : null) ?? object;
  const { apiVersion, kind, namespace, name } = resource;
  const metadata = { namespace, name, uid: controllerOf(part)?.uid ?? '' };
  const known = { apiVersion, kind, metadata, spec: { template: templateIn(part) } } as Workload;
  return operatedWorkload(state, known) ?? known;
}

/** The stored version, or null once it is deleted. */
export function currentVersion(state: State, workload: Workload): Workload | null {
  const resource = resourceOf(workload);
  const { namespace = '', name } = workload.metadata;
  if (resource === undefined) return isBuiltIn(workload) ? null : operatedWorkload(state, workload);
  return get<Workload>(state, objectKey(resource, namespace, name));
}

const templateIn = (part: KubeObject): PodTemplateSpec =>
  part.kind === 'Pod' ? (part as Pod) : ((part as Workload).spec.template as PodTemplateSpec);

/**
 * Describes an operator's resource as a workload. Its own fields could mean anything, so the template and the replica
 * count come from the pods and ReplicaSets that it controls. Without any, it still wants one pod, unless it is scaled
 * to 0. Returns null once the resource and its pods are gone.
 */
function operatedWorkload(state: State, known: Workload): Workload | null {
  const { apiVersion, kind } = known;
  const { namespace = '', name } = known.metadata;
  const resource = findController(state, { apiVersion, kind, namespace, name });
  const metadata = { ...(resource ?? known).metadata, namespace };
  const parts = partsOf(state, { ...known, metadata });
  if (resource === null && parts.length === 0) return null;
  const counts = parts.map((part) => (part.kind === 'Pod' ? Number(isReplica(part as Pod)) : replicasIn(part)));
  const counted = counts.reduce((sum, count) => sum + count, 0);
  const replicas = counted || (resource === null ? 0 : Math.min(1, replicasIn(resource)));
  const spec = { ...known.spec, replicas, ...(parts[0] && { template: templateIn(parts[0]) }) };
  return { apiVersion, kind, metadata, spec };
}

const replicasIn = (object: KubeObject): number => numberAt(object, 'spec.replicas') ?? 1;

/** The ReplicaSets and long-running pods of an operator's resource. It may own objects that it doesn't control. */
const partsOf = (state: State, { metadata }: KubeObject): KubeObject[] =>
  dependents(state, metadata.uid)
    .map(({ object }) => object)
    .filter((object) => object.kind === 'ReplicaSet' || (object.kind === 'Pod' && !runsToCompletion(object)))
    .filter((object) => controllerOf(object)?.uid === metadata.uid && object.metadata.namespace === metadata.namespace);

export function podsOf(state: State, workload: Workload): Pod[] {
  const owned = (owner: KubeObject, kind: string): KubeObject[] =>
    dependents(state, owner.metadata.uid)
      .map(({ object }) => object)
      .filter((object) => object.kind === kind);
  if (workload.kind === 'Pod') return [currentVersion(state, workload) ?? []].flat() as Pod[];
  if (!isBuiltIn(workload))
    return partsOf(state, workload).flatMap((part) => (part.kind === 'Pod' ? part : owned(part, 'Pod'))) as Pod[];
  return [workload, ...owned(workload, 'ReplicaSet')].flatMap((owner) => owned(owner, 'Pod')) as Pod[];
}

/** Work that is meant to end has no replicas to keep up. */
export const runsToCompletion = (workload: KubeObject): boolean =>
  workload.kind === 'Job' || (workload.kind === 'Pod' && (workload as Pod).spec.restartPolicy !== 'Always');

/** Whether its owner counts it. */
export const isReplica = (pod: Pod): boolean => isActive(pod) && !isReplaced(pod);

export const canAnswer = (cluster: AnyCluster, pod: Pod): boolean =>
  !cluster.offline.has(pod.spec.nodeName ?? '') &&
  !cluster.silentPods.has(pod.metadata.uid) &&
  cluster.programs.isServing(pod);

export const isAvailable = (cluster: AnyCluster, pod: Pod): boolean =>
  isActive(pod) && isReady(pod) && canAnswer(cluster, pod);

export function countReplicas(cluster: AnyCluster, workload: Workload): ReplicaCounts {
  const pods = podsOf(cluster.state(), workload);
  return {
    desired: desiredReplicas(cluster, workload, pods),
    ready: pods.filter((pod) => isAvailable(cluster, pod)).length,
    reported: pods.filter((pod) => isActive(pod) && isReady(pod)).length,
  };
}

function desiredReplicas(cluster: AnyCluster, workload: Workload, pods: readonly Pod[]): number {
  // An evicted bare pod is missing, whereas a deleted workload is no longer wanted.
  if (workload.kind === 'Pod') return 1;
  const current = currentVersion(cluster.state(), workload);
  if (current === null) return 0;
  // A node that is down needs no daemon.
  if (workload.kind === 'DaemonSet') return pods.filter(({ spec }) => !cluster.offline.has(spec.nodeName ?? '')).length;
  return current.spec.replicas ?? 1;
}

/** A replica that isn't ready, or a Job's pod that hasn't ended. */
export const missingPod = (cluster: AnyCluster, workload: Workload): Pod | undefined =>
  podsOf(cluster.state(), workload).find(
    (each) => isReplica(each) && (runsToCompletion(each) || !isAvailable(cluster, each)),
  );

/** `when` is such as `before any fault`. */
export const unreadyApplications = (cluster: AnyCluster, when: string): Unready[] =>
  listApplications(cluster.state()).flatMap((workload) => {
    const { ready, desired } = countReplicas(cluster, workload);
    if (ready >= desired) return [];
    const name = displayName(workload.metadata);
    const warning = `${name} had ${ready} of ${desired} replicas ready ${when}: ${missingReason(cluster, workload)}`;
    return { application: name, warning };
  });

export const unreadyWarnings = (cluster: AnyCluster, when: string): string[] =>
  unreadyApplications(cluster, when).map(({ warning }) => warning);

/** Why a replica is missing, in the words of the scheduler, kubelet or controller. */
export function missingReason(cluster: AnyCluster, workload: Workload): string {
  const pod = missingPod(cluster, workload);
  if (pod === undefined) {
    const conditions = currentVersion(cluster.state(), workload)?.status?.conditions;
    return (
      conditionOf(conditions, 'ReplicaFailure')?.message ?? lastWarning(cluster, workload) ?? 'it has too few pods'
    );
  }
  const { conditions, initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const waiting = [...initContainerStatuses, ...containerStatuses].find(({ state }) => state?.waiting?.message);
  return (
    accountRefusal(cluster, pod) ??
    conditionOf(conditions, 'PodScheduled')?.message ??
    cluster.programs.waitOf(pod)?.text ??
    // It says more than the kubelet's complaint that follows it.
    (pod.status?.phase === 'Pending' ? lastWarning(cluster, pod, 'FailedAttachVolume') : undefined) ??
    waiting?.state?.waiting?.message ??
    lastWarning(cluster, pod) ??
    `pod ${pod.metadata.name} is not ready`
  );
}

const lastWarning = (cluster: AnyCluster, { metadata }: KubeObject, wanted?: string): string | undefined =>
  list<KubeEvent>(cluster.state(), resources.events, metadata.namespace).findLast(
    ({ type, reason, involvedObject }) =>
      type === 'Warning' && (wanted ?? reason) === reason && involvedObject.uid === metadata.uid,
  )?.message;
