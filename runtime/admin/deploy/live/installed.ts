// What a project has in the cluster, and the writes that change it. Objects that others made are never touched.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, textAt, withAt, withoutAt } from '../../../../cluster/objects/fields.ts';
import { localProvisioner, selectedNodeAnnotation } from '../../../../cluster/objects/kinds/storage.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client, Kind } from '../../../../sdk/client.ts';
import { computer } from '../../../client/computer.ts';
import { managedByLabel, manager, serviceLabel } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { notesAnnotation } from '../translate/deployed.ts';
import { loneAnnotation } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import { withNotedLimits } from '../translate/process-limits.ts';
import { isDaemonSet, isServer } from '../../../../cluster/objects/records/projects/servers.ts';

export const kinds = {
  deployment: { apiVersion: 'apps/v1', kind: 'Deployment' },
  daemonSet: { apiVersion: 'apps/v1', kind: 'DaemonSet' },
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
  return (await Promise.all(Object.values(kinds).map((kind) => listKind(client, kind, namespace)))).flat();
}

/** A role that suffices for a project without global services may not cover DaemonSets. */
export async function listKind(client: Client, kind: Kind, namespace: string): Promise<readonly KubeObject[]> {
  try {
    return (await client.list(kind, { namespace })).items;
  } catch (error) {
    if (isDaemonSet(kind) && error instanceof ApiError && error.code === 403) return [];
    throw error;
  }
}

export const isOurs = ({ metadata }: KubeObject): boolean => metadata.labels?.[managedByLabel] === manager;
export const serviceOf = ({ metadata }: KubeObject): string | undefined => metadata.labels?.[serviceLabel];

/** The Deployments, DaemonSets and Jobs of services, without the Jobs that fill new volumes. */
export const workloadsIn = (installed: readonly KubeObject[]): KubeObject[] =>
  installed.filter(
    (object) =>
      isOurs(object) &&
      (isServer(object) ||
        (object.kind === 'Job' && serviceLabel in fieldsOf(at(object, 'spec.template.metadata.labels')))),
  );

export const findIn = <T extends Manifest | KubeObject>(
  objects: readonly T[],
  { kind, metadata }: Manifest | KubeObject,
): T | undefined => objects.find((each) => each.kind === kind && each.metadata.name === metadata.name);

/** Creates or updates an object. A Job can't be updated, so it is replaced, and runs again. */
export async function write(client: Client, object: Manifest): Promise<KubeObject> {
  const existing = isServer(object) ? await client.get(object) : null;
  if (existing !== null) return replaceSpec(client, object, existing, '');
  if (object.kind === 'Job') await client.delete(object);
  return client.apply(object);
}

/**
 * Does a server-side dry run of the write, and returns whether it would change `existing`. `namespace` substitutes for
 * the object's namespace if that doesn't exist yet.
 */
export async function tryWrite(
  client: Client,
  object: Manifest,
  existing: KubeObject | undefined,
  namespace: string,
): Promise<boolean> {
  const collection = await client.pathOf(object, namespace),
    query = `fieldManager=${manager}&fieldValidation=Strict&dryRun=All`;
  if (existing === undefined || object.kind === 'Job') {
    await client
      .request('POST', `${collection}?${query}`, withAt(object, 'metadata.namespace', namespace))
      .catch((error: unknown) => {
        if (!(error instanceof ApiError && error.reason === 'AlreadyExists')) throw error;
      });
    return true;
  }
  const url = `${collection}/${object.metadata.name}?${query}&force=true`;
  const written = isServer(object)
    ? await replaceSpec(client, object, existing, '&dryRun=All')
    : await client.request<KubeObject>('PATCH', url, object, 'application/apply-patch+yaml');
  // Compare the status and resourceVersion too, so that an object that has changed since it was read is written again.
  return !sameContent(withoutAt(written, 'metadata.managedFields'), withoutAt(existing, 'metadata.managedFields'));
}

/** Whether writing this Deployment would replace its pods. The cluster fills in the defaults. */
export async function wouldRestart(client: Client, object: Manifest, existing: KubeObject): Promise<boolean> {
  const written = await replaceSpec(client, object, existing, '&dryRun=All');
  return !sameContent(at(written, 'spec.template'), at(existing, 'spec.template'));
}

const restartedAt = 'kubectl.kubernetes.io/restartedAt';
const podAnnotationsPath = 'spec.template.metadata.annotations';

/**
 * Adds the annotation with which `kubectl rollout restart` restarts a Deployment. Also applies process limits that were
 * deferred until a restart.
 */
export const withRestart = (object: Manifest): Manifest =>
  withAt(object, podAnnotationsPath, {
    ...fieldsOf(at(withNotedLimits(object), podAnnotationsPath)),
    [restartedAt]: new Date(computer().wallMs()).toISOString(),
  });

/**
 * Server-side apply would keep the fields that `kubectl rollout undo` has brought back, since kubectl then owns them.
 * Two things stay: the replicas if the file sets none, and the mark of `kubectl rollout restart`, whose loss would
 * restart the pods again.
 */
async function replaceSpec(client: Client, object: Manifest, existing: KubeObject, query: string): Promise<KubeObject> {
  const mark = fieldsOf(at(existing, podAnnotationsPath))[restartedAt];
  const marked =
    mark === undefined
      ? object
      : withAt(object, podAnnotationsPath, { [restartedAt]: mark, ...fieldsOf(at(object, podAnnotationsPath)) });
  const annotations = {
    ...existing.metadata.annotations,
    [notesAnnotation]: object.metadata.annotations?.[notesAnnotation],
    [loneAnnotation]: object.metadata.annotations?.[loneAnnotation],
  };
  const value = { replicas: at(existing, 'spec.replicas'), ...(marked['spec'] as object) };
  const url = `${await client.pathOf(object, textAt(object, 'metadata.namespace'))}/${object.metadata.name}`;
  const patch = [
    { op: 'replace', path: '/spec', value },
    { op: 'add', path: '/metadata/annotations', value: annotations },
  ];
  return client.request(
    'PATCH',
    `${url}?fieldManager=${manager}&fieldValidation=Strict${query}`,
    patch,
    'application/json-patch+json',
  );
}

/** The node of a local claim, which can't follow its pod. */
export function homeOf({ metadata: { annotations = {} } }: KubeObject): string[] {
  const node = annotations[selectedNodeAnnotation];
  const isLocal = annotations['volume.kubernetes.io/storage-provisioner'] === localProvisioner;
  return isLocal && node !== undefined ? [node] : [];
}
