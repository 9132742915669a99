// Applies manifests to a cluster through its API, as `kubectl apply --server-side` would.

import { registryOf } from '../../../../cluster/api/routing/registry.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { YamlPath } from '../../../../cluster/objects/values/yaml.ts';
import { get } from '../../../../cluster/state/query.ts';
import { ApiError, nullIfMissing } from '../../../../sdk/client.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Manifest } from '../../file/manifests.ts';
import { checkSize } from '../../file/size.ts';
import { isWorkload } from '../applications.ts';
import { causeAt } from '../cause.ts';
import type { Cause, CauseKind } from '../cause.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { blamesDuplicateKey, webhookCause } from './obstacles.ts';
import { selectObjects } from '../select.ts';
import { isOrdered, startInOrder } from './start-order.ts';
import { namespaceOf } from '../../file/surroundings/objects.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { fieldAtFault } from '../../file/surroundings/validate.ts';

/** These would make the API call programs that don't really run. */
const callsOut = new Set(['MutatingWebhookConfiguration', 'ValidatingWebhookConfiguration', 'APIService']);
/** Time for the controllers to give new namespaces their service accounts and to establish new CRDs. */
const establishMs = 500;
const retryMs = 500;
/** Concurrent writes share their rounds of replication, which saves most of the events of a restore. */
const createdAtOnceMax = 50;

export const isSkipped = ({ object, isAdapted }: Manifest): boolean => !isAdapted && callsOut.has(object.kind);

/** Definitions go first and workloads last. Missing namespaces are created. Only `apply` keeps the order. */
export async function applyManifests(
  cluster: AnyCluster,
  manifests: readonly Manifest[],
  verb: 'apply' | 'create' = 'apply',
): Promise<void> {
  const stages = Object.groupBy(
    manifests.filter((each) => !isSkipped(each) && !isOrdered(each, cluster.spec)),
    ({ object }) => {
      if (object.kind === 'Namespace' || object.kind === 'CustomResourceDefinition') return 'definitions';
      return isWorkload(object) ? 'workloads' : 'others';
    },
  );
  const definitions = [...missingNamespaces(cluster, manifests), ...(stages.definitions ?? [])];
  for (const manifest of definitions) await writeManifest(cluster, manifest, 'apply');
  if (definitions.length > 0) await cluster.sleep(establishMs);
  for (const manifest of stages.others ?? []) await writeManifest(cluster, manifest, 'apply');
  const { workloads = [] } = stages;
  const batchSize = verb === 'create' ? createdAtOnceMax : 1;
  for (let first = 0; first < workloads.length; first += batchSize) {
    await Promise.all(workloads.slice(first, first + batchSize).map((each) => writeManifest(cluster, each, verb)));
  }
  await startInOrder(cluster, manifests, (manifest, how) => writeManifest(cluster, manifest, how));
}

function missingNamespaces(cluster: AnyCluster, manifests: readonly Manifest[]): Manifest[] {
  const users = new Map(manifests.map((each) => [each.object.metadata.namespace || 'default', each]));
  return [...users]
    .filter(([name]) => get(cluster.state(), keyOf(resources.namespaces, { metadata: { name } })) === null)
    .map(([name, { locate }]) => ({
      object: { apiVersion: 'v1', kind: 'Namespace', metadata: { name } },
      locate: () => locate(['metadata', 'namespace']),
    }));
}

