// Finds the backends that `[scheme:]name[:port]` stands for in a proxy path.
// Source: Kubernetes, ResourceLocation of pods, Services and nodes in pkg/registry/core.

import { objectKey } from '../../ids.ts';
import { resources, serviceNameLabel } from '../../objects/objects.ts';
import { isEnded } from '../../objects/kinds/pod-state.ts';
import type { EndpointSlice, Node, Pod, Service } from '../../objects/types.ts';
import type { Address } from '../../protocol/call.ts';
import { badRequest, problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { get, list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';

export interface ProxyTarget {
  readonly secure: boolean;
  readonly name: string;
  /** A number, a name, or empty for the default. */
  readonly port: string;
}

export type Backends = readonly Address[] | Problem;

export function parseProxyTarget(text: string): ProxyTarget | null {
  const parts = text.split(':');
  const [scheme = '', name = '', port = ''] = parts.length === 3 ? parts : ['', ...parts];
  if (parts.length > 3 || name === '' || !['', 'http', 'https'].includes(scheme)) return null;
  return { secure: scheme === 'https', name, port };
}

export function podBackends(pod: Pod, { secure, name, port }: ProxyTarget): Backends {
  // A finished pod still reports its address, which may belong to another namespace's pod by now.
  if (isEnded(pod)) return badRequest(`pod "${name}" has finished and no longer has an address`);
  const { spec, status } = pod;
  const declared = spec.containers.flatMap(({ ports = [] }) => ports);
  const number =
    port === ''
      ? (declared[0]?.containerPort ?? (secure ? 443 : 80))
      : (portNumber(port) ?? declared.find((each) => each.name === port)?.containerPort);
  if (number === undefined) return badRequest(`pod "${name}" has no port ${JSON.stringify(port)}`);
  return [{ host: status?.podIP ?? '', port: number }];
}

export function nodeBackends({ status }: Node, { port }: ProxyTarget): Backends {
  const number = portNumber(port);
  if (number === undefined) return badRequest(`invalid port ${JSON.stringify(port)}`);
  const address = (type: string): string | undefined => status?.addresses?.find((each) => each.type === type)?.address;
  return [{ host: address('InternalIP') ?? address('ExternalIP') ?? '', port: number }];
}

/**
 * The addresses to which a Service's proxy may connect. Only addresses of the namespace's own pods count: anyone who
 * can write an EndpointSlice can name any address.
 */
export function serviceBackends({ metadata, spec }: Service, { name, port }: ProxyTarget, state: State): Backends {
  const namespace = metadata.namespace ?? '',
    number = portNumber(port);
  const offered = spec.ports?.find((each) => each.port === number && each.protocol !== 'UDP');
  if (number !== undefined && offered === undefined) {
    return unavailable(`no service port ${number} found for service "${name}"`);
  }
  const portName = offered === undefined ? port : (offered.name ?? '');
  const backends: Address[] = [];
  for (const slice of list<EndpointSlice>(state, resources.endpointSlices, namespace)) {
    const targetPort = slice.ports?.find((each) => (each.name ?? '') === portName)?.port;
    if (slice.metadata.labels?.[serviceNameLabel] !== name || targetPort === undefined) continue;
    for (const { addresses, conditions, targetRef } of slice.endpoints ?? []) {
      if (conditions?.ready === false || targetRef?.name === undefined || !/^[a-z\d.-]+$/.test(targetRef.name))
        continue;
      const pod = get<Pod>(state, objectKey(resources.pods, namespace, targetRef.name));
      const host = pod === null || isEnded(pod) ? undefined : pod.status?.podIP;
      if (host !== undefined && addresses.includes(host)) backends.push({ host, port: targetPort });
    }
  }
  return backends.length > 0 ? backends : unavailable(`no endpoints available for service "${name}"`);
}

/**
 * Refuses names and all addresses but global unicast ones, so that a forged status can't reach the peer's own host
 * or a cloud's metadata service. Pods of a cluster on loopback (`shoal dev`) do have loopback addresses.
 */
export function isProxyable(host: string, clusterOnLoopback: boolean): boolean {
  const octets = host.split('.'),
    [first = 0, second] = octets.map(Number);
  if (octets.length !== 4 || !octets.every((octet) => /^(0|[1-9]\d*)$/.test(octet) && Number(octet) < 256))
    return false;
  if (first === 127) return clusterOnLoopback;
  const isLinkLocal = first === 169 && second === 254,
    isMulticast = first >= 224 && first < 240;
  return first !== 0 && !isLinkLocal && !isMulticast && host !== '255.255.255.255';
}

const portNumber = (text: string): number | undefined =>
  /^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= 65_535 ? Number(text) : undefined;

/** Without Retry-After, which would make clients repeat the request silently. */
const unavailable = (message: string): Problem => problem(503, 'ServiceUnavailable', message, {});
