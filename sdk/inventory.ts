// Reads what a rehearsal needs to know about a cluster. It sends only GET requests, and never asks for a Secret.

import type { ConfigMap, KubeObject, Pod } from '../cluster/objects/types.ts';
import { podsToBlame } from '../cluster/protocol/dashboard.ts';
import type { ProblemView } from '../cluster/protocol/dashboard.ts';
import type { Dependency, Survival } from '../cluster/protocol/dependencies.ts';
import { memoryPath } from '../cluster/protocol/memory.ts';
import type { MemoryEstimates } from '../cluster/protocol/memory.ts';
import type { VolumeHealth } from '../cluster/state/volumes/replicated-volumes.ts';
import { timingsConfigMap } from '../cluster/state/nodes/timings.ts';
import { ApiError } from './client.ts';
import type { Client } from './client.ts';

export interface Member {
  readonly name: string;
  readonly voter: boolean;
  readonly leader: boolean;
}

export interface Inventory {
  readonly objects: readonly KubeObject[];
  /** Null if the server is not Shoal, or doesn't let this user see them. */
  readonly members: readonly Member[] | null;
  readonly timings: Readonly<Record<string, string>>;
  /** The copies of volumes, if the server is Shoal and lets this user see them. */
  readonly volumes?: readonly VolumeHealth[];
  /** The images that a failover would not find in the cluster. */
  readonly missingImages?: readonly Dependency[];
  /** The measured memory usage of workloads and nodes, if the server is Shoal. */
  readonly memory?: MemoryEstimates;
  /** Kinds that this user may not list. */
  readonly unread?: readonly string[];
}

const kindsByVersion = {
  v1: ['Node', 'Namespace', 'PersistentVolume', 'PersistentVolumeClaim', 'LimitRange', 'ResourceQuota', 'Pod'],
  'apps/v1': ['ReplicaSet', 'Deployment', 'StatefulSet', 'DaemonSet'],
  'policy/v1': ['PodDisruptionBudget'],
  'scheduling.k8s.io/v1': ['PriorityClass'],
  'storage.k8s.io/v1': ['StorageClass'],
};

/** A rehearsal goes on without these, and says what it can't judge then. */
const optionalKindsByVersion = {
  v1: ['Service', 'ConfigMap', 'ServiceAccount', 'ReplicationController'],
  'admissionregistration.k8s.io/v1': ['MutatingWebhookConfiguration', 'ValidatingWebhookConfiguration'],
  'autoscaling/v2': ['HorizontalPodAutoscaler'],
  'networking.k8s.io/v1': ['Ingress'],
  'node.k8s.io/v1': ['RuntimeClass'],
  'storage.k8s.io/v1': ['CSIDriver', 'CSINode'],
};

const listed = (table: Readonly<Record<string, readonly string[]>>): { apiVersion: string; kind: string }[] =>
  Object.entries(table).flatMap(([apiVersion, kinds]) => kinds.map((kind) => ({ apiVersion, kind })));

export async function readInventory(client: Client): Promise<Inventory> {
  const lists: KubeObject[][] = [],
    unread: string[] = [];
  for (const kind of listed(kindsByVersion)) lists.push((await client.list(kind)).items);
  for (const kind of listed(optionalKindsByVersion)) {
    const list = await client.list(kind).catch(nullIfDenied);
    if (list === null) unread.push(kind.kind);
    else lists.push(list.items);
  }
  const status = await client
    .request<{ members: Member[]; survival?: Survival; problems?: ProblemView[] }>(
      'GET',
      '/shoal/v1/status?problems=all',
    )
    .catch(nullIfDenied);
  const members = status?.members ?? null,
    missingImages = status?.survival?.exceptions.filter(({ kind }) => kind === 'image') ?? [];
  const timings = await client
    .get<ConfigMap>({ apiVersion: 'v1', kind: 'ConfigMap', metadata: timingsConfigMap })
    .catch(nullIfDenied);
  const storage =
    members === null
      ? null
      : await client.request<{ volumes: VolumeHealth[] }>('GET', '/shoal/v1/volumes').catch(nullIfDenied);
  const memory = members === null ? null : await client.request<MemoryEstimates>('GET', memoryPath).catch(nullIfDenied);
  return {
    ...(memory !== null && { memory }),
    objects: withCrashLoops(lists.flat(), status?.problems ?? []),
    members,
    timings: timings?.data ?? {},
    volumes: storage?.volumes ?? [],
    unread,
    missingImages,
  };
}

/** Between two crashes a pod may be ready, but a rehearsal mustn't count on it. */
function withCrashLoops(objects: readonly KubeObject[], problems: readonly ProblemView[]): KubeObject[] {
  const loops = problems.filter(({ reason }) => reason === 'CrashLoop');
  const crashing = new Set(loops.flatMap((loop) => podsToBlame(loop).map((pod) => `${loop.namespace}/${pod}`)));
  return objects.map((object) => {
    const { kind, metadata, status } = object as Pod;
    if (kind !== 'Pod' || !crashing.has(`${metadata.namespace}/${metadata.name}`)) return object;
    const conditions = status?.conditions?.map((each) => (each.type === 'Ready' ? { ...each, status: 'False' } : each));
    return { ...object, status: { ...status, conditions } };
  });
}

function nullIfDenied(error: unknown): null {
  if (error instanceof ApiError && (error.code === 403 || error.code === 404 || error.reason === 'NoKindMatch'))
    return null;
  throw error;
}

export const ofKind = <T extends KubeObject>({ objects }: Inventory, kind: string): T[] =>
  objects.filter((object) => object.kind === kind) as T[];
