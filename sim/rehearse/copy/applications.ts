// Describes each application of a cluster. It reads commands and variables, so it runs before they are removed.

import { isReady } from '../../../cluster/objects/conditions.ts';
import { at, listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import { needsAnnotation, needsOf } from '../../../cluster/objects/kinds/needs.ts';
import type { Needs } from '../../../cluster/objects/kinds/needs.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Pod, PodSpec, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import type { RehearsedApplication, Startup } from '../../../sdk/rehearsal.ts';
import { applicationId } from '../../scenario/runner/applications.ts';
import type { Workload } from '../../scenario/runner/applications.ts';
import { displayName } from '../../scenario/runner/result.ts';
import { dependencyFinder, dependsOnAnnotation } from '../../scenario/file/surroundings/dependencies.ts';
import {
  hidesPostgresVolume,
  localDataAnnotation,
  localDataOf,
  runsDatabase,
} from '../../../cluster/objects/kinds/pod-data.ts';
import { isStaticPod, makersAmong, ownersAmong } from './owners.ts';
import type { Owner } from './owners.ts';
import { stopSecondsOf } from './pod-times.ts';
import { lackFinder } from '../../scenario/file/surroundings/prerequisites.ts';
import { tieOf, writtenVolumeOf } from './ties.ts';
import { ofKind, pathOf } from './types.ts';
import type { Traits } from './types.ts';

export interface Described {
  readonly application: RehearsedApplication;
  readonly traits: Traits;
}

export interface Subjects {
  readonly objects: readonly KubeObject[];
  readonly workloads: readonly Workload[];
  /** Those that run or wait to. */
  readonly pods: readonly Pod[];
  startupOf(id: string, pods: readonly Pod[], spec: PodSpec): Startup;
}

/** Disks that a pod names itself. Nothing in the cluster says which nodes can reach them. */
const inlineDisks = [
  'awsElasticBlockStore',
  'gcePersistentDisk',
  'azureDisk',
  'cinder',
  'vsphereVolume',
  'iscsi',
  'fc',
  'rbd',
];

export function describeApplications({ objects, workloads, pods, startupOf }: Subjects): Described[] {
  const ownerOf = ownersAmong(workloads),
    findDependencies = dependencyFinder(objects);
  const findLack = lackFinder(objects);
  const makerOf = makersAmong(workloads);
  const autoscalers = autoscalersOf(objects),
    volumes = volumesByClaim(objects);
  const managed = pods.filter((pod) => !isStaticPod(pod));
  const owners = new Map([...workloads, ...managed].map(ownerOf).map((owner) => [owner.id, owner]));
  const podsById = Map.groupBy(managed, (pod) => ownerOf(pod).id);
  const setsById = Map.groupBy(ofKind<Workload>(workloads, 'ReplicaSet'), (set) => ownerOf(set).id);

  /** An operator's resource wants the replicas of all its ReplicaSets. */
  function declaredReplicas({ id, workload }: Owner): number | undefined {
    if (workload?.kind !== 'ReplicaSet') return workload?.spec.replicas;
    return setsById.get(id)?.reduce((sum, { spec }) => sum + (spec.replicas ?? 1), 0);
  }

  function describe(owner: Owner): Described[] {
    const { id, namespace, controller, workload } = owner,
      own = podsById.get(id) ?? [];
    // A running pod also has what webhooks have added to its template.
    const template: PodTemplateSpec | undefined = own[0] ?? workload?.spec.template;
    if (template === undefined) return [];
    const { spec } = template;
    const annotated = (key: string): string | undefined =>
      [workload, workload?.spec.template, ...own]
        .map((object) => object?.metadata?.annotations?.[key])
        .find((value) => value !== undefined);
    const autoscaler = autoscalers.get(id);
    const replicas = Math.max(declaredReplicas(owner) ?? own.length, autoscaler?.min ?? 0);
    const { found, missing } = findDependencies(namespace, template, annotated(dependsOnAnnotation));
    const object = controller === 'operator' ? objects.find((each) => applicationId(each) === id) : workload;
    const needs = needsOf({ kind: owner.kind, object, pods: own, replicas });
    const keeping = annotated(localDataAnnotation),
      isKeepingValid = [undefined, 'important', 'disposable'].includes(keeping);
    const keepsNothing = controller === 'daemon' || controller === 'job';
    const application: RehearsedApplication = {
      id,
      name: displayName(owner),
      ready: own.filter(isReady).length,
      replicas,
      startup: startupOf(id, own, spec),
      stopSeconds: stopSecondsOf(spec),
      // A Job serves nobody, and retries by itself.
      dependsOn: controller === 'job' ? found.filter(({ source }) => source === 'declared') : found,
      ...(autoscaler && { autoscaler }),
      ...statedNeeds(needs),
    };
    // During a rollout, each ReplicaSet replaces its own pods.
    const makers = new Set(own.filter(isReady).map(makerOf));
    const next = [...makers].map((maker) => maker?.spec.template?.spec ?? spec);
    const tie = controller === 'daemon' || controller === 'none' ? undefined : tieOf(spec, keeping === 'disposable');
    const traits: Traits = {
      controller,
      tie,
      lacks: (next.length > 0 ? next : [spec]).map((each) => findLack(namespace, each)).find(Boolean),
      writesAlone: replicas === 1 ? writtenVolumeOf(spec) : undefined,
      hasQuorum: needs.source === 'image',
      localData: keepsNothing ? [] : localDataOf(spec, keeping, (claim) => volumes.get(`${namespace}/${claim}`)),
      ...(hidesPostgresVolume(spec) && { hidesVolume: true }),
      isStateful: runsDatabase(spec) || listAt(workload, 'spec.volumeClaimTemplates').length > 0,
      doubts: [
        ...placementDoubts(workload?.spec.template?.spec ?? spec),
        ...missing.map((name) => `${dependsOnAnnotation} names ${name}, which is not a known Service`),
        ...(needs.invalid === undefined
          ? []
          : [`${needsAnnotation} must be a number or "majority", not "${needs.invalid}"`]),
        ...(isKeepingValid ? [] : [`${localDataAnnotation} must be "important" or "disposable", not "${keeping}"`]),
      ],
    };
    return [{ application, traits }];
  }

  return [...owners.values()].flatMap(describe);
}

/** The required replica count for a rehearsal's result. Omitted unless an annotation or a budget states it. */
export function statedNeeds({ replicas, source }: Needs): Pick<RehearsedApplication, 'needs'> {
  return source === 'annotation' || source === 'budget' ? { needs: { replicas, source } } : {};
}

function placementDoubts(spec: PodSpec): string[] {
  const { schedulerName = 'default-scheduler', volumes = [] } = spec;
  return [
    ...(schedulerName === 'default-scheduler' ? [] : [`its scheduler ${schedulerName} is not simulated`]),
    ...(listAt(spec, 'resourceClaims').length === 0 ? [] : ['the devices of its resourceClaims are not simulated']),
    ...(listAt(spec, 'schedulingGates').length === 0
      ? []
      : ['a new pod waits until something lifts its schedulingGates']),
    ...volumes
      .filter((volume) => inlineDisks.some((type) => at(volume, type) !== undefined))
      .map(({ name }) => `nothing says which nodes can reach its disk ${name}`),
  ];
}

/** By the id of the application that each one scales. */
function autoscalersOf(objects: readonly KubeObject[]): Map<string, NonNullable<RehearsedApplication['autoscaler']>> {
  return new Map(
    ofKind(objects, 'HorizontalPodAutoscaler', 'ScaledObject').map((object) => {
      const {
          kind,
          metadata: { namespace, name },
        } = object,
        target = at(object, 'spec.scaleTargetRef');
      const min = numberAt(object, 'spec.minReplicas') ?? numberAt(object, 'spec.minReplicaCount') ?? 1;
      const max = numberAt(object, 'spec.maxReplicas') ?? numberAt(object, 'spec.maxReplicaCount') ?? 100;
      return [
        `${namespace}/${textAt(target, 'kind') || 'Deployment'}/${textAt(target, 'name')}`,
        { kind, name, min, max },
      ];
    }),
  );
}

/** By the claim's path. A claim from a manifest isn't bound yet, so it gets a volume that is reserved for it or of its class. */
function volumesByClaim(objects: readonly KubeObject[]): Map<string, PersistentVolume | undefined> {
  const volumes = ofKind<PersistentVolume>(objects, 'PersistentVolume');
  const byName = new Map(volumes.map((volume) => [volume.metadata.name, volume]));
  return new Map(
    ofKind<PersistentVolumeClaim>(objects, 'PersistentVolumeClaim').map((claim) => [
      pathOf(claim),
      claim.spec.volumeName
        ? byName.get(claim.spec.volumeName)
        : volumes.find(({ spec }) =>
            spec.claimRef
              ? spec.claimRef.name === claim.metadata.name
              : (spec.storageClassName ?? '') === claim.spec.storageClassName,
          ),
    ]),
  );
}
