// Reads what a rehearsal needs to know about a cluster. It sends only GET requests, and never asks for a Secret.

import type { ConfigMap, KubeObject } from '../cluster/objects/types.ts';
import { timingsConfigMap } from '../cluster/state/timings.ts';
import { ApiError } from './client.ts';
import type { Client } from './client.ts';

export interface Member { readonly name: string; readonly voter: boolean; readonly leader: boolean }

export interface Inventory {
  readonly objects: readonly KubeObject[];
  /** Null if the server is not Shoal, or doesn't let this user see them. */
  readonly members: readonly Member[] | null;
  readonly timings: Readonly<Record<string, string>>;
}

const kindsByVersion = {
  'v1': ['Node', 'Namespace', 'PersistentVolume', 'PersistentVolumeClaim', 'LimitRange', 'ResourceQuota', 'Pod'],
  'apps/v1': ['ReplicaSet', 'Deployment', 'StatefulSet', 'DaemonSet'],
  'policy/v1': ['PodDisruptionBudget'],
  'scheduling.k8s.io/v1': ['PriorityClass'],
  'storage.k8s.io/v1': ['StorageClass'],
};

export async function readInventory(client: Client): Promise<Inventory> {
  const lists: KubeObject[][] = [];
  for (const [apiVersion, kinds] of Object.entries(kindsByVersion)) {
    for (const kind of kinds) lists.push((await client.list({ apiVersion, kind })).items);
  }
  const timings = await client.get<ConfigMap>({ apiVersion: 'v1', kind: 'ConfigMap', metadata: timingsConfigMap });
  return { objects: lists.flat(), members: await readMembers(client), timings: timings?.data ?? {} };
}

async function readMembers(client: Client): Promise<Member[] | null> {
  try {
    return (await client.request<{ members: Member[] }>('GET', '/shoal/v1/status')).members;
  } catch (error) {
    if (error instanceof ApiError && (error.code === 403 || error.code === 404)) return null;
    throw error;
  }
}

export const ofKind = <T extends KubeObject>({ objects }: Inventory, kind: string): T[] =>
  objects.filter((object) => object.kind === kind) as T[];
