// Every controller that the leader runs, who it is to admission, and whether `--pause all` stops it.

import { createAcmeController } from './controllers/acme/controller.ts';
import { apiServicesController } from './controllers/apiservices.ts';
import { createAutoscalerController } from './controllers/autoscaler/controller.ts';
import { availabilityController } from './controllers/availability.ts';
import { awaitedNodesController } from './controllers/awaited-nodes.ts';
import { bootstrapController } from './controllers/bootstrap.ts';
import { certificatesController } from './controllers/certificates.ts';
import type { ControllerDefinition } from './controllers/controller.ts';
import { cronJobController } from './controllers/cronjob/controller.ts';
import { definitionController } from './controllers/definition.ts';
import { createDeploymentController } from './controllers/deployment/controller.ts';
import { loneWorkerController } from './controllers/lone-workers.ts';
import { disruptionController } from './controllers/disruption.ts';
import { createEndpointsController } from './controllers/endpoints/orphaned-endpoints.ts';
import { endpointsMirrorController } from './controllers/endpoints/endpoints-mirror.ts';
import { endpointSliceController } from './controllers/endpoints/endpointslice.ts';
import { eventController } from './controllers/event-ttl.ts';
import { defaultFlowsController } from './controllers/flows.ts';
import { garbageController } from './controllers/garbage.ts';
import { createImageController } from './controllers/images/controller.ts';
import { spareImageController } from './controllers/images/spares.ts';
import { createProjectController } from './controllers/projects/controller.ts';
import { jobController } from './controllers/job/controller.ts';
import { strandedController } from './controllers/job/stranded.ts';
import { ttlController } from './controllers/job/ttl.ts';
import { createMemoryController } from './controllers/memory/controller.ts';
import { namespaceController } from './controllers/namespace.ts';
import { portConflictsController } from './controllers/network/port-conflicts.ts';
import { closedNamespacesController } from './controllers/network/closed-namespaces.ts';
import { dnsServiceController } from './controllers/network/dns-service.ts';
import { healthCheckPortsController } from './controllers/network/health-check-ports.ts';
import { createFloatingIpController } from './controllers/network/floating-ips.ts';
import { createLoadBalancerController } from './controllers/network/load-balancer.ts';
import { nodeSubnetsController } from './controllers/network/node-subnets.ts';
import { priorityClassesController } from './controllers/priority-classes.ts';
import { createQuotaController } from './controllers/quota.ts';
import { policyStatusController } from './controllers/policy-status.ts';
import { replicaSetController, replicationController } from './controllers/replicaset.ts';
import { aggregationController, defaultRolesController } from './controllers/roles.ts';
import { rootCaController } from './controllers/root-ca.ts';
import { serviceAccountController } from './controllers/serviceaccount.ts';
import { tokenSecretsController } from './controllers/token-secrets.ts';
import { keyRotationController } from './controllers/key-rotation.ts';
import { trustController } from './controllers/trust.ts';
import { createDaemonSetController } from './controllers/daemonset/controller.ts';
import { statefulSetController } from './controllers/statefulset/controller.ts';
import { createAttachmentController } from './controllers/volume/attachments.ts';
import { volumeClaimController } from './controllers/volume/claims.ts';
import { defaultClassController } from './controllers/volume/default-class.ts';
import { createDefaultReplicationController } from './controllers/volume/default-replication.ts';
import { drainGuardController } from './controllers/volume/drain-guards.ts';
import { ephemeralClaimController } from './controllers/volume/ephemeral.ts';
import { volumeMatchingController } from './controllers/volume/matching.ts';
import { createReplicatedVolumeController } from './controllers/volume/replicated/controller.ts';
import { createDeletedVolumeController } from './controllers/volume/deleted/controller.ts';
import { persistentVolumeController } from './controllers/volume/volumes.ts';
import { createFencingController } from './node/fencing.ts';
import type { LeaseAges } from './node/lease-ages.ts';
import { podCollectionController } from './node/pod-collection.ts';
import { createDrainController } from './controllers/network/drains.ts';
import { handoverController } from './controllers/network/handovers.ts';
import { middlewaresController } from './controllers/ingress/middlewares.ts';
import { createPlanner } from './planner/controller.ts';
import type { SchedulerActor } from './scheduler/machine.ts';
import { createIngressBackends } from './controllers/ingress/backends.ts';
import { certificateCopiesController } from './controllers/ingress/certificate-copies.ts';
import { createDomainChecks } from './controllers/ingress/domain-checks.ts';
import { domainClaimsController } from './controllers/ingress/domain-claims.ts';
import { routeBackendsController } from './controllers/ingress/route-backends.ts';
import { createZoneController } from './controllers/zone/controller.ts';
import type { PeerServices } from '../core/services.ts';
import { createVolumeTaskController } from './controllers/volume-task/controller.ts';
import { controllerManager } from '../../cluster/api/internal/write.ts';
import type { Author } from '../../cluster/api/internal/write.ts';
import { createChoreController } from './controllers/chores/controller.ts';
import { createHealthRestartController } from './controllers/projects/health-restarts.ts';
import { createPreviewExpiryController } from './controllers/projects/preview-expiry.ts';
import { enforcedSizesController } from './controllers/volume/enforced-sizes.ts';

