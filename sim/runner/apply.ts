// Applies manifests to a simulated cluster through its API, as `kubectl apply --server-side` would.

import { registryOf } from '../../cluster/api/routing/registry.ts';
import { at } from '../../cluster/objects/fields.ts';
import { keyOf, resources } from '../../cluster/objects/objects.ts';
import type { YamlPath } from '../../cluster/objects/yaml.ts';
import { get } from '../../cluster/state/query.ts';
import { ApiError } from '../../sdk/client.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import { BadInput } from '../artefact.ts';
import { scenarioLimits } from '../scenario/limits.ts';
import type { Manifest } from '../scenario/manifests.ts';
import { isWorkload } from './applications.ts';
import type { Cluster } from './cluster.ts';

/** These would make the API call programs that don't really run. */
const callsOut = new Set(['MutatingWebhookConfiguration', 'ValidatingWebhookConfiguration', 'APIService']);
/** Time for the controllers to give new namespaces their service accounts and to establish new CRDs. */
const establishMs = 500;
const retryMs = 500;
/** Concurrent writes share their rounds of replication, which saves most of the events of a restore. */
const createdAtOnceMax = 50;

export const isSkipped = ({ object }: Manifest): boolean => callsOut.has(object.kind);

/** Definitions go first and workloads last. Missing namespaces are created. Only `apply` keeps the order. */
export async function applyManifests(
  cluster: Cluster, manifests: readonly Manifest[], verb: 'apply' | 'create' = 'apply',
): Promise<void> {
  const stages = Object.groupBy(manifests.filter((each) => !isSkipped(each)), ({ object }) => {
    if (object.kind === 'Namespace' || object.kind === 'CustomResourceDefinition') return 'definitions';
    return isWorkload(object) ? 'workloads' : 'others';
  });
  const definitions = [...missingNamespaces(cluster, manifests), ...stages.definitions ?? []];
  for (const manifest of definitions) await send(cluster, manifest, 'apply');
  if (definitions.length > 0) await cluster.sleep(establishMs);
  for (const manifest of stages.others ?? []) await send(cluster, manifest, 'apply');
  const { workloads = [] } = stages;
  const batchSize = verb === 'create' ? createdAtOnceMax : 1;
  for (let first = 0; first < workloads.length; first += batchSize) {
    await Promise.all(workloads.slice(first, first + batchSize).map((manifest) => send(cluster, manifest, verb)));
  }
}

function missingNamespaces(cluster: Cluster, manifests: readonly Manifest[]): Manifest[] {
  const users = new Map(manifests.map((each) => [each.object.metadata.namespace || 'default', each]));
  return [...users]
    .filter(([name]) => get(cluster.state(), keyOf(resources.namespaces, { metadata: { name } })) === null)
    .map(([name, { locate }]) => ({
      object: { apiVersion: 'v1', kind: 'Namespace', metadata: { name } },
      locate: () => locate(['metadata', 'namespace']),
    }));
}

async function send(cluster: Cluster, { object, locate }: Manifest, verb: 'apply' | 'create'): Promise<void> {
  const method = object.metadata.name === undefined ? 'create' : verb;
  try {
    await retrying(cluster, () => cluster.client[method](scoped(cluster, object)));
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    throw new BadInput(`${locate(fieldAtFault(error, object))}: ${error.message}`);
  }
}

/** Charts often put a namespace on cluster-scoped objects. kubectl drops it. */
function scoped(cluster: Cluster, object: ObjectInput): ObjectInput {
  const resource = registryOf(cluster.state()).byKind(object.apiVersion, object.kind);
  return resource?.namespaced === false ? { ...object, metadata: { ...object.metadata, namespace: undefined } } : object;
}

function fieldAtFault({ reason, details, message }: ApiError, object: unknown): YamlPath {
  if (reason === 'NoKindMatch') return ['kind'];
  const named = /unknown field "([^"]+)"|struct field \w*\.(\S+)| \.(\S+): /.exec(message)?.slice(1).find(Boolean);
  const steps = (details?.causes?.[0]?.field ?? named ?? '').match(/(?<=\[)[^\]]+|[^.[\]]+/g) ?? [];
  let value = object;
  return steps.map((step) => {
    const key = Array.isArray(value) ? indexIn(value, step) : step;
    value = (value as Record<string, unknown> | null)?.[key];
    return key;
  });
}

/** The API names an item of a list by its position, or by its key: `name="web"`. */
function indexIn(items: readonly unknown[], step: string): string | number {
  const [, key, wanted] = /^(\w+)="?([^",]*)/.exec(step) ?? [];
  const index = key === undefined ? Number(step) : items.findIndex((item) => String(at(item, key)) === wanted);
  return index >= 0 ? index : step;
}

/** Repeats a call while the cluster is unavailable. */
export async function retrying<T>(cluster: Cluster, call: () => Promise<T>): Promise<T> {
  const deadlineMs = cluster.nowMs() + scenarioLimits.durationMsMax;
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
