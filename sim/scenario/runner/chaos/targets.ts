// Whom the drawn faults may strike.

import { at, numberAt } from '../../../../cluster/objects/fields.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { networkOwnerAnnotation } from '../../../../cluster/objects/records/projects/test-template.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { RunningContainer } from '../../../programs/kernel/kernel.ts';
import { isPodTarget } from '../../file/pod-target.ts';
import { serviceLabel } from '../../file/template-replicas.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { podsNamedBy } from '../pod-faults.ts';
import { findPod } from '../select.ts';
import { nodesNamedBy } from '../faults/strike.ts';
import { serviceTargetOf } from '../template/phases.ts';

export interface Target {
  readonly pod: Pod;
  readonly uid: string;
  /** As a fault names it. */
  readonly name: string;
  readonly node: string;
  readonly ip: string;
  /** By the scenario's `spare`. */
  readonly isSpared: boolean;
  /** Whether it may be killed, paused or held. A test's own container may only be cut off. */
  readonly isVictim: boolean;
  /** Whether something would start it again. */
  readonly comesBack: boolean;
  readonly hasVolume: boolean;
  readonly canRestartInPlace: boolean;
  readonly canLosePowerInPlace: boolean;
}

export interface Targets {
  /** The pods that run a program. */
  readonly all: readonly Target[];
  readonly victims: readonly Target[];
  readonly mortal: readonly Target[];
  /** Those whose node may lose power or have its clock changed. */
  readonly onOwnNodes: readonly Target[];
  /** Those that the network may fail for. */
  readonly connected: readonly Target[];
  readonly isAsUnderDocker: boolean;
}

/** `testers` has uids. */
export function findTargets(cluster: AnyCluster, spare: readonly string[], testers: readonly string[]): Targets {
  const sparedNodes = nodesNamedBy(
    cluster,
    spare.filter((target) => !isPodTarget(target)),
  );
  const sparedPods = spare.flatMap((target) => podsNamedBy(cluster, target));
  const isSpared = (pod: Pod): boolean => sparedPods.includes(pod) || sparedNodes.includes(pod.spec.nodeName ?? '');
  const byPod = Map.groupBy(cluster.kernel?.programs() ?? [], ({ pod }) => pod.metadata.uid);
  const all = [...byPod].flatMap(([uid, containers]) => {
    const { namespace = '', name } = (containers[0] as RunningContainer).pod.metadata;
    const pod = findPod(cluster.state(), { uid, namespace, name });
    if (pod === null || !isActive(pod)) return [];
    return targetOf(cluster, pod, containers, isSpared(pod), testers.includes(uid));
  });
  // The order in which programs last started must not matter.
  all.sort((a, b) => (a.pod.metadata.name < b.pod.metadata.name ? -1 : 1));
  const victims = all.filter(({ isVictim }) => isVictim);
  const mortal = victims.filter(({ comesBack }) => comesBack);
  const safeNodes = [
    ...sparedPods.map(({ spec }) => spec.nodeName),
    ...all.filter((each) => !mortal.includes(each)).map(({ node }) => node),
  ];
  const networks = all.filter(({ pod }) => pod.metadata.annotations?.[networkOwnerAnnotation] === undefined);
  const isAsUnderDocker = cluster.spec.testTemplate !== undefined;
  const hasOthers = networks.length > 1 || !isAsUnderDocker;
  return {
    isAsUnderDocker,
    all,
    victims,
    mortal,
    onOwnNodes: mortal.filter(({ node }) => !safeNodes.includes(node)),
    connected: hasOthers ? all.filter((each) => !each.isSpared) : [],
  };
}

/** Replicas have the same one. */
export const serviceOf = (pod: Pod): string =>
  pod.metadata.labels?.[serviceLabel] ?? controllerOf(pod)?.name ?? pod.metadata.name;

function targetOf(
  cluster: AnyCluster,
  pod: Pod,
  containers: readonly RunningContainer[],
  isSpared: boolean,
  isTester: boolean,
): Target {
  const { uid, namespace, name } = pod.metadata;
  const disks = containers
    .flatMap(({ mounts }) => mounts)
    .flatMap(({ disk, isReadOnly, target }) => (isReadOnly || target.length === 0 || disk.isInMemory ? [] : disk));
  // The kubelet would run these again, and the program may depend on that.
  const hasHook = pod.spec.containers.some(
    (each) => at(each, 'lifecycle.postStart.exec') ?? at(each, 'lifecycle.postStart.httpGet'),
  );
  const hasInitContainers = (pod.spec.initContainers ?? []).length > 0;
  const canRestartInPlace = pod.spec.restartPolicy === 'Always' && !hasHook;
  return {
    pod,
    uid,
    name: cluster.spec.testTemplate === undefined ? `pod ${namespace}/${name}` : serviceTargetOf(pod),
    node: pod.spec.nodeName ?? '',
    ip: containers[0]?.ip ?? '',
    isSpared,
    isVictim: !isSpared && !isTester,
    comesBack: comesBack(cluster, pod),
    hasVolume: disks.length > 0,
    canRestartInPlace,
    // A replicated volume loses its cache only when its peer does.
    canLosePowerInPlace: canRestartInPlace && !hasInitContainers && disks.every(({ flush }) => flush === undefined),
  };
}

/** A Job gives up after its `backoffLimit`, however sound its program is. */
function comesBack({ state }: AnyCluster, pod: Pod): boolean {
  const owner = controllerOf(pod);
  const isReplaced = pod.spec.restartPolicy === 'Never';
  if (owner?.kind !== 'Job') return !isReplaced || owner !== null;
  const job = list<KubeObject>(state(), resources.jobs).find(({ metadata }) => metadata.uid === owner.uid);
  if (job === undefined) return false;
  const restarts = (pod.status?.containerStatuses ?? []).reduce((sum, { restartCount }) => sum + restartCount, 0);
  const attemptsLeft = (numberAt(job, 'spec.backoffLimit') ?? 0) - (numberAt(job, 'status.failed') ?? 0) - restarts;
  // Restarts must stay below the limit, and a second fault may follow at once.
  return attemptsLeft >= (isReplaced ? 1 : 3);
}