/** Rejects with `BadInput`, which names the field's line, if the API refuses the write. On Kubernetes, that is a symptom. */
export async function writeManifest(
  cluster: AnyCluster,
  { object, locate }: Manifest,
  verb: 'apply' | 'create' | 'patch' | 'delete',
): Promise<void> {
  if (verb !== 'delete') checkSize(cluster.spec.nodes, { object, locate });
  cluster.events.emit('write', { object, locate }, verb);
  const method = object.metadata.name === undefined ? 'create' : verb;
  try {
    await retrying<unknown>(cluster, () =>
      method === 'patch'
        ? mergeInto(cluster, scoped(cluster, object))
        : cluster.client[method](scoped(cluster, object)),
    );
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const field = fieldAtFault(error, object);
    if (cluster.spec.platform !== 'kubernetes' && !(cluster.isSetUp && cluster.spec.standIns))
      throw new BadInput(`${locate(field)}: ${error.message}`);
    if (cluster.spec.platform === 'kubernetes' && error.details?.causes?.[0]?.limitation === 'unsupported') {
      const rest = withoutField(object, field) as ObjectInput;
      if (sameContent(rest, object)) return cluster.caveats.skip(object, error.message);
      cluster.caveats.assume('These fields are not simulated, and are assumed to do no harm', String(field.at(-1)));
      return writeManifest(cluster, { object: rest, locate }, verb);
    }
    if (!cluster.isSetUp) cluster.caveats.skip(object, 'it could not be installed');
    const why = error.message
      .replace(/^\S+ "[^"]*" is invalid: |^failed to create typed patch object \(.*?\): (errors:\s+)?/, '')
      .replace(/\n\s*/g, '; ');
    cluster.events.emit('setback', {
      kind: 'refused',
      object,
      field,
      cause: refusalCause(cluster, object, error, field),
      text: `is refused: ${why.replace(/\{.{120,}\}/, '{…}')}`,
    });
  }
}

function refusalCause(cluster: AnyCluster, object: ObjectInput, error: ApiError, field: YamlPath): Cause {
  const webhook = webhookCause(cluster, error.message);
  if (webhook !== undefined) return webhook;
  const cause = (kind: CauseKind): Cause => ({ ...causeAt(kind, object, field), detail: field.join('.') });
  if (error.reason === 'NoKindMatch')
    return cause(/v\d+(alpha|beta)\d*$/.test(object.apiVersion) ? 'unstable-api' : 'invalid');
  if (blamesDuplicateKey(error.message)) return cause('duplicate-key');
  const query = { ...object, namespace: namespaceOf(object), name: object.metadata.name ?? '' };
  return cause(selectObjects(cluster.state(), query)?.length === 1 ? 'change-refused' : 'invalid');
}

function withoutField(value: unknown, [step, ...rest]: YamlPath): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).flatMap(([key, inner]): [string, unknown][] =>
    key !== String(step) ? [[key, inner]] : rest.length === 0 ? [] : [[key, withoutField(inner, rest)]],
  );
  return Array.isArray(value) ? entries.map(([, inner]) => inner) : Object.fromEntries(entries);
}

/** A strategic merge patch, as kubectl's default, or a JSON merge patch for custom resources, which have no other. */
async function mergeInto({ client }: AnyCluster, object: ObjectInput): Promise<void> {
  const { namespace, name = '' } = object.metadata;
  const url = `${await client.pathOf(object, namespace || 'default')}/${encodeURIComponent(name)}`;
  const send = (path: string, type: string): Promise<unknown> =>
    client.request(
      'PATCH',
      `${path}?fieldManager=shoal-sim&fieldValidation=Strict`,
      object,
      `application/${type}+json`,
    );
  const merge = (path: string): Promise<unknown> =>
    send(path, 'strategic-merge-patch').catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 415) return send(path, 'merge-patch');
      throw error;
    });
  await merge(url);
  // A kind without this subresource has taken its status already.
  if ('status' in object) await merge(`${url}/status`).catch(nullIfMissing);
}

/** Charts often put a namespace on cluster-scoped objects. kubectl drops it. */
function scoped(cluster: AnyCluster, object: ObjectInput): ObjectInput {
  const resource = registryOf(cluster.state()).byKind(object.apiVersion, object.kind);
  return resource?.namespaced === false
    ? { ...object, metadata: { ...object.metadata, namespace: undefined } }
    : object;
}

/** Repeats a call while the cluster is unavailable. */
export async function retrying<T>(cluster: AnyCluster, call: () => Promise<T>): Promise<T> {
  const deadlineMs = cluster.nowMs() + cluster.patience.apiMs;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      const refused = error instanceof ApiError && error.code !== 503 && error.code !== 504;
      if (refused || cluster.nowMs() > deadlineMs) throw error;
      await cluster.sleep(retryMs);
    }
  }
}
