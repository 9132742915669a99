// Turns a scenario's manifests into the pods of one host, as controllers and a kubelet would, but without a cluster.

import { containerEnv } from '../../../../actors/agents/pod/env.ts';
import { resourcesInPod } from '../../../../actors/agents/pod/resize.ts';
import { securityOf } from '../../../../actors/agents/pod/security.ts';
import { builtIn } from '../../../../cluster/api/routing/registry.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { listAt, numberAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import {
  followsAnnotation,
  needsAnnotation,
  seedAnnotation,
} from '../../../../cluster/objects/records/projects/start-order.ts';
import { fixedAddressAnnotation } from '../../../../cluster/objects/records/projects/test-template.ts';
import type { ConfigMap, Container, KubeObject, Pod, Secret, Service } from '../../../../cluster/objects/types.ts';
import type { ContainerSpec, Route } from '../../../../cluster/ports.ts';
import { get } from '../../../../cluster/state/query.ts';
import { emptyContents, defaultServiceCidr, stateOf } from '../../../../cluster/state/state.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import type { LinuxSetup } from '../../../programs/linux/container.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Manifest } from '../../file/manifests.ts';
import { containersOf, idOf, namespaceOf, templateOf } from '../../file/surroundings/objects.ts';
import { wellFormed } from '../../file/surroundings/validate.ts';
import { serviceOf } from '../../file/template-replicas.ts';
import { hostCapacity, hostIP, hostName, planMounts } from './mounts.ts';
import type { MountSource } from './mounts.ts';
import { planNetwork } from './network.ts';

export interface Project {
  readonly pods: readonly PlannedPod[];
  /** The pods, Secrets and ConfigMaps. */
  readonly state: State;
  readonly routes: readonly Route[];
  /** By the names that a URL may have. */
  readonly addresses: ReadonlyMap<string, string>;
  readonly linux: LinuxSetup;
  /** The workloads that don't run, since they aren't Linux programs. */
  readonly leftOut: readonly string[];
}

export interface PlacedPod {
  /** Its workload, of which it may be one of several replicas. */
  readonly workload: ObjectInput;
  readonly pod: Pod;
  readonly ip: string;
}

export interface PlannedPod extends PlacedPod {
  /** As a step names it. */
  readonly service: string;
  /** A seed fills new volumes with an image's files, before anything is recorded. */
  readonly role: 'service' | 'job' | 'seed';
  /** The ids of the workloads that must be up before it starts, and of those that only have to have started. */
  readonly needs: readonly string[];
  readonly follows: readonly string[];
  /** The init containers come first. */
  readonly containers: readonly PlannedContainer[];
}

export interface PlannedContainer {
  readonly container: Container;
  readonly isInit: boolean;
  readonly spec: ContainerSpec;
  /** By the targets of the spec's mounts. */
  readonly sources: ReadonlyMap<string, MountSource>;
}

export function planProject(manifests: readonly Manifest[], linux: LinuxSetup): Project {
  // Other groups have kinds of the same names, such as Knative's Service.
  const objects = manifests
    .filter(({ object }) => !object.apiVersion.includes('.'))
    .map((manifest) => withDefaults(wellFormed(manifest).object));
  const workloads = objects.filter((object) => templateOf(object) !== undefined && object.kind !== 'CronJob');
  const runs = (workload: ObjectInput): boolean =>
    containersOf((templateOf(workload) as Pod).spec).every(({ image }) => linux.images.has(image));
  const placed = workloads
    .filter(runs)
    .flatMap((workload) => podsOf(workload).map((pod) => ({ workload, pod })))
    .map(({ workload, pod }, index) => ({ workload, pod, ip: addressOf(pod, index) }));
  const { pods, services, routes, addresses } = planNetwork(placed, objects);
  const state = stateWith(objects, pods);
  return {
    pods: pods.map((each) => planPod(each, state, services)),
    state,
    routes,
    addresses,
    linux,
    leftOut: workloads.filter((workload) => !runs(workload)).map(({ metadata }) => metadata.name ?? ''),
  };
}

/** As the API would store it. */
function withDefaults(object: ObjectInput): ObjectInput {
  const placed = withAt(object, 'metadata.namespace', namespaceOf(object));
  const isUsed = templateOf(object) !== undefined || ['Secret', 'ConfigMap', 'Service'].includes(object.kind);
  const resource = isUsed ? builtIn.byKind(object.apiVersion, object.kind) : null;
  return resource?.defaults?.(placed as KubeObject) ?? placed;
}

