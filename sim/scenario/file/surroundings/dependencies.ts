// Finds the Services that an application depends on: those that it declares, or else those that its pods name.

import { matchesLabels } from '../../../../cluster/objects/selector.ts';
import type { PodTemplateSpec, Service } from '../../../../cluster/objects/types.ts';
import type { Dependency } from '../../../../sdk/rehearsal.ts';
import { addressesIn } from './addresses.ts';
import { ofKind, pathOf } from './objects.ts';
import { dataFinder } from './settings.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';

export const dependsOnAnnotation = 'shoal.dev/depends-on';

export { needsAnnotation } from '../../../../cluster/objects/kinds/needs.ts';

const clusterDns = 'kube-system/kube-dns';

export interface DependencyFinder {
  /** `declared` is the annotation's value. `missing` lists what it names in vain. */
  (
    namespace: string,
    template: PodTemplateSpec,
    declared: string | undefined,
  ): { found: Dependency[]; missing: string[] };
}

export function dependencyFinder(objects: readonly ObjectInput[]): DependencyFinder {
  const services = new Map(ofKind<Service>(objects, 'Service').map((service) => [pathOf(service), service]));
  const dataIn = dataFinder(objects);

  const serviceAt = serviceResolver(objects);
  const behindAlias = (service: Service): Service =>
    (service.spec.type === 'ExternalName' ? serviceAt('', service.spec.externalName ?? '') : undefined) ?? service;

  return (namespace, template, declared) => {
    const dependencies = (found: readonly Service[], source: Dependency['source']): Dependency[] =>
      [...new Set(found.map(behindAlias).map(pathOf))].sort().map((service) => ({ service, source }));
    if (declared !== undefined) {
      const names = declared.split(/[\s,]+/).filter((name) => name !== '' && name !== 'none');
      const named = (name: string): Service | undefined => services.get(name) ?? serviceAt(namespace, name);
      return {
        found: dependencies(
          names.flatMap((name) => named(name) ?? []),
          'declared',
        ),
        missing: names.filter((name) => named(name) === undefined),
      };
    }
    const isOwn = ({ metadata, spec }: Service): boolean =>
      metadata.namespace === namespace &&
      spec.selector !== undefined &&
      matchesLabels(spec.selector, template.metadata?.labels);
    const mentioned = addressesIn(template, dataIn(namespace))
      .flatMap(({ host }) => serviceAt(namespace, host) ?? [])
      .filter((service) => !isOwn(service) && behindAlias(service).spec.selector !== undefined);
    const dns = mentioned.length > 0 ? services.get(clusterDns) : undefined;
    return {
      found: dependencies([...mentioned, ...(dns?.spec.selector === undefined || isOwn(dns) ? [] : [dns])], 'inferred'),
      missing: [],
    };
  };
}

/** Takes `db`, `db.shop`, `db.shop.svc.cluster.local`, or one of these after a pod's name. */
export function serviceResolver(
  objects: readonly ObjectInput[],
): (namespace: string, host: string) => Service | undefined {
  const services = new Map(ofKind<Service>(objects, 'Service').map((service) => [pathOf(service), service]));
  return (namespace, host) => {
    const labels = host
        .toLowerCase()
        .replace(/\.svc(\..*)?$|\.$/, '')
        .split('.'),
      [first, second, third] = labels;
    const headless = (path: string): Service | undefined =>
      services.get(path)?.spec?.clusterIP === 'None' ? services.get(path) : undefined;
    if (labels.length === 1) return services.get(`${namespace}/${first}`);
    if (labels.length === 2) return services.get(`${second}/${first}`) ?? headless(`${namespace}/${second}`);
    return labels.length === 3 ? headless(`${third}/${second}`) : undefined;
  };
}
