// Gives each replica of a test template's service a Deployment of its own, so that it can have its own node and address.

import { fieldsOf, at, numberAt, withAt } from '../../../cluster/objects/fields.ts';
import { shoalKey } from '../../../cluster/objects/keys.ts';
import { followsAnnotation, needsAnnotation } from '../../../cluster/objects/records/projects/start-order.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import type { Manifest } from './manifests.ts';
import { annotationOf } from './surroundings/objects.ts';

export const serviceLabel = 'app.kubernetes.io/name';
/** On the pods of a service with several replicas: 1, 2 and so on. */
export const replicaLabel = shoalKey('test-replica');

/** Leaves room for a suffix within the 63 characters of a name. */
const stemCharactersMax = 48;

export const serviceOf = ({ metadata }: ObjectInput): string => metadata.labels?.[serviceLabel] ?? '';

/** A service's only workload counts as its first replica. */
export const replicaOf = (workload: ObjectInput): number =>
  Number(fieldsOf(at(workload, 'spec.template.metadata.labels'))[replicaLabel] ?? 1);

export function splitReplicas(manifests: readonly Manifest[]): Manifest[] {
  const deployments = manifests.map(({ object }) => object).filter(({ kind }) => kind === 'Deployment');
  const taken = new Set(deployments.map(({ metadata }) => metadata.name ?? ''));
  const partsByName = new Map<string, ObjectInput[]>();
  // Replicas with anonymous volumes are separate Deployments already.
  for (const own of Map.groupBy(deployments, serviceOf).values()) {
    if (own.reduce((sum, each) => sum + countOf(each), 0) < 2) continue;
    let replica = 0;
    for (const deployment of own) {
      const name = deployment.metadata.name ?? '';
      const parts = Array.from({ length: countOf(deployment) }, (_, index) => {
        replica += 1;
        return asReplica(deployment, index === 0 ? name : freeName(name, replica, taken), replica);
      });
      partsByName.set(name, parts);
    }
  }
  return manifests.flatMap((manifest) => {
    const { kind, metadata } = manifest.object;
    const parts = kind === 'Deployment' ? partsByName.get(metadata.name ?? '') : undefined;
    return (parts ?? [manifest.object]).map((part) => ({ ...manifest, object: awaitingAll(part, partsByName) }));
  });
}

/** Takes a free name, such as `db-2`. */
export function freeName(stem: string, number: number, taken: Set<string>): string {
  const wanted = `${stem.slice(0, stemCharactersMax)}-${number}`;
  let name = wanted;
  for (let attempt = 1; taken.has(name); attempt += 1) name = `${wanted}-${attempt}`;
  taken.add(name);
  return name;
}

export function withLabels(object: ObjectInput, path: string, labels: Readonly<Record<string, string>>): ObjectInput {
  return withAt(object, path, { ...fieldsOf(at(object, path)), ...labels });
}

const countOf = (deployment: ObjectInput): number => numberAt(deployment, 'spec.replicas') ?? 1;

function asReplica(deployment: ObjectInput, name: string, replica: number): ObjectInput {
  const labels = { [replicaLabel]: String(replica) };
  const single = withAt(withAt(deployment, 'metadata.name', name), 'spec.replicas', 1);
  return withLabels(withLabels(single, 'spec.selector.matchLabels', labels), 'spec.template.metadata.labels', labels);
}

/** What depends on a service waits for all of its replicas. */
function awaitingAll(object: ObjectInput, partsByName: ReadonlyMap<string, readonly ObjectInput[]>): ObjectInput {
  function partsOf(id: string): string[] {
    const [kind, name = ''] = id.split('/');
    const parts = kind === 'Deployment' ? partsByName.get(name) : undefined;
    return parts?.map(({ metadata }) => `Deployment/${metadata.name}`) ?? [id];
  }
  let result = object;
  for (const key of [needsAnnotation, followsAnnotation]) {
    const ids = annotationOf(object, key)?.split(',');
    if (ids !== undefined) result = withLabels(result, 'metadata.annotations', { [key]: ids.flatMap(partsOf).join() });
  }
  return result;
}
