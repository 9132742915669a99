// Reduces a cluster's objects to stand-ins that are placed and evicted alike, but need no Secret, ConfigMap,
// service account or storage driver.

import { isReady } from '../../cluster/objects/conditions.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../cluster/objects/kinds/storage.ts';
import { classNameOf } from '../../cluster/objects/kinds/storage.ts';
import { controllerOf } from '../../cluster/objects/objects.ts';
import type { Container, KubeObject, Pod, PodSpec } from '../../cluster/objects/types.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import type { Workload } from '../scenario/runner/applications.ts';
import { ownersAmong } from './copy/owners.ts';
import { ofKind } from './copy/types.ts';
import type { Snapshot } from './snapshot.ts';

export type StandIn = ObjectInput & Readonly<Record<string, unknown>>;

/** The image of pods that only take up room: those of Jobs, and of controllers that aren't simulated. */
export const ballastImage = 'shoal.dev/ballast';

const placementFields = [
  'affinity',
  'hostNetwork',
  'nodeName',
  'nodeSelector',
  'priorityClassName',
  'schedulingGates',
  'terminationGracePeriodSeconds',
  'tolerations',
  'topologySpreadConstraints',
];

/** In the order in which they are restored. Workloads adopt the pods; limits apply only to later pods. */
export function standInsOf({
  objects,
  applications,
}: Snapshot): Record<'foundation' | 'pods' | 'workloads' | 'limits', StandIn[]> {
  const ownerOf = ownersAmong(objects.workloads),
    all = <T extends KubeObject>(kind: string): T[] => ofKind<T>(objects.foundation, kind);
  const startups = new Map(applications.map(({ id, startup }) => [id, startup.seconds]));
  return {
    foundation: [
      ...all('Namespace').map(standIn),
      // Every cluster has these classes already.
      ...all('PriorityClass')
        .filter(({ metadata }) => !metadata.name.startsWith('system-'))
        .map(standIn),
      ...all('StorageClass')
        .filter(({ metadata }) => metadata.name !== 'local')
        .map(standIn),
      ...all<PersistentVolume>('PersistentVolume')
        .filter(({ status }) => status?.phase !== 'Released')
        .map(volumeStandIn),
      ...all<PersistentVolumeClaim>('PersistentVolumeClaim').map(claimStandIn),
    ],
    pods: objects.pods.map((pod) => podStandIn(pod, ['job', 'operator'].includes(ownerOf(pod).controller))),
    workloads: objects.workloads.map((workload) => workloadStandIn(workload, startups.get(ownerOf(workload).id) ?? 0)),
    limits: objects.limits.map(standIn),
  };
}

function only<T>(record: Record<string, T> | object | undefined, keep: (key: string) => boolean): Record<string, T> {
  return Object.fromEntries(Object.entries(record ?? {}).filter(([key]) => keep(key)));
}

export function standIn(object: KubeObject): StandIn {
  const { name, namespace, labels, annotations } = object.metadata;
  const metadata = {
    name,
    namespace,
    // Stand-ins have no security context, so they would not be admitted.
    labels: only(labels, (key) => !key.startsWith('pod-security.kubernetes.io/')),
    annotations: only(annotations, (key) => /^(shoal\.dev|storageclass\.kubernetes\.io)\//.test(key)),
  };
  return { ...object, metadata, status: undefined };
}

/** A running pod is ready at once, and one that isn't ready stays so. */
export function podStandIn(pod: Pod, isBallast: boolean): StandIn {
  const spec = {
    ...reduceSpec(pod.spec, isBallast ? { image: ballastImage } : {}),
    // The node's labels may have changed since the pod was placed.
    nodeSelector: undefined,
    affinity: { ...pod.spec.affinity, nodeAffinity: undefined },
    restartPolicy: isBallast ? 'Never' : 'Always',
    readinessGates: isReady(pod) ? [] : [{ conditionType: 'shoal.dev/was-ready' }],
  };
  return { ...operatedStandIn(pod), spec };
}

/** New pods become ready after `startupSeconds`. */
export function workloadStandIn(workload: Workload, startupSeconds: number): StandIn {
  const { template } = workload.spec;
  const startupProbe = { exec: { command: ['true'] }, initialDelaySeconds: startupSeconds, periodSeconds: 1 };
  const spec = {
    ...workload.spec,
    template: template && {
      metadata: {
        labels: template.metadata?.labels,
        annotations: only(template.metadata?.annotations, (key) => key.startsWith('shoal.dev/')),
      },
      spec: reduceSpec(template.spec, startupSeconds > 0 ? { startupProbe } : {}),
    },
    // The reduced template has a new revision hash, which must not start a rollout.
    ...('updateStrategy' in workload.spec ? { updateStrategy: { type: 'OnDelete' } } : {}),
  };
  return { ...operatedStandIn(workload), spec };
}

/**
 * Like `standIn`, but keeps an owner reference to an operator's custom resource, because it affects the failover
 * delays. Other owner references are dropped, since built-in controllers adopt their objects again.
 */
function operatedStandIn(object: KubeObject): StandIn {
  const plain = standIn(object);
  const owner = controllerOf(object);
  // Keep only an owner of a custom kind, which the garbage collector ignores. A built-in owner, such as a static pod's
  // Node, has a different uid in the simulation, so the object would be collected.
  const isCustom = owner !== null && owner.apiVersion.includes('.');
  return isCustom ? { ...plain, metadata: { ...plain.metadata, ownerReferences: [owner] } } : plain;
}

function reduceSpec(spec: PodSpec, overrides: Partial<Container>): object {
  const volumes = (spec.volumes ?? []).filter((volume) => volume.persistentVolumeClaim ?? volume.hostPath);
  const reduce = ({ name, image, ports, resources, restartPolicy, volumeMounts = [] }: Container): object => ({
    name,
    image,
    restartPolicy,
    ports: ports?.filter(({ hostPort }) => hostPort !== undefined || spec.hostNetwork),
    resources: { requests: resources?.requests, limits: resources?.limits },
    volumeMounts: volumeMounts
      .filter((mount) => volumes.some((volume) => volume.name === mount.name))
      .map((mount) => ({ name: mount.name, mountPath: mount.mountPath, readOnly: mount.readOnly })),
  });
  return {
    ...only(spec, (key) => placementFields.includes(key)),
    volumes,
    initContainers: spec.initContainers?.map(reduce),
    containers: spec.containers.map((container) => ({ ...reduce(container), ...overrides })),
    automountServiceAccountToken: false,
  };
}

export function volumeStandIn(volume: PersistentVolume): StandIn {
  const { accessModes, capacity, nodeAffinity, claimRef } = volume.spec;
  const spec = {
    accessModes,
    capacity,
    nodeAffinity,
    storageClassName: classNameOf(volume),
    claimRef: claimRef && { namespace: claimRef.namespace, name: claimRef.name },
    hostPath: { path: `/volumes/${volume.metadata.name}` },
  };
  return { ...standIn(volume), spec };
}

export function claimStandIn(claim: PersistentVolumeClaim): StandIn {
  const { accessModes, resources, selector, volumeName } = claim.spec;
  // While a volume is being expanded, its claim asks for more than it has.
  const requests = claim.status?.capacity ?? resources?.requests;
  const spec = { accessModes, resources: { requests }, selector, volumeName, storageClassName: classNameOf(claim) };
  return { ...standIn(claim), spec };
}
