// Lists the paths that requests take: who sends them, and to which port of which Service.

import { at, eachAt, listAt, numberAt, textAt } from '../../../../../cluster/objects/fields.ts';
import { matchesLabels } from '../../../../../cluster/objects/selector.ts';
import type { Pod, PodTemplateSpec, Service } from '../../../../../cluster/objects/types.ts';
import type { YamlPath } from '../../../../../cluster/objects/values/yaml.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { addressesIn } from '../../../file/surroundings/addresses.ts';
import type { Address } from '../../../file/surroundings/addresses.ts';
import { dependsOnAnnotation, serviceResolver } from '../../../file/surroundings/dependencies.ts';
import {
  annotationOf,
  idOf,
  isWebhookConfiguration,
  namespaceOf,
  templateOf,
} from '../../../file/surroundings/objects.ts';
import { backendFieldsOf } from '../../../file/surroundings/routes.ts';
import { dataFinder, settingsOf } from '../../../file/surroundings/settings.ts';
import type { DataOf } from '../../../file/surroundings/settings.ts';
import { stepsOf } from '../../cause.ts';

export interface Path {
  readonly client: Client;
  /**
   * The client's setting or rule that holds the address. It identifies the path even when an upgrade changes the
   * address.
   */
  readonly slot: string;
  readonly namespace: string;
  readonly service: string;
  /** Absent if any port of the Service may be meant. */
  readonly port?: number | string | undefined;
  readonly protocol?: string | undefined;
}

export type Client =
  /** A client assumed for every Service, since programs also know addresses that no manifest shows. */
  | { readonly type: 'unknown' }
  /** A client outside the cluster, which connects through a load balancer or a node port. */
  | { readonly type: 'outside' }
  | GatewayClient
  | WorkloadClient;

/** Whatever serves an Ingress, a route or a webhook configuration. Its namespace and labels are unknown. */
export interface GatewayClient {
  readonly type: 'gateway';
  readonly object: ObjectInput;
  readonly field: YamlPath;
  /** The gateway is known not to run in the Service's namespace. */
  readonly isElsewhere?: boolean;
}

export interface WorkloadClient {
  readonly type: 'workload';
  readonly object: ObjectInput;
  readonly pod: Pod;
  /** The setting that names the Service is certainly an address, and not just a matching word. */
  readonly isAddress: boolean;
  /**
   * The Service selects the client's own pods, so the client may only be advertising the address rather than calling
   * it.
   */
  readonly isOwn: boolean;
  mentions(port: number): boolean;
}

export const serviceKeyOf = ({ namespace, service }: Path): string => `${namespace}/${service}`;

export const pathKeyOf = (path: Path): string => `${path.slot} ${serviceKeyOf(path)}:${path.port}/${path.protocol}`;

export const isExposed = ({ spec }: Service): boolean => spec.type === 'LoadBalancer' || spec.type === 'NodePort';

/**
 * The request paths into a Service from clients that aren't in the manifests. With a headless Service, such clients may
 * use any port of its pods.
 */
export function pathsInto(service: Service): Path[] {
  const target = { namespace: namespaceOf(service), service: service.metadata.name };
  const types = isExposed(service) ? (['unknown', 'outside'] as const) : (['unknown'] as const);
  const { clusterIP, ports = [] } = service.spec;
  const entries = clusterIP === 'None' || ports.length === 0 ? [{ port: undefined, protocol: undefined }] : ports;
  return types.flatMap((type) =>
    entries.map(({ port, protocol }) => ({ ...target, client: { type }, slot: type, port, protocol })),
  );
}

/** The request paths that the manifests mention. Addresses are resolved against `services`, which includes deleted ones. */
export function namedPaths(objects: readonly ObjectInput[], services: readonly Service[]): Path[] {
  const serviceAt = serviceResolver(services);
  const dataIn = dataFinder(objects);
  const all = objects.flatMap((object) => {
    const template = templateOf(object);
    return template === undefined
      ? gatewayPaths(object)
      : workloadPaths(object, template, serviceAt, dataIn(namespaceOf(object)));
  });
  return [...new Map(all.map((path) => [pathKeyOf(path), path])).values()];
}

/** Builds a representative pod from the workload's template. It gets a dummy IP, because the policy compiler needs one. */
export function podFrom(workload: ObjectInput, template: PodTemplateSpec): Pod {
  const metadata = {
    namespace: namespaceOf(workload),
    name: workload.metadata.name,
    labels: template.metadata?.labels,
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec: template.spec, status: { podIP: '192.0.2.1' } } as Pod;
}

