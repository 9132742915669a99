// Who may connect to a Service's ports from outside the cluster. A Service that says nothing is public, as in Kubernetes.

import { isOfProject } from '../records/projects/project-runs.ts';
import type { KubeObject, Service, ServicePort } from '../types.ts';
import { sourceRangesOf } from './service-annotations.ts';
import { nameOfPort } from './service-claims.ts';

/**
 * The ports that admit everyone, such as `25/TCP,53/UDP`, or `none`. The Service's other ports, its node ports and its
 * health check port admit only private networks, nodes and pods.
 */
export const publicPortsAnnotation = 'shoal.dev/public-ports';

/** The ports that a rollback has left public, although no file has asked for that. */
export const oldPublicPortsAnnotation = 'shoal.dev/old-public-ports';

/** With "true" on a compose service's Service, its owner accepts that it listens on public addresses of its node. */
export const publicHostAnnotation = 'shoal.dev/public-host';

/**
 * `listed`: the Service has source ranges, which decide alone. `oldDefault`: public only because releases before 0.12.0
 * opened every port of a compose file.
 */
export type Audience = 'private' | 'public' | 'listed' | 'oldDefault';

export function audienceOf(service: Service, port: ServicePort): Audience {
  if (sourceRangesOf(service).length > 0) return 'listed';
  if (!listsPublicPorts(service)) return isOfProject(service) && !isWebPort(port.port) ? 'oldDefault' : 'public';
  const isIn = (key: string): boolean =>
    service.metadata.annotations?.[key]?.split(',').includes(nameOfPort(port)) === true;
  if (isIn(publicPortsAnnotation)) return 'public';
  return isIn(oldPublicPortsAnnotation) ? 'oldDefault' : 'private';
}

export const listsPublicPorts = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[publicPortsAnnotation] !== undefined;

/** A compose file publishes these to everyone, unless it gives them a private address. */
export const isWebPort = (port: number): boolean => port === 80 || port === 443;

/** The value of either annotation. */
export const portListText = (ports: readonly ServicePort[]): string => ports.map(nameOfPort).join(',') || 'none';

/** The ports of a load balancer that have this audience. */
export function portsFor(service: Service, audience: Audience): ServicePort[] {
  if (service.spec.type !== 'LoadBalancer') return [];
  return (service.spec.ports ?? []).filter((port) => audienceOf(service, port) === audience);
}
