// The ports that a service publishes on the nodes, who may connect to each, and what the service sees of its clients.

import { at } from '../../../../cluster/objects/fields.ts';
import {
  isWebPort,
  portListText,
  publicHostAnnotation,
  publicPortsAnnotation,
} from '../../../../cluster/objects/network/public-ports.ts';
import { localFallbackAnnotation } from '../../../../cluster/objects/network/service-annotations.ts';
import type { ServicePort } from '../../../../cluster/objects/types.ts';
import { formatSubnet, isPrivate, privateRanges } from '../../../../cluster/objects/values/ipv4.ts';
import { mayUseShoal, metadataOf, selectorOf } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { isOnLoopback } from './loopback.ts';
import { isGlobal } from './project.ts';
import { portRangesAnnotation } from '../../../../cluster/objects/network/port-ranges.ts';
import { portRangesText } from '../../../../cluster/objects/values/port-ranges.ts';

export interface Published {
  readonly port: number;
  /** Set if it stands for a range. */
  readonly lastPort?: number;
  readonly protocol: string;
  readonly targetPort: number | string;
  readonly isPublic: boolean;
}

export const portName = ({ port, protocol }: Pick<Published, 'port' | 'protocol'>): string =>
  `${protocol.toLowerCase()}-${port}`;

/** A port that the file lists twice is public if either entry says so. */
export function publishedOf(context: ServiceContext, hasDomain: boolean): Published[] {
  checkHostMode(context);
  const found = (context.service.ports ?? []).flatMap(({ target, published, host_ip: ip = '', protocol = 'tcp' }) => {
    const port = Number.parseInt(published ?? '0', 10);
    if (isOnLoopback(ip) || context.service.network_mode === 'none') return [];
    const isPublic = ip === '' ? isWebPort(port) : ['0.0.0.0', '::'].includes(ip);
    const isIngressPort = protocol === 'tcp' && port === 80 && context.surroundings.ingressHasPort80;
    if (!isPublic && ip !== '' && !isPrivateAddress(ip))
      context.refuse(
        'ports',
        `${ip} is one machine's public address; write 0.0.0.0 for everyone, or a private address`,
      );
    else if (port === 0)
      context.warn('ports', `${target} is not published, since it has no fixed number; write "${target}:${target}"`);
    else if (hasDomain && protocol === 'tcp' && isWebPort(port))
      context.warn('ports', `${port} is not published, since the service's domain is served there`);
    else if (isIngressPort && !isPublic)
      context.refuse(
        'ports',
        `${ip}:80 can't be private, since the Ingress controller has port 80; publish another port`,
      );
    else {
      if (ip === '::')
        context.warn('ports', `[::]:${port} is published on the nodes' IPv4 addresses instead, and not over IPv6`);
      return { port, targetPort: target, protocol: protocol.toUpperCase(), isPublic };
    }
    return [];
  });
  const entries = [...Map.groupBy(found, portName).values()];
  return entries.flatMap((same) => same.findLast(({ isPublic }) => isPublic) ?? same.at(-1) ?? []);
}

/** Swarm's `mode: host` keeps a port to the nodes that run the service. That is all of them, if it is global. */
function checkHostMode({ service, warn }: ServiceContext): void {
  const isEverywhere = isGlobal(service) && !service.deploy?.placement?.constraints?.length;
  if (!isEverywhere && service.ports?.some((port) => at(port, 'mode') === 'host'))
    warn('ports.mode', 'ignored: every node publishes the port; see x-shoal.client_address');
}

/** Of IPv4, or a unique local address of IPv6, such as Tailscale's. */
const isPrivateAddress = (ip: string): boolean => isPrivate(ip) || /^f[cd][\da-f]{2}:/i.test(ip);

/** One Service. Plain Kubernetes can limit only a whole Service, so there the private ports may need a second one. */
export function publishingServicesOf(context: ServiceContext, published: readonly Published[]): Manifest[] {
  if (published.length === 0) return [];
  const { isPreview, isPortable } = context.surroundings;
  if (isPreview === true)
    context.refuse('ports', "a preview can't publish ports; add a second file with `ports: !reset []` through -f");
  const { annotations, externalTrafficPolicy } = clientAddressOf(context);
  const open = published.filter(({ isPublic }) => isPublic);
  const closed = published.filter(({ isPublic }) => !isPublic);
  const groups = isPortable ? [open, closed].filter(({ length }) => length > 0) : [published];
  return groups.map((group, index) => {
    const listed = portListText(group.filter(({ isPublic }) => isPublic) as ServicePort[]);
    const ranges = group.flatMap(({ port, lastPort, protocol }) =>
      lastPort === undefined ? [] : { port, lastPort, protocol },
    );
    return {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: {
        ...metadataOf(context, index === 0 ? '-published' : '-private'),
        annotations: {
          ...annotations,
          [publicPortsAnnotation]: listed,
          ...(ranges.length > 0 && { [portRangesAnnotation]: portRangesText(ranges) }),
        },
      },
      spec: {
        selector: selectorOf(context.name),
        type: 'LoadBalancer',
        ports: group.map(({ isPublic: _isPublic, lastPort: _lastPort, ...port }) => ({
          name: portName(port),
          ...port,
        })),
        allocateLoadBalancerNodePorts: ranges.length > 0 ? false : undefined,
        externalTrafficPolicy,
        loadBalancerSourceRanges: group === closed ? privateRanges.map(formatSubnet) : undefined,
      },
    };
  });
}

/**
 * A pod sees its client's address only if the connection arrives at the pod's own node. By default the other nodes
 * still pass connections on, so that every node's address works. `client_address: true` makes them drop those.
 */
function clientAddressOf(context: ServiceContext): {
  annotations?: Record<string, string>;
  externalTrafficPolicy: string;
} {
  const asked = at(context.service['x-shoal'], 'client_address');
  const hidden = 'appear to have a private address, outsiders too';
  const remedy = "x-shoal.client_address: true serves the ports only on its pods' nodes, with the real address";
  const isForShoal = mayUseShoal(context.surroundings);
  const fallsBack = asked === undefined && isForShoal;
  if (context.surroundings.isRelayed) context.warn('ports', `clients of a node without a pod network ${hidden}`);
  else if (asked !== true && !isForShoal) context.warn('ports', `outside Shoal, clients ${hidden}; ${remedy}`);
  return {
    ...(fallsBack && { annotations: { [localFallbackAnnotation]: 'true' } }),
    externalTrafficPolicy: fallsBack || asked === true ? 'Local' : 'Cluster',
  };
}

/** For the service's own Services. On its pods, the annotation would restart them. */
export function publicHostOf({ service, refuse }: ServiceContext): Record<string, string> {
  const given = at(service['x-shoal'], 'public');
  if (given === undefined) return {};
  if (typeof given !== 'boolean') refuse('x-shoal.public', 'expected true or false');
  else if (service.network_mode !== 'host')
    refuse('x-shoal.public', 'this is for network_mode: host; to admit everyone to a port, put 0.0.0.0: before it');
  return given === true ? { [publicHostAnnotation]: 'true' } : {};
}
