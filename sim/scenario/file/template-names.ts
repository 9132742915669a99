// The names by which a test template's containers reach each other, as under Docker: those of their services, their
// aliases, which several may share, and their own, such as `shop-db-2`.

import { at, fieldsOf, textAt, withAt } from '../../../cluster/objects/fields.ts';
import { dnsAliasAnnotation, serviceNameFor } from '../../../cluster/objects/network/service-annotations.ts';
import {
  containerStemAnnotation,
  sharedAliasesAnnotation,
} from '../../../cluster/objects/records/projects/test-template.ts';
import { nameError } from '../../../cluster/objects/values/names.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import type { Manifest } from './manifests.ts';
import { annotationOf, templateOf } from './surroundings/objects.ts';
import { replicaOf, serviceLabel, serviceOf, withLabels } from './template-replicas.ts';

const labelsPath = 'spec.template.metadata.labels';

/** Has cluster DNS answer a shared alias with all of its containers, and the names that a hosts file can't have. */
export function withDockerNames(manifests: readonly Manifest[]): Manifest[] {
  const services = manifests.map(({ object }) => object).filter(({ kind }) => kind === 'Service');
  const workloads = manifests.map(({ object }) => object).filter((object) => templateOf(object) !== undefined);
  const joins = (workload: ObjectInput, service: ObjectInput): boolean =>
    podAnnotationOf(workload, sharedAliasesAnnotation)
      .split(',')
      .some((alias) => serviceNameFor(alias) === service.metadata.name);
  const shared = services.filter((service) => workloads.some((workload) => joins(workload, service)));
  const selectorOf = (service: ObjectInput): Record<string, string> => ({
    [`shared-alias-${shared.indexOf(service)}`]: 'true',
  });

  return manifests.flatMap((manifest) => {
    const { object } = manifest;
    if (shared.includes(object)) return { ...manifest, object: withAt(object, 'spec.selector', selectorOf(object)) };
    if (!workloads.includes(object)) return manifest;
    const own = shared.filter((service) => selects(service, object) || joins(object, service));
    const labelled = own.reduce((all, service) => withLabels(all, labelsPath, selectorOf(service)), object);
    return [labelled, ...serviceForOwnName(object, services)].map((each) => ({ ...manifest, object: each }));
  });
}

/**
 * The names that a hosts file may have for it, so that they work from the first moment. Most resolvers take only one
 * address from that file, so a name of several containers is left to cluster DNS.
 */
export function hostNamesOf(workload: ObjectInput, objects: readonly ObjectInput[]): string[] {
  const isOnlyFor = (service: ObjectInput): boolean =>
    selects(service, workload) && objects.every((other) => other === workload || !selects(service, other));
  const names = objects
    .filter((object) => object.kind === 'Service' && isOnlyFor(object))
    .flatMap((service) => [
      service.metadata.name ?? '',
      ...(annotationOf(service, dnsAliasAnnotation) ?? '').split(','),
    ]);
  return [...new Set([...names, containerNameOf(workload)])].filter(suitsHostsFile);
}

/** The name that Compose would give a replica's container. Empty if the compose file names the container itself. */
export function containerNameOf(workload: ObjectInput): string {
  const stem = podAnnotationOf(workload, containerStemAnnotation);
  return stem === '' ? '' : `${stem}-${replicaOf(workload)}`;
}

const suitsHostsFile = (name: string): boolean => nameError(name, 'subdomain') === null;

const podAnnotationOf = (workload: ObjectInput, key: string): string =>
  templateOf(workload)?.metadata?.annotations?.[key] ?? '';

function selects(service: ObjectInput, workload: ObjectInput): boolean {
  const labels = fieldsOf(at(workload, labelsPath));
  const wanted = Object.entries(fieldsOf(at(service, 'spec.selector')));
  return wanted.length > 0 && wanted.every(([key, value]) => labels[key] === value);
}

/** For a container's name with an underscore. */
function serviceForOwnName(workload: ObjectInput, services: readonly ObjectInput[]): ObjectInput[] {
  const alias = containerNameOf(workload);
  const name = serviceNameFor(alias);
  if (suitsHostsFile(alias) || nameError(name, 'label') !== null) return [];
  if (services.some(({ metadata }) => metadata.name === name)) return [];
  const metadata = {
    name,
    namespace: textAt(workload, 'metadata.namespace'),
    labels: { [serviceLabel]: serviceOf(workload) },
    annotations: { [dnsAliasAnnotation]: alias },
  };
  const spec = { clusterIP: 'None', selector: at(workload, labelsPath) };
  return [withAt({ apiVersion: 'v1', kind: 'Service', metadata }, 'spec', spec)];
}
