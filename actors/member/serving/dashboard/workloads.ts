// Summarizes what a user may list: workloads and pods, grouped into applications, and their Services and claims.

import { podState } from '../../../../cluster/api/resources/pod/podprint.ts';
import { objectKey, resourceName } from '../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../cluster/ids.ts';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { isReady } from '../../../../cluster/objects/conditions.ts';
import { at, numberAt } from '../../../../cluster/objects/fields.ts';
import { enclosingWorkload, presumedWorkload, workloadId } from '../../../../cluster/objects/kinds/applications.ts';
import type { WorkloadName } from '../../../../cluster/objects/kinds/applications.ts';
import { allowsManyNodes, csiVolumeOf } from '../../../../cluster/objects/kinds/csi.ts';
import { failsOver } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { isReplaceable } from '../../../../cluster/objects/records/applications/outages.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { isActive, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Pod, Service } from '../../../../cluster/objects/types.ts';
import type { ApplicationView, PodView, Workloads } from '../../../../cluster/protocol/dashboard.ts';
import { boundVolumesOf, needsAttachment } from '../../../../cluster/state/volumes/csi.ts';
import { leaseTermsOf } from '../../../../cluster/state/nodes/fencing.ts';
import { mobilityOf } from '../../../../cluster/state/mobility.ts';
import { needsIn, servingWorkloads } from '../../../../cluster/state/applications/applications.ts';
import { replicasToServe } from '../../../../cluster/objects/kinds/needs.ts';
import { projectRunsOf } from '../../../../cluster/state/projects/project-runs.ts';
import { dependents, get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { volumeSummaries } from '../../../../cluster/state/volumes/volume-summaries.ts';
import type { Failures } from '../../../core/failures.ts';
import { attempt } from '../../../core/supervisor.ts';
import { jobOutcome, podCause, workloadCause } from '../../status/applications/causes.ts';
import { claimView } from './claims.ts';
import { ingresses } from '../../../../cluster/objects/network/ingress.ts';
import { httpRoutes } from '../../../../cluster/objects/network/gateway.ts';
import type { GatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import { httpRouteView, ingressView, serviceView } from './services.ts';
import { gatewayRoutesIn } from '../../../../cluster/state/ingress/gateway-routes.ts';

/** An empty namespace stands for all of them. */
export type MayList = (resource: ResourceName, namespace: string) => boolean;

/** Owners come before the kinds that they own. */
const workloadKinds: ReadonlyMap<string, ResourceName> = new Map([
  ['Deployment', resources.deployments],
  ['StatefulSet', resourceName('apps/statefulsets')],
  ['DaemonSet', resourceName('apps/daemonsets')],
  ['CronJob', resources.cronJobs],
  ['Job', resources.jobs],
  ['ReplicaSet', resources.replicaSets],
  ['ReplicationController', resourceName('core/replicationcontrollers')],
]);

export function workloadsOf(state: State, namespace: string, mayList: MayList, failures?: Failures): Workloads {
  const allNamespaces = list(state, resources.namespaces).map(({ metadata }) => metadata.name);
  const allowed = (resource: ResourceName): string[] =>
    mayList(resource, '') ? allNamespaces : allNamespaces.filter((each) => mayList(resource, each));
  const visible = <T extends KubeObject>(resource: ResourceName): T[] =>
    allowed(resource)
      .filter((each) => namespace === '' || each === namespace)
      .flatMap((each) => list<T>(state, resource, each));

  const applications = new Map<string, ApplicationView>();
  function add(named: WorkloadName, workload: KubeObject | null): string {
    const { namespace: within, kind, name } = named;
    const id = workloadId(named);
    if (applications.has(id)) return id;
    // A schedule has its service's label, but is none of its replicas.
    const service = workload === null || kind === 'CronJob' ? undefined : composeServiceOf(workload);
    const lastEnd = projectRunsOf(state, within)?.ends.find((end) => end.service === service);
    const parts = workload === null ? [] : revisionsOf(state, workload);
    const details =
      workload === null
        ? { desired: null }
        : {
            desired: desiredOf(parts),
            service,
            cause: parts.map(workloadCause).find(Boolean) ?? '',
            outcome: kind === 'Job' ? jobOutcome(workload) : null,
            ...(kind === 'CronJob' && at(workload, 'spec.suspend') !== true && { isScheduled: true as const }),
            ...(lastEnd && mayList(resources.pods, within) && { lastEnd }),
          };
    applications.set(id, { id, namespace: within, kind, name, ...details });
    return id;
  }

  const applicationByUid = new Map<string, string>();
  const inherited = (object: KubeObject): string | undefined => applicationByUid.get(controllerOf(object)?.uid ?? '');
  let omitted = 0;
  for (const [kind, resource] of workloadKinds) {
    rowsOf(failures, visible(resource), (object) => {
      const workload = enclosingWorkload(object);
      // A Job is shown under its CronJob. An operator's Job has its own row, because its pods are not replicas.
      const owner = kind === 'Job' ? inherited(object) : undefined;
      const isNew = owner === undefined && !applications.has(workloadId(workload));
      if (isNew && applications.size === dashboardLimits.objectsMax) omitted += 1;
      else applicationByUid.set(object.metadata.uid, owner ?? add(workload, object));
    });
  }

  function shown<T extends KubeObject, Row>(
    resource: ResourceName,
    rowOf: (object: T) => Row,
    all = visible<T>(resource),
  ): Row[] {
    omitted += Math.max(0, all.length - dashboardLimits.objectsMax);
    return rowsOf(failures, all.slice(0, dashboardLimits.objectsMax), rowOf);
  }
  const images = new Map<string, Set<string>>();
  const pods = shown(resources.pods, (pod: Pod) => {
    // Infer the workload from the pod alone, because the user may not be allowed to list the pod's owner.
    const id = inherited(pod) ?? add(presumedWorkload(pod), null);
    for (const { image } of isActive(pod) ? pod.spec.containers : [])
      images.set(id, (images.get(id) ?? new Set()).add(image));
    return podView(state, pod, id);
  });
  const beside =
    ({ metadata }: KubeObject) =>
    (resource: ResourceName): boolean =>
      mayList(resource, metadata.namespace ?? '');
  const summaries = attempt({ failures }, { name: 'dashboard', key: 'volumes' }, () => volumeSummaries(state)) ?? [];
  const shownPods = visible<Pod>(resources.pods).slice(0, dashboardLimits.objectsMax);
  const needs = attempt({ failures }, { name: 'dashboard', key: 'needs' }, () => neededById(state, shownPods));
  const volumes = new Map(summaries.map((volume) => [volume.name, volume]));
  const routes = gatewayRoutesIn(state).all.filter(
    ({ kind, metadata: { namespace: own = '' } }) =>
      kind === 'HTTPRoute' && ['', own].includes(namespace) && mayList(httpRoutes, own),
  );
  // The right to list all pods reveals only those namespaces that have some.
  const hidesEmpty = mayList(resources.pods, '') && !mayList(resources.namespaces, '');
  return {
    namespace,
    pods,
    namespaces: allowed(resources.pods).filter((each) => !hidesEmpty || list(state, resources.pods, each).length > 0),
    applications: [...applications.values()]
      .map((each) => ({ ...each, ...needs?.get(each.id), images: [...(images.get(each.id) ?? [])] }))
      .sort((a, b) => (a.id < b.id ? -1 : 1)),
    services: shown(resources.services, (service: Service) => serviceView(state, service, beside(service))),
    ingresses: [
      ...shown(ingresses, (ingress) => ingressView(state, ingress, beside(ingress))),
      ...shown(httpRoutes, (route: GatewayRoute) => httpRouteView(state, route, beside(route)), routes),
    ],
    claims: shown(storage.claims, (claim: PersistentVolumeClaim) =>
      claimView(state, claim, claim.status?.phase === 'Bound' ? volumes.get(claim.spec.volumeName ?? '') : undefined),
    ),
    omitted,
  };
}

/** The ready pods that each application needs, by application id. Omits applications that need only one. */
function neededById(state: State, pods: readonly Pod[]): Map<string, Pick<ApplicationView, 'needed'>> {
  const found = new Map<string, Pick<ApplicationView, 'needed'>>();
  for (const serving of servingWorkloads(state, pods)) {
    const needed = replicasToServe(needsIn(state, serving));
    if (needed > 1) found.set(workloadId(serving.workload), { needed });
  }
  return found;
}

export function findWorkload(state: State, namespace: string, kind: string, name: string): KubeObject | null {
  const resource = workloadKinds.get(kind);
  return resource === undefined ? null : get(state, objectKey(resource, namespace, name));
}

/** Shoal can't read an operator's resource, so all of its ReplicaSets describe it. Any other workload describes itself. */
function revisionsOf(state: State, workload: KubeObject): KubeObject[] {
  const owner = workload.kind === 'ReplicaSet' ? controllerOf(workload) : null;
  if (owner === null) return [workload];
  return dependents(state, owner.uid)
    .map(({ object }) => object)
    .filter(({ kind, metadata }) => kind === 'ReplicaSet' && metadata.namespace === workload.metadata.namespace);
}

function desiredOf(parts: readonly KubeObject[]): number | null {
  const counts = parts.flatMap(
    (each) => numberAt(each, 'spec.replicas') ?? numberAt(each, 'status.desiredNumberScheduled') ?? [],
  );
  return counts.length === 0 ? null : counts.reduce((sum, count) => sum + count);
}

function podView(state: State, pod: Pod, application: string): PodView {
  const { namespace = '', name, creationTimestamp: created = '' } = pod.metadata;
  const status = podState(pod),
    health = healthOf(pod, status),
    claims = claimNamesOf(pod);
  const containers = [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
  return {
    namespace,
    name,
    application,
    status,
    created,
    node: pod.spec.nodeName ?? '',
    health,
    ...(pod.status?.phase === 'Failed' && { hasFailed: true as const }),
    cause: health === 'waiting' || health === 'failing' ? podCause(pod) : '',
    isReplaceable: isReplaceable(pod) || isFailedOver(state, pod),
    ...(claims.length > 0 && { claims }),
    restarts: containers.reduce((sum, { restartCount = 0 }) => sum + restartCount, 0),
  };
}

const isFailedOver = (state: State, pod: Pod): boolean =>
  failsOver(pod) &&
  leaseTermsOf(state, pod) !== null &&
  mobilityOf(state, pod) === 'movable' &&
  !holdsAttachment(state, pod);

/** Such a volume stays attached to a lost node until an operator gives that node up. */
const holdsAttachment = (state: State, pod: Pod): boolean =>
  boundVolumesOf(state, pod).some((volume) => {
    const driver = csiVolumeOf(volume)?.driver;
    return driver !== undefined && !allowsManyNodes(volume) && needsAttachment(state, driver);
  });

function healthOf(pod: Pod, status: string): PodView['health'] {
  if (isTerminating(pod) || pod.status?.phase === 'Succeeded') return 'ended';
  if (isReady(pod)) return 'ready';
  if (pod.status?.phase === 'Failed') return 'failing';
  return /Err|BackOff|Invalid|OOMKilled|ExitCode|Signal/.test(status) ? 'failing' : 'waiting';
}

/** Builds the dashboard's lists so that an object which makes the code throw costs only its own row. */
function rowsOf<T extends KubeObject, Row>(
  failures: Failures | undefined,
  objects: readonly T[],
  rowOf: (object: T) => Row,
): Row[] {
  return objects.flatMap((object) => {
    const { namespace, name } = object.metadata;
    const key = `${object.kind} ${namespace === undefined ? '' : `${namespace}/`}${name}`;
    return attempt({ failures }, { name: 'dashboard', key, object: () => object }, () => [rowOf(object)]) ?? [];
  });
}