function gatewayPaths(object: ObjectInput): Path[] {
  const paths: Path[] = [];
  const isApiServer = isWebhookConfiguration(object) || object.kind === 'APIService';
  const parents = listAt(object, 'spec.parentRefs').map((each) => textAt(each, 'namespace') || namespaceOf(object));
  for (const pattern of backendFieldsOf(object)) {
    eachAt(object, pattern, (backend, field) => {
      const target = targetOf(backend, namespaceOf(object));
      if (target === undefined) return;
      const isElsewhere = isApiServer || (parents.length > 0 && !parents.includes(target.namespace));
      const client = { type: 'gateway', object, field: stepsOf(field), isElsewhere } as const;
      const port = target.port ?? (isApiServer ? 443 : undefined);
      paths.push({ ...target, port, client, slot: `${idOf(object)} ${ruleOf(object, client.field)}` });
    });
  }
  return paths;
}

/** Parses a backend's reference to a Service, in any of the forms that the routing kinds use. */
function targetOf(backend: unknown, ownNamespace: string): Pick<Path, 'namespace' | 'service' | 'port'> | undefined {
  const isService = (textAt(backend, 'kind') || 'Service') === 'Service' && textAt(backend, 'group') === '';
  const host = localServiceOf(ownNamespace, textAt(backend, 'host'));
  const service = host?.service ?? textAt(backend, 'name');
  const port = numberAt(backend, 'port.number') ?? at(backend, 'port.name') ?? at(backend, 'port');
  // Skip backends that aren't Services: AWS's `use-annotation` actions, and Traefik's own services, whose names have an
  // @.
  if (!isService || service === '' || service.includes('@') || port === 'use-annotation') return undefined;
  const namespace = host?.namespace ?? (textAt(backend, 'namespace') || ownNamespace);
  return { namespace, service, port: typeof port === 'number' || typeof port === 'string' ? port : undefined };
}

/** Identifies a backend by the hosts and paths that its rules match. Unlike an index, that survives inserting a rule. */
function ruleOf(object: ObjectInput, field: YamlPath): string {
  const conditions: unknown[] = [];
  let value: unknown = object;
  for (const step of field.slice(0, -1)) {
    value = (value as Record<string, unknown> | undefined)?.[step];
    conditions.push(...['host', 'path', 'match', 'matches'].flatMap((key) => at(value, key) ?? []));
  }
  return JSON.stringify(conditions);
}

/** Parses a host name that can only mean a Service (`NAME` or `NAME.NAMESPACE.svc`), whether or not that Service exists. */
function localServiceOf(namespace: string, host: string): Pick<Path, 'namespace' | 'service'> | undefined {
  const match = /^([a-z](?:[a-z0-9-]*[a-z0-9])?)(?:\.([a-z0-9-]+)\.svc(?:\..*)?)?$/.exec(host);
  if (match?.[1] === undefined || host === 'localhost') return undefined;
  return { namespace: match[2] ?? namespace, service: match[1] };
}

function workloadPaths(
  object: ObjectInput,
  template: PodTemplateSpec,
  serviceAt: ReturnType<typeof serviceResolver>,
  dataOf: DataOf,
): Path[] {
  const namespace = namespaceOf(object);
  const pod = podFrom(object, template);
  const mentions = (port: number): boolean =>
    settingsOf(pod.spec, pod.spec.containers, dataOf).some(({ value }) => new RegExp(`\\b${port}\\b`).test(value));

  function pathTo({ slot, host, port, form }: Address): Path[] {
    const service = serviceAt(namespace, host);
    const unknown = form === 'word' ? undefined : localServiceOf(namespace, host);
    const target = service ? { namespace: namespaceOf(service), service: service.metadata.name } : unknown;
    if (target === undefined) return [];
    const isOwn = target.namespace === namespace && matchesLabels(service?.spec?.selector, pod.metadata.labels);
    const client = { type: 'workload', object, pod, isAddress: form === 'address', isOwn, mentions } as const;
    return [{ ...target, client, port, slot: `${idOf(object)} ${slot}` }];
  }

  const inferred = addressesIn(template, dataOf).flatMap(pathTo);
  const hasPort = (path: Path, other: Path): boolean =>
    other.port !== undefined && other.slot === path.slot && serviceKeyOf(other) === serviceKeyOf(path);
  const paths = inferred.filter((path) => path.port !== undefined || !inferred.some((other) => hasPort(path, other)));
  const annotation = annotationOf(object, dependsOnAnnotation);
  if (annotation === undefined) return paths;
  // With a depends-on annotation, keep only the Services that it lists. The paths inferred from settings then only
  // supply those Services' ports.
  const declared = annotation
    .split(/[\s,]+/)
    .flatMap((name) => pathTo({ slot: 'annotation', host: name.split('/').reverse().join('.'), form: 'word' }));
  const keys = declared.map(serviceKeyOf);
  return [...declared, ...paths.filter((path) => keys.includes(serviceKeyOf(path)))];
}