interface ControllerEntry {
  readonly name: string;
  /** Called again after each failure, so a controller's memory starts empty. */
  readonly define: (services: PeerServices, shared: Shared) => ControllerDefinition;
  readonly author: Author;
  /** `--pause all` stops the group `workloads`. Node lifecycle, volumes, endpoints and garbage collection go on. */
  readonly group: 'workloads' | 'cluster';
  /** Events are a third of all changes, so only controllers that look after objects of every kind hear of them. */
  readonly hearsEvents?: true;
}

/** What outlasts a controller's restart. */
export interface Shared {
  readonly eviction: ControllerDefinition;
  readonly leaseAges: LeaseAges | undefined;
  readonly scheduling: SchedulerActor['scheduling'];
  readonly predict: SchedulerActor['predict'];
}

/** Webhooks and policies see this user. Take the name that the same controller has in Kubernetes. */
const account = (name: string): Author => ({
  manager: controllerManager,
  user: `system:serviceaccount:kube-system:${name}`,
});

/**
 * Skips webhooks and policies. It is only for derived data (endpoints, quota usage) and the cluster itself (node health,
 * fencing, keys), which a webhook needs in order to be reachable at all.
 */
const unchecked: Author = { manager: controllerManager };

const stateless = (definition: ControllerDefinition): Pick<ControllerEntry, 'name' | 'define'> => ({
  name: definition.name,
  define: () => definition,
});

