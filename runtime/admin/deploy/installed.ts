// What a project has in the cluster, and the writes that change it. Objects that others made are never touched.

import { at, textAt, withAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client, Kind } from '../../../sdk/client.ts';
import { managedByLabel, manager, serviceLabel } from './translate/context.ts';
import type { Manifest } from './translate/context.ts';

export const kinds = {
  deployment: { apiVersion: 'apps/v1', kind: 'Deployment' },
  job: { apiVersion: 'batch/v1', kind: 'Job' },
  service: { apiVersion: 'v1', kind: 'Service' },
  ingress: { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' },
  policy: { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy' },
  secret: { apiVersion: 'v1', kind: 'Secret' },
  claim: { apiVersion: 'v1', kind: 'PersistentVolumeClaim' },
} as const satisfies Record<string, Kind>;
export const replicaSetKind = { apiVersion: 'apps/v1', kind: 'ReplicaSet' };
export const podKind = { apiVersion: 'v1', kind: 'Pod' };

/** Every object of the kinds above in the project's namespace, whoever made it. */
export async function listInstalled(client: Client, namespace: string): Promise<KubeObject[]> {
  return (await Promise.all(Object.values(kinds).map((kind) => client.list(kind, { namespace })))).flatMap(
    ({ items }) => items,
  );
}

export const isOurs = ({ metadata }: KubeObject): boolean => metadata.labels?.[managedByLabel] === manager;
export const serviceOf = ({ metadata }: KubeObject): string | undefined => metadata.labels?.[serviceLabel];

export const findIn = <T extends Manifest | KubeObject>(
  objects: readonly T[],
  { kind, metadata }: Manifest | KubeObject,
): T | undefined => objects.find((each) => each.kind === kind && each.metadata.name === metadata.name);

/** Creates or updates an object. A Job can't be updated, so it is replaced, and runs again. */
export async function write(client: Client, object: Manifest): Promise<KubeObject> {
  const existing = object.kind === 'Deployment' ? await client.get(object) : null;
  if (existing !== null) return replaceSpec(client, object, existing, '');
  if (object.kind === 'Job') await client.delete(object);
  return client.apply(object);
}

/** Has the cluster check a write without doing it. `namespace` stands in for one that doesn't exist yet. */
export async function tryWrite(
  client: Client,
  object: Manifest,
  existing: KubeObject | undefined,
  namespace: string,
): Promise<void> {
  const collection = await client.pathOf(object, namespace),
    query = `fieldManager=${manager}&fieldValidation=Strict&dryRun=All`;
  if (existing === undefined || object.kind === 'Job') {
    await client
      .request('POST', `${collection}?${query}`, withAt(object, 'metadata.namespace', namespace))
      .catch((error: unknown) => {
        if (!(error instanceof ApiError && error.reason === 'AlreadyExists')) throw error;
      });
  } else if (object.kind === 'Deployment') await replaceSpec(client, object, existing, '&dryRun=All');
  else
    await client.request(
      'PATCH',
      `${collection}/${object.metadata.name}?${query}&force=true`,
      object,
      'application/apply-patch+yaml',
    );
}

const restartedAt = 'kubectl.kubernetes.io/restartedAt';

/**
 * Server-side apply would keep the fields that `kubectl rollout undo` has brought back, since kubectl then owns them.
 * Two things stay: the replicas if the file sets none, and the mark of `kubectl rollout restart`, whose loss would
 * restart the pods again.
 */
async function replaceSpec(client: Client, object: Manifest, existing: KubeObject, query: string): Promise<KubeObject> {
  const path = 'spec.template.metadata.annotations';
  const mark = (at(existing, path) as Record<string, string> | undefined)?.[restartedAt];
  const marked =
    mark === undefined ? object : withAt(object, path, { ...(at(object, path) as object), [restartedAt]: mark });
  const value = { replicas: at(existing, 'spec.replicas'), ...(marked['spec'] as object) };
  const url = `${await client.pathOf(object, textAt(object, 'metadata.namespace'))}/${object.metadata.name}`;
  const patch = [{ op: 'replace', path: '/spec', value }];
  return client.request(
    'PATCH',
    `${url}?fieldManager=${manager}&fieldValidation=Strict${query}`,
    patch,
    'application/json-patch+json',
  );
}
