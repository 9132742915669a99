// Everything that runs on the leader and nowhere else: node watch, scheduler, controllers.
// The peer makes it when its log becomes a ready leader and stops it when that ends. It starts from the state
// and the liveness at hand; nothing is handed over from one leader to the next.
// Each part has a supervisor of its own, and is rebuilt from the state in the same way after a throw.
// What always holds: every write carries the term it was made under, so that what this leader still has under
// way when it is deposed is refused.

import type { PeerId, Term } from '../../cluster/ids.ts';
import type { Change } from '../../cluster/state/types.ts';
import { createAcmeController } from './controllers/acme/controller.ts';
import { apiServicesController } from './controllers/apiservices.ts';
import { createAutoscalerController } from './controllers/autoscaler/controller.ts';
import { availabilityController } from './controllers/availability.ts';
import { awaitedNodesController } from './controllers/awaited-nodes.ts';
import { bootstrapController } from './controllers/bootstrap.ts';
import { certificatesController } from './controllers/certificates.ts';
import { createController } from './controllers/controller.ts';
import type { Controller, ControllerDefinition, QueueFigures } from './controllers/controller.ts';
import { cronJobController } from './controllers/cronjob/controller.ts';
import { definitionController } from './controllers/definition.ts';
import { deploymentController } from './controllers/deployment/controller.ts';
import { disruptionController } from './controllers/disruption.ts';
import { endpointsController } from './controllers/endpoints/endpoints.ts';
import { endpointsMirrorController } from './controllers/endpoints/endpoints-mirror.ts';
import { endpointSliceController } from './controllers/endpoints/endpointslice.ts';
import { eventController } from './controllers/event-ttl.ts';
import { defaultFlowsController } from './controllers/flows.ts';
import { garbageController } from './controllers/garbage.ts';
import { imageController } from './controllers/images/controller.ts';
import { jobController } from './controllers/job/controller.ts';
import { strandedController } from './controllers/job/stranded.ts';
import { ttlController } from './controllers/job/ttl.ts';
import { namespaceController } from './controllers/namespace.ts';
import { portConflictsController } from './controllers/network/port-conflicts.ts';
import { dnsServiceController } from './controllers/network/dns-service.ts';
import { healthCheckPortsController } from './controllers/network/health-check-ports.ts';
import { createFloatingIpController } from './controllers/network/floating-ips.ts';
import { createLoadBalancerController } from './controllers/network/load-balancer.ts';
import { nodeSubnetsController } from './controllers/network/node-subnets.ts';
import { priorityClassesController } from './controllers/priority-classes.ts';
import { quotaController } from './controllers/quota.ts';
import { policyStatusController } from './controllers/policy-status.ts';
import { replicaSetController, replicationController } from './controllers/replicaset.ts';
import { aggregationController, defaultRolesController } from './controllers/roles.ts';
import { rootCaController } from './controllers/root-ca.ts';
import { serviceAccountController } from './controllers/serviceaccount.ts';
import { tokenSecretsController } from './controllers/token-secrets.ts';
import { keyRotationController } from './controllers/key-rotation.ts';
import { trustController } from './controllers/trust.ts';
import { daemonSetController } from './controllers/daemonset/controller.ts';
import { statefulSetController } from './controllers/statefulset/controller.ts';
import { createAttachmentController } from './controllers/volume/attachments.ts';
import { volumeClaimController } from './controllers/volume/claims.ts';
import { defaultClassController } from './controllers/volume/default-class.ts';
import { drainGuardController } from './controllers/volume/drain-guards.ts';
import { ephemeralClaimController } from './controllers/volume/ephemeral.ts';
import { volumeMatchingController } from './controllers/volume/matching.ts';
import { createReplicatedVolumeController } from './controllers/volume/replicated/controller.ts';
import { persistentVolumeController } from './controllers/volume/volumes.ts';
import { createEvictionController } from './node/eviction.ts';
import { createFencingController } from './node/fencing.ts';
import type { LeaseAges } from './node/lease-ages.ts';
import { createNodeActors } from './node/members.ts';
import { podCollectionController } from './node/pod-collection.ts';
import { createRebalancer } from './node/rebalance.ts';
import type { Predict } from './node/rebalance.ts';
import { ingressBackendsController } from './controllers/ingress/backends.ts';
import { certificateCopiesController } from './controllers/ingress/certificate-copies.ts';
import { createDomainChecks } from './controllers/ingress/domain-checks.ts';
import { domainClaimsController } from './controllers/ingress/domain-claims.ts';
import { createZoneController } from './controllers/zone/controller.ts';
import { isPaused } from './pause.ts';
import { createRecorder } from '../core/recorder.ts';
import { createScheduler } from './scheduler/machine.ts';
import type { SchedulerFigures } from './scheduler/machine.ts';
import type { PeerServices } from '../core/services.ts';
import { supervise } from '../core/supervisor.ts';
import type { Supervised } from '../core/supervisor.ts';
import { volumeTaskController } from './controllers/volume-task/controller.ts';

export interface LeaderActors {
  /** Each applied change, in order. */
  changes(changes: readonly Change[]): void;
  /** Gossip changed its view of this member. */
  liveness(peer: PeerId): void;
  figures(): LeaderFigures;
  stop(): void;
}

export interface LeaderFigures {
  readonly scheduler: SchedulerFigures;
  readonly queues: readonly QueueFigures[];
}

