// Finds the Services that an application depends on: those that it declares, or else those that its pods name.

import { at, fieldsOf, listAt, textAt, textsAt } from '../../../cluster/objects/fields.ts';
import { matchesLabels } from '../../../cluster/objects/selector.ts';
import type { ConfigMap, PodTemplateSpec, Service } from '../../../cluster/objects/types.ts';
import type { Dependency } from '../../../sdk/rehearsal.ts';
import { ofKind, pathOf } from './objects.ts';
import type { ObjectInput } from '../../../sdk/client.ts';

export const dependsOnAnnotation = 'shoal.dev/depends-on';

export { needsAnnotation } from '../../../cluster/objects/kinds/needs.ts';

const clusterDns = 'kube-system/kube-dns';
/** Variables whose value is often a Service's name without being an address: `POSTGRES_USER=postgres`. */
const notAnAddress =
  /(USER|USERNAME|PASS|PASSWORD|NAME|NAMESPACE|DATABASE|_DB|SCHEMA|ROLE|MODE|TYPE|KIND|DRIVER|ADAPTER|ENGINE|DIALECT|VENDOR|ENV|LABEL|PREFIX|ID)$/i;
const hostName = String.raw`([a-z0-9][a-z0-9.-]{0,252})`;
/** Where a word in any text is a host. */
const hostPatterns = [
  String.raw`(?::\/\/|@)${hostName}`,
  String.raw`(?<![\w./-])${hostName}:\d{2,5}\b`,
  String.raw`(?<![\w./-])([a-z0-9][a-z0-9.-]{0,252}\.svc)\b`,
  String.raw`(?:host|hostname|server|addr|address|endpoint)s?["']?(?:\s{0,3}[=:]\s{0,3}|\s)["']?${hostName}`,
  String.raw`(?:\s-h|\b(?:nslookup|dig|getent hosts|ping|nc|curl|wget)(?: -{1,2}[\w-]{1,20}(?: \d+| -)?){0,6}) ${hostName}`,
  String.raw`\/dev\/tcp\/${hostName}`,
].map((source) => new RegExp(source, 'gi'));
const serviceVariable = /\b([A-Z][A-Z0-9_]{0,62})_SERVICE_HOST\b/g;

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
  const configMaps = new Map(ofKind<ConfigMap>(objects, 'ConfigMap').map((map) => [pathOf(map), map.data ?? {}]));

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
    const mentioned = hostsIn(template, (name) => configMaps.get(`${namespace}/${name}`) ?? {})
      .flatMap((host) => serviceAt(namespace, host) ?? [])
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

function hostsIn({ spec }: PodTemplateSpec, dataOf: (configMap: string) => Readonly<Record<string, string>>): string[] {
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  const variables = containers.flatMap(({ env = [], envFrom = [] }) => [
    ...envFrom.flatMap(({ configMapRef }) => Object.entries(dataOf(configMapRef?.name ?? ''))),
    ...env.map((variable) => {
      const reference = at(variable, 'valueFrom.configMapKeyRef');
      return [
        variable.name,
        variable.value ?? dataOf(textAt(reference, 'name'))[textAt(reference, 'key')] ?? '',
      ] as const;
    }),
  ]);
  const handlers = containers.flatMap((container) =>
    ['startupProbe', 'readinessProbe', 'livenessProbe', 'lifecycle.postStart'].map((path) => at(container, path)),
  );
  const mounted = (spec.volumes ?? [])
    .flatMap((volume) => [volume, ...listAt(volume, 'projected.sources')])
    .flatMap((source) => {
      const keys = listAt(source, 'configMap.items').map((item) => textAt(item, 'key'));
      return Object.entries(fieldsOf(dataOf(textAt(source, 'configMap.name'))))
        .filter(([key]) => keys.length === 0 || keys.includes(key))
        .map(([, value]) => String(value));
    });
  const texts = [
    ...variables.map(([, value]) => value),
    ...containers.map(({ command = [], args = [] }) => [...command, ...args].join(' ')),
    ...handlers.map((handler) => textsAt(handler, 'exec.command').join(' ')),
    ...mounted,
  ];
  return [
    ...variables
      .filter(([name]) => /HOST|SERVER/i.test(name) || !notAnAddress.test(name))
      .flatMap(([, value]) => value.split(',')),
    ...handlers.flatMap((handler) => [textAt(handler, 'httpGet.host'), textAt(handler, 'tcpSocket.host')]),
    ...texts.flatMap(hostsInText),
  ];
}

export const hostsInText = (text: string): string[] => [
  ...hostPatterns.flatMap((pattern) => [...text.matchAll(pattern)].map(([, host = '']) => host)),
  ...[...text.matchAll(serviceVariable)].map(([, name = '']) => name.replaceAll('_', '-')),
];