/** In the order in which they hear of a change. */
export const controllers: readonly ControllerEntry[] = [
  { ...stateless(bootstrapController), author: unchecked, group: 'cluster' },
  { ...stateless(defaultRolesController), author: unchecked, group: 'cluster' },
  { ...stateless(defaultFlowsController), author: unchecked, group: 'cluster' },
  { ...stateless(priorityClassesController), author: unchecked, group: 'cluster' },
  { ...stateless(defaultClassController), author: unchecked, group: 'cluster' },
  { ...stateless(aggregationController), author: unchecked, group: 'cluster' },
  { ...stateless(namespaceController), author: account('namespace-controller'), group: 'cluster', hearsEvents: true },
  { ...stateless(definitionController), author: unchecked, group: 'cluster' },
  { ...stateless(apiServicesController), author: unchecked, group: 'cluster' },
  { ...stateless(availabilityController), author: unchecked, group: 'cluster' },
  { name: 'resourcequota', define: createQuotaController, author: unchecked, group: 'cluster', hearsEvents: true },
  { ...stateless(policyStatusController), author: unchecked, group: 'cluster' },
  { ...stateless(serviceAccountController), author: unchecked, group: 'cluster' },
  { ...stateless(tokenSecretsController), author: unchecked, group: 'cluster' },
  { ...stateless(rootCaController), author: unchecked, group: 'cluster' },
  { ...stateless(trustController), author: unchecked, group: 'cluster' },
  { ...stateless(keyRotationController), author: unchecked, group: 'cluster' },
  { ...stateless(certificatesController), author: unchecked, group: 'cluster' },
  {
    name: 'deployment',
    define: (_, { predict }) => createDeploymentController(predict),
    author: account('deployment-controller'),
    group: 'workloads',
  },
  { ...stateless(loneWorkerController), author: unchecked, group: 'cluster' },
  { ...stateless(replicaSetController), author: account('replicaset-controller'), group: 'workloads' },
  { ...stateless(replicationController), author: account('replication-controller'), group: 'workloads' },
  { ...stateless(awaitedNodesController), author: unchecked, group: 'cluster' },
  {
    name: 'daemonset',
    define: createDaemonSetController,
    author: account('daemon-set-controller'),
    group: 'workloads',
  },
  { ...stateless(statefulSetController), author: account('statefulset-controller'), group: 'workloads' },
  { ...stateless(volumeClaimController), author: account('persistent-volume-binder'), group: 'cluster' },
  { ...stateless(ephemeralClaimController), author: unchecked, group: 'cluster' },
  { name: 'default-replication', define: createDefaultReplicationController, author: unchecked, group: 'cluster' },
  { ...stateless(volumeMatchingController), author: account('persistent-volume-binder'), group: 'cluster' },
  { ...stateless(persistentVolumeController), author: account('persistent-volume-binder'), group: 'cluster' },
  { ...stateless(drainGuardController), author: unchecked, group: 'cluster' },
  { name: 'image-store', define: createImageController, author: unchecked, group: 'cluster' },
  { ...stateless(spareImageController), author: unchecked, group: 'cluster' },
  { name: 'project-runs', define: createProjectController, author: unchecked, group: 'cluster' },
  { name: 'health-restarts', define: createHealthRestartController, author: unchecked, group: 'workloads' },
  { name: 'chores', define: createChoreController, author: unchecked, group: 'cluster' },
  {
    name: 'deleted-volumes',
    define: createDeletedVolumeController,
    author: account('persistent-volume-binder'),
    group: 'cluster',
  },
  { ...stateless(enforcedSizesController), author: unchecked, group: 'cluster' },
  { name: 'preview-expiry', define: createPreviewExpiryController, author: unchecked, group: 'cluster' },
  { name: 'volume-tasks', define: createVolumeTaskController, author: unchecked, group: 'cluster' },
  { ...stateless(cronJobController), author: account('cronjob-controller'), group: 'workloads' },
  { ...stateless(jobController), author: account('job-controller'), group: 'workloads' },
  { ...stateless(strandedController), author: account('job-controller'), group: 'workloads' },
  { ...stateless(ttlController), author: account('ttl-after-finished-controller'), group: 'workloads' },
  { ...stateless(endpointSliceController), author: unchecked, group: 'cluster' },
  { name: 'endpoints', define: createEndpointsController, author: unchecked, group: 'cluster' },
  { ...stateless(endpointsMirrorController), author: unchecked, group: 'cluster' },
  { ...stateless(nodeSubnetsController), author: unchecked, group: 'cluster' },
  { ...stateless(closedNamespacesController), author: unchecked, group: 'cluster' },
  { ...stateless(dnsServiceController), author: unchecked, group: 'cluster' },
  { ...stateless(healthCheckPortsController), author: unchecked, group: 'cluster' },
  { ...stateless(portConflictsController), author: unchecked, group: 'cluster' },
  { name: 'ingress-backends', define: createIngressBackends, author: unchecked, group: 'cluster' },
  { ...stateless(routeBackendsController), author: unchecked, group: 'cluster' },
  { ...stateless(middlewaresController), author: unchecked, group: 'cluster' },
  { ...stateless(handoverController), author: unchecked, group: 'cluster' },
  { name: 'drains', define: createDrainController, author: unchecked, group: 'cluster' },
  { ...stateless(domainClaimsController), author: unchecked, group: 'cluster' },
  { ...stateless(certificateCopiesController), author: unchecked, group: 'cluster' },
  { ...stateless(disruptionController), author: unchecked, group: 'cluster' },
  { ...stateless(podCollectionController), author: account('pod-garbage-collector'), group: 'cluster' },
  {
    ...stateless(garbageController),
    author: account('generic-garbage-collector'),
    group: 'cluster',
    hearsEvents: true,
  },
  { ...stateless(eventController), author: unchecked, group: 'cluster' },
  // Its memory only ever holds evictions back, so starting without it could evict early.
  {
    name: 'taint-eviction',
    define: (_, { eviction }) => eviction,
    author: account('node-controller'),
    group: 'cluster',
  },
  { name: 'replicated-volumes', define: createReplicatedVolumeController, author: unchecked, group: 'cluster' },
  {
    name: 'fencing',
    define: (services, { leaseAges }) => createFencingController(services, leaseAges),
    author: unchecked,
    group: 'cluster',
  },
  {
    name: 'rebalance',
    define: (services, { scheduling }) => createPlanner(services, scheduling),
    author: { ...account('rebalancer'), through: 'eviction' },
    group: 'workloads',
  },
  {
    name: 'horizontalpodautoscaler',
    define: createAutoscalerController,
    author: { ...account('horizontal-pod-autoscaler'), through: 'scale' },
    group: 'workloads',
  },
  { name: 'memory-estimates', define: createMemoryController, author: unchecked, group: 'cluster' },
  { name: 'floating-ips', define: createFloatingIpController, author: unchecked, group: 'cluster' },
  { name: 'load-balancer', define: createLoadBalancerController, author: unchecked, group: 'cluster' },
  { name: 'attach-detach', define: createAttachmentController, author: unchecked, group: 'cluster' },
  { name: 'acme', define: createAcmeController, author: unchecked, group: 'cluster' },
  { name: 'domain-checks', define: createDomainChecks, author: unchecked, group: 'cluster' },
  { name: 'dns-zone', define: createZoneController, author: unchecked, group: 'cluster' },
];