function podsOf(workload: ObjectInput): Pod[] {
  const { name = '', namespace } = workload.metadata;
  const { metadata, spec } = templateOf(workload) as Pod;
  const count = numberAt(workload, 'spec.replicas') ?? numberAt(workload, 'spec.parallelism') ?? 1;
  return Array.from({ length: count }, (_, index) => {
    const isStateful = workload.kind === 'StatefulSet';
    const podName = isStateful || count > 1 ? `${name}-${index}` : name;
    const claims = listAt(workload, 'spec.volumeClaimTemplates').map((claim) => ({
      name: textAt(claim, 'metadata.name'),
      persistentVolumeClaim: { claimName: `${textAt(claim, 'metadata.name')}-${podName}` },
    }));
    const identity = isStateful && { hostname: podName, subdomain: textAt(workload, 'spec.serviceName') };
    const uid = `${namespace}-${workload.kind}-${podName}`.toLowerCase();
    return {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { ...metadata, name: podName, namespace: namespace ?? '', uid },
      spec: { ...spec, ...identity, nodeName: hostName, volumes: [...claims, ...(spec.volumes ?? [])] },
    };
  });
}

function addressOf({ metadata, spec }: Pod, index: number): string {
  if (spec.hostNetwork) return hostIP;
  return metadata.annotations?.[fixedAddressAnnotation] || `100.64.${Math.floor(index / 200)}.${(index % 200) + 2}`;
}

function stateWith(all: readonly ObjectInput[], pods: readonly PlacedPod[]): State {
  const contents = emptyContents(defaultServiceCidr);
  let { objects } = contents;
  for (const object of all as readonly KubeObject[]) {
    if (object.kind === 'Secret') objects = objects.with(keyOf(resources.secrets, object), object);
    if (object.kind === 'ConfigMap') objects = objects.with(keyOf(resources.configMaps, object), object);
  }
  for (const { pod } of pods) objects = objects.with(keyOf(resources.pods, pod), pod);
  return stateOf({ ...contents, objects });
}

function planPod(placed: PlacedPod, state: State, services: readonly Service[]): PlannedPod {
  const { workload, pod } = placed;
  const { annotations = {}, name = '' } = workload.metadata;
  const listedIn = (annotation: string): string[] =>
    (annotations[annotation]?.split(',') ?? []).map((id) => `${namespaceOf(workload)}/${id}`);
  const role = (pod.spec.restartPolicy ?? 'Always') === 'Always' ? 'service' : 'job';
  return {
    ...placed,
    service: serviceOf(workload) || name,
    role: annotations[seedAnnotation] === 'true' ? 'seed' : role,
    needs: listedIn(needsAnnotation),
    follows: listedIn(followsAnnotation),
    containers: containersOf(pod.spec).map((container) => planContainer(placed, container, state, services)),
  };
}

function planContainer(
  { pod, ip, workload }: PlacedPod,
  container: Container,
  state: State,
  services: readonly Service[],
): PlannedContainer {
  const { name, namespace = '', uid } = pod.metadata;
  const lookup = {
    configMap: (space: string, wanted: string) => get<ConfigMap>(state, objectKey(resources.configMaps, space, wanted)),
    secret: (space: string, wanted: string) => get<Secret>(state, objectKey(resources.secrets, space, wanted)),
    services: (space: string) => services.filter(({ metadata }) => metadata.namespace === space),
  };
  const env = containerEnv(container, {
    pod,
    podIP: ip,
    hostIP,
    nodeName: hostName,
    allocatable: hostCapacity,
    lookup,
  });
  if (!env.ok) throw new BadInput(`${idOf(workload)} can't start: ${env.message}`);
  const stopSignal = container.lifecycle?.stopSignal;
  const { mounts, sources } = planMounts(pod, container, state, env.environment.env);
  const spec: ContainerSpec = {
    pod: { namespace, name, uid },
    sandbox: uid,
    name: container.name,
    attempt: 0,
    image: container.image,
    ...env.environment,
    workingDir: container.workingDir ?? '',
    ...resourcesInPod(container, pod),
    stdin: false,
    tty: false,
    security: securityOf(pod, container),
    mounts,
    ...(stopSignal && { stopSignal }),
    ...(pod.spec.shareProcessNamespace && { processesOf: uid }),
  };
  return { container, isInit: !pod.spec.containers.includes(container), spec, sources };
}
