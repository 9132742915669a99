// The names of the Gateway API and of the Gateway that `shoal ingress enable` installs, and how routes attach to a Gateway.

import { resourceName } from '../../ids.ts';
import type { ResourceName } from '../../ids.ts';
import { listAt, numberAt, textAt, textsAt } from '../fields.ts';
import { shoalKey } from '../keys.ts';
import type { KubeObject } from '../types.ts';
import { ingressNames, proxyPorts } from './ingress.ts';

export const gatewayGroup = 'gateway.networking.k8s.io';
export const gatewayClasses = resourceName(`${gatewayGroup}/gatewayclasses`);
export const gateways = resourceName(`${gatewayGroup}/gateways`);
export const httpRoutes = resourceName(`${gatewayGroup}/httproutes`);

/** The kinds that name hosts. Shoal serves only HTTPRoutes, but an owner's Gateway may let the others take a domain too. */
export const routeResources: readonly ResourceName[] = [
  httpRoutes,
  resourceName(`${gatewayGroup}/grpcroutes`),
  resourceName(`${gatewayGroup}/tlsroutes`),
];

export const referenceGrants = resourceName(`${gatewayGroup}/referencegrants`);

export const traefikController = 'traefik.io/gateway-controller';
export const gatewayProviderFlag = '--providers.kubernetesgateway';

/** On an HTTPRoute: the Secret with the certificate for its hosts. */
export const tlsSecretAnnotation = shoalKey('tls-secret');

/** Of Shoal's GatewayClass, its Gateway and that Gateway's Secret. Owners often call their own `traefik`. */
export const gatewayName = 'shoal';
export const ownGatewayId = `${ingressNames.namespace}/${gatewayName}`;

const allowedRoutes = { namespaces: { from: 'All' }, kinds: [{ kind: 'HTTPRoute' }] };

/** Traefik finds a listener's entry point by the port in its pod, and chooses among all certificates that it has. */
export const ownGatewaySpec = {
  gatewayClassName: gatewayName,
  listeners: [
    { name: 'http', protocol: 'HTTP', port: proxyPorts.web, allowedRoutes },
    {
      name: 'https',
      protocol: 'HTTPS',
      port: proxyPorts.websecure,
      allowedRoutes,
      tls: { certificateRefs: [{ name: gatewayName }] },
    },
  ],
};

export const gatewayIdOf = ({ metadata }: KubeObject): string => `${metadata.namespace}/${metadata.name}`;

export interface Parent {
  /** `NAMESPACE/NAME` */
  readonly gatewayId: string;
  /** Empty for all listeners. */
  readonly listener: string;
  readonly port: number | undefined;
}

/** The Gateways that a route names. A service mesh's routes name Services instead. */
export const parentsOf = (route: KubeObject): Parent[] =>
  listAt(route, 'spec.parentRefs').flatMap((reference) => parentIn(route, reference) ?? []);

export function parentIn({ metadata }: KubeObject, reference: unknown): Parent | null {
  if ((textAt(reference, 'kind') || 'Gateway') !== 'Gateway') return null;
  return {
    gatewayId: `${textAt(reference, 'namespace') || metadata.namespace}/${textAt(reference, 'name')}`,
    listener: textAt(reference, 'sectionName'),
    port: numberAt(reference, 'port'),
  };
}

export interface Attachment {
  /** Empty for all hosts. */
  readonly host: string;
  readonly isSecure: boolean;
}

/** The hosts for which the route gets requests from ports 80 and 443, through this parent. */
export function attachmentsOf(route: KubeObject, parent: Parent, gateway: KubeObject): Attachment[] {
  return listAt(gateway, 'spec.listeners').flatMap((listener) => {
    const port = numberAt(listener, 'port');
    const isNamed = ['', textAt(listener, 'name')].includes(parent.listener) && (parent.port ?? port) === port;
    const isSecure = port === proxyPorts.websecure;
    if (!isNamed || !(isSecure || port === proxyPorts.web) || !admits(gateway, listener, route)) return [];
    return hostnamesOf(route).flatMap((name) => {
      const host = narrowerHost(name, textAt(listener, 'hostname'));
      return host === null ? [] : { host, isSecure };
    });
  });
}

/** A selector counts as a match, so that no route gets past the checks. The route's status says if it doesn't match. */
function admits(gateway: KubeObject, listener: unknown, route: KubeObject): boolean {
  const kinds = listAt(listener, 'allowedRoutes.kinds').map((each) => textAt(each, 'kind'));
  const isOwnNamespaceOnly = ['', 'Same'].includes(textAt(listener, 'allowedRoutes.namespaces.from'));
  if (isOwnNamespaceOnly && gateway.metadata.namespace !== route.metadata.namespace) return false;
  if (kinds.length > 0 && !kinds.includes(route.kind)) return false;
  return (textAt(listener, 'protocol') === 'TLS') === (route.kind === 'TLSRoute');
}

/** A route without hostnames has the empty one, which stands for all. */
export function hostnamesOf(route: KubeObject): readonly string[] {
  const names = textsAt(route, 'spec.hostnames');
  return names.length === 0 ? [''] : names;
}

/** Unlike an Ingress's, a route's wildcard stands for any number of labels. */
export const coversHost = (pattern: string, host: string): boolean =>
  pattern === '' || pattern === host || (pattern.startsWith('*') && host.endsWith(pattern.slice(1)));

function narrowerHost(a: string, b: string): string | null {
  if (coversHost(a, b)) return b;
  return coversHost(b, a) ? a : null;
}