/** In the order in which they hear of a change. */
const definitions: readonly ControllerDefinition[] = [
  bootstrapController,
  defaultRolesController,
  defaultFlowsController,
  priorityClassesController,
  defaultClassController,
  aggregationController,
  namespaceController,
  definitionController,
  apiServicesController,
  availabilityController,
  quotaController,
  policyStatusController,
  serviceAccountController,
  tokenSecretsController,
  rootCaController,
  trustController,
  keyRotationController,
  certificatesController,
  deploymentController,
  replicaSetController,
  replicationController,
  awaitedNodesController,
  daemonSetController,
  statefulSetController,
  volumeClaimController,
  ephemeralClaimController,
  volumeMatchingController,
  persistentVolumeController,
  drainGuardController,
  imageController,
  volumeTaskController,
  cronJobController,
  jobController,
  strandedController,
  ttlController,
  endpointSliceController,
  endpointsController,
  endpointsMirrorController,
  nodeSubnetsController,
  dnsServiceController,
  healthCheckPortsController,
  portConflictsController,
  ingressBackendsController,
  domainClaimsController,
  certificateCopiesController,
  disruptionController,
  podCollectionController,
  garbageController,
  eventController,
];

/** What outlasts a controller's restart. */
interface Shared {
  readonly eviction: ControllerDefinition;
  readonly leaseAges: LeaseAges | undefined;
  readonly predict: Predict;
}

type Define = (services: PeerServices, shared: Shared) => ControllerDefinition;

const controllers: Readonly<Record<string, Define>> = {
  ...Object.fromEntries(definitions.map((definition) => [definition.name, () => definition])),
  // Its memory only ever holds evictions back, so starting without it could evict early.
  'taint-eviction': (_, { eviction }) => eviction,
  'replicated-volumes': createReplicatedVolumeController,
  'fencing': (services, { leaseAges }) => createFencingController(services, leaseAges),
  'rebalance': (services, { predict }) => createRebalancer(services, predict),
  'horizontalpodautoscaler': createAutoscalerController,
  'floating-ips': createFloatingIpController,
  'load-balancer': createLoadBalancerController,
  'attach-detach': createAttachmentController,
  'acme': createAcmeController,
  'domain-checks': createDomainChecks,
  'dns-zone': createZoneController,
};

export const controllerNames: readonly string[] = Object.keys(controllers);

/** The names under which the leader's parts report failures. */
export const leaderUnits: readonly string[] =
  ['nodes', 'scheduler', ...controllerNames.map((name) => `controllers/${name}`)];

const idleScheduler: SchedulerFigures = {
  pending: { active: 0, backoff: 0, unschedulable: 0 }, attempts: { scheduled: 0, unschedulable: 0, error: 0 },
};

export function createLeaderActors(services: PeerServices, term: Term, leaseAges?: LeaseAges): LeaderActors {
  const runs = (name: string): boolean => !isPaused(services.paused, name);
  const nodes = !runs('nodes') ? null : supervise(services, { name: 'nodes' }, {
    create: (own) => createNodeActors(own, term),
  });
  const scheduler = !runs('scheduler') ? null : supervise(services, { name: 'scheduler' }, {
    create: (own, isRestart) => createScheduler(own, term, isRestart),
  });
  const shared: Shared = {
    eviction: createEvictionController(services),
    leaseAges,
    // A pod that makes this throw is the rebalancer's failure, so the call itself is not the scheduler's.
    predict: (pod) => scheduler?.call(({ predict }) => predict)?.(pod) ?? null,
  };
  const running = Object.entries(controllers).filter(([name]) => runs(name))
    .map(([name, define]) => superviseController(services, term, name, (own) => define(own, shared)));
  let stopped = false;
  services.trace('leader', 'started', { term });
  return {
    changes(changes) {
      if (stopped) return;
      nodes?.call((child) => child.changes(changes));
      scheduler?.call((child) => child.changes(changes));
      // Each change goes to all controllers before the next, so that `splitKey` parses its key only once.
      const woken: string[][] = [];
      for (const change of changes) {
        running.forEach(({ keysOf }, at) => {
          for (const key of keysOf(change)) (woken[at] ??= []).push(key);
        });
      }
      woken.forEach((keys, at) => running[at]?.call((controller) => controller.wake(keys)));
    },
    liveness: (peer) => nodes?.call((child) => child.liveness(peer)),
    figures: () => ({
      scheduler: scheduler?.call((child) => child.figures()) ?? idleScheduler,
      queues: running.flatMap(({ call }) => call((controller) => controller.figures()) ?? []),
    }),
    stop() {
      if (stopped) return;
      stopped = true;
      for (const part of [nodes, scheduler, ...running]) part?.stop();
      services.trace('leader', 'stopped', { term });
    },
  };
}

/** A controller that is down has no keys: it goes through all of them when it restarts. */
function superviseController(
  services: PeerServices, term: Term, name: string, define: (services: PeerServices) => ControllerDefinition,
): Supervised<Controller> & Pick<Controller, 'keysOf'> {
  let current: Controller | null = null;
  const supervised = supervise<Controller>(services, { name: `controllers/${name}` }, {
    create(own) {
      const definition = define(own), recorder = createRecorder(own, definition.component);
      const controller = current = createController(own, term, recorder, definition);
      return {
        ...controller,
        stop() {
          current = null;
          controller.stop();
          recorder.stop();
        },
      };
    },
  });
  return { ...supervised, keysOf: (change) => current?.keysOf(change) ?? [] };
}
