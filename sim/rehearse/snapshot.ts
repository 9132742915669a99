// Turns an inventory into plain data from which each trial rebuilds the cluster, with the same placements.

import { limits } from '../../cluster/limits.ts';
import { quorum } from '../../cluster/log/voters.ts';
import { isReady } from '../../cluster/objects/conditions.ts';
import { controllerOf } from '../../cluster/objects/objects.ts';
import { isActive } from '../../cluster/objects/pod-state.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../cluster/objects/storage.ts';
import type { KubeObject, Node, Pod } from '../../cluster/objects/types.ts';
import { parseTimings } from '../../cluster/state/timings.ts';
import { readyStatus, taintNotReady, taintUnreachable, taintUnschedulable } from '../../actors/leader/node/lifecycle.ts';
import { ofKind } from '../../sdk/inventory.ts';
import type { Inventory } from '../../sdk/inventory.ts';
import { BadInput } from '../artefact.ts';
import { applicationId, runsToCompletion } from '../runner/applications.ts';
import type { Workload } from '../runner/applications.ts';
import { displayName } from '../runner/result.ts';
import { scenarioLimits } from '../scenario/limits.ts';
import { defaultVoters } from '../scenario/load.ts';
import type { ClusterSpec } from '../scenario/load.ts';
import { capacityOf } from '../scenario/nodes.ts';
import type { ScenarioNode } from '../scenario/nodes.ts';
import type { RehearsedApplication, Startup } from './report.ts';
import { ballastImage, claimStandIn, podStandIn, standIn, volumeStandIn, workloadStandIn } from './stand-ins.ts';
import type { StandIn } from './stand-ins.ts';
import { measureStartup } from './startup.ts';

export interface Snapshot extends ClusterSpec {
  /** Nodes that have failed already. */
  readonly down: readonly string[];
  readonly applications: readonly RehearsedApplication[];
  /** In the order in which they are restored. Workloads adopt the pods; limits apply only to later pods. */
  readonly objects: Readonly<Record<'foundation' | 'pods' | 'workloads' | 'limits', readonly StandIn[]>>;
}

export function takeSnapshot(
  inventory: Inventory, settings: Pick<ClusterSpec, 'seed' | 'scheduler' | 'baseDir'>,
  startups: ReadonlyMap<string, Startup> = new Map(),
): Snapshot {
  const all = <T extends KubeObject>(...kinds: string[]): T[] => kinds.flatMap((kind) => ofKind<T>(inventory, kind));
  const { nodes, voters, down } = membershipOf(inventory);
  const up = new Set(nodes.map(({ name }) => name).filter((name) => !down.includes(name)));
  const pods = all<Pod>('Pod').filter((pod) => isActive(pod) && up.has(pod.spec.nodeName ?? ''));
  const workloads = all<Workload>('ReplicaSet', 'Deployment', 'StatefulSet', 'DaemonSet')
    .filter(({ spec, metadata }) => spec.replicas !== 0 && metadata.deletionTimestamp === undefined);

  const byUid = new Map(workloads.map((workload) => [workload.metadata.uid, workload]));
  const ownerOrSelf = (object: KubeObject): KubeObject => byUid.get(controllerOf(object)?.uid ?? '') ?? object;
  const rootOf = (object: KubeObject): KubeObject => ownerOrSelf(ownerOrSelf(object));
  const isBallast = (pod: Pod): boolean => runsToCompletion(pod) || (controllerOf(pod) !== null && rootOf(pod) === pod);
  const podsByRoot = Map.groupBy(pods.filter((pod) => !isBallast(pod)), rootOf);
  const startupOf = (root: KubeObject): Startup =>
    startups.get(applicationId(root)) ?? measureStartup(podsByRoot.get(root) ?? []);

  const applications = [...new Set([...workloads.map(rootOf), ...podsByRoot.keys()])].map((root) => {
    const own = podsByRoot.get(root) ?? [];
    return {
      id: applicationId(root), name: displayName(root.metadata), startup: startupOf(root),
      ready: own.filter(isReady).length, replicas: (root as Workload).spec.replicas ?? own.length,
    };
  });
  const { seed, scheduler, baseDir } = settings;
  return {
    seed, scheduler, baseDir, nodes, voters, down, applications,
    timings: parseTimings(inventory.timings),
    images: [{ match: ballastImage, run: scenarioLimits.durationMsMax }, { match: '*', startup: 0, run: 0 }],
    objects: {
      foundation: [
        ...all('Namespace').map(standIn),
        // Every cluster has these classes already.
        ...all('PriorityClass').filter(({ metadata }) => !metadata.name.startsWith('system-')).map(standIn),
        ...all('StorageClass').filter(({ metadata }) => metadata.name !== 'local').map(standIn),
        ...all<PersistentVolume>('PersistentVolume').filter(({ status }) => status?.phase !== 'Released')
          .map(volumeStandIn),
        ...all<PersistentVolumeClaim>('PersistentVolumeClaim').map(claimStandIn),
      ],
      pods: pods.map((pod) => podStandIn(pod, isBallast(pod))),
      workloads: workloads.map((workload) => workloadStandIn(workload, startupOf(rootOf(workload)).seconds)),
      limits: all('LimitRange', 'ResourceQuota', 'PodDisruptionBudget').map(standIn),
    },
  };
}

function membershipOf(inventory: Inventory): Pick<Snapshot, 'nodes' | 'voters' | 'down'> {
  const found = ofKind<Node>(inventory, 'Node');
  // The first nodes to join are the likeliest voters.
  if (inventory.members === null) found.sort((a, b) => createdMs(a) - createdMs(b));
  if (found.length === 0 || found.length > limits.membersMax) {
    throw new BadInput(`a rehearsal needs 1 to ${limits.membersMax} nodes, but the cluster has ${found.length}`);
  }
  const nodes = found.map(describeNode);
  const down = found.filter((node) => readyStatus(node) !== 'True').map(({ metadata }) => metadata.name);
  const up = nodes.filter(({ name }) => !down.includes(name));
  const voters = inventory.members?.filter(({ voter }) => voter).map(({ name }) => name) ?? defaultVoters(up);
  const isLeaderless = inventory.members?.every(({ leader }) => !leader) ?? false;
  if (isLeaderless || up.filter(({ name }) => voters.includes(name)).length < quorum(voters.length)) {
    throw new BadInput('the cluster has no quorum of Ready nodes right now; see `shoal status`, then try again');
  }
  return { nodes, voters, down };
}

const createdMs = ({ metadata }: Node): number => Date.parse(metadata.creationTimestamp);

function describeNode({ metadata: { name, labels = {} }, spec, status }: Node): ScenarioNode {
  const derived = [taintNotReady, taintUnreachable, taintUnschedulable];
  return {
    name, labels, group: name,
    capacity: capacityOf(status?.allocatable ?? status?.capacity ?? {}),
    taints: (spec?.taints ?? []).filter(({ key }) => !derived.includes(key)).map(({ timeAdded, ...taint }) => taint),
    unschedulable: spec?.unschedulable ?? false,
  };
}
