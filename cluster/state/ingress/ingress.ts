// Reads from the state what Traefik serves, and where it runs.

import { objectKey, resourceName } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { isGatewayRoute } from '../../objects/network/gateway-route.ts';
import { copyAnnotation, hasProxyClass, hostsOf, ingresses, ingressNames } from '../../objects/network/ingress.ts';
import type { EndpointSlice, KubeObject } from '../../objects/types.ts';
import { createGrouping } from '../grouping.ts';
import { get, list } from '../query.ts';
import { slicesNaming } from '../network/service-slices.ts';
import type { State } from '../state.ts';
import { gatewayRoutesIn } from './gateway-routes.ts';

const { namespace, proxy } = ingressNames;

export const ingressClassKey = objectKey(resourceName('networking.k8s.io/ingressclasses'), '', proxy);

export const isListOfCopies = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === namespace && metadata.annotations?.[copyAnnotation] !== undefined;

const withoutOwn = memoize((all: readonly KubeObject[]) => all.filter((ingress) => !isListOfCopies(ingress)));

/**
 * The Ingresses, and the routes of the Gateway API in the shape of Ingresses. Whatever deals with domains reads both kinds
 * through this. The list is the same array until one of them changes.
 */
export function ingressesAndRoutes(state: State, namespace?: string): readonly KubeObject[] {
  const { all, byNamespace } = gatewayRoutesIn(state);
  return joined(list(state, ingresses, namespace), namespace === undefined ? all : byNamespace.get(namespace));
}

const concatenation = memoize((first: readonly KubeObject[]) =>
  memoize((second: readonly KubeObject[]) => [...first, ...second]),
);

const joined = (first: readonly KubeObject[], second: readonly KubeObject[] = []): readonly KubeObject[] =>
  second.length === 0 ? first : concatenation(first)(second);

/** All but the one that lists the copies of certificates. */
export const usersIngresses = (state: State): readonly KubeObject[] => withoutOwn(ingressesAndRoutes(state));

const byHost = createGrouping(ingresses, hostsOf);

/** The Ingresses and routes with the host in a rule or in `spec.tls`. */
export const ingressesNaming = (state: State, host: string): readonly KubeObject[] =>
  joined(byHost(state, host).values(), gatewayRoutesIn(state).byHost.get(host));

const ofClass = memoize((ingressClass: KubeObject) =>
  memoize((all: readonly KubeObject[]) => {
    const isDefault = ingressClass.metadata.annotations?.['ingressclass.kubernetes.io/is-default-class'] === 'true';
    return all.filter((each) => (isGatewayRoute(each) ? each.isServed : hasProxyClass(each, isDefault)));
  }),
);

const none: readonly KubeObject[] = [];

/**
 * The Ingresses that the Traefik of `shoal ingress enable` serves. The list is the same array until one of them
 * changes.
 */
export const servedIngresses = (state: State): readonly KubeObject[] => servedAmong(state, usersIngresses(state));

export function servedAmong(state: State, candidates: readonly KubeObject[]): readonly KubeObject[] {
  const ingressClass = get(state, ingressClassKey);
  return ingressClass?.metadata.labels?.['app.kubernetes.io/managed-by'] === 'shoal'
    ? ofClass(ingressClass)(candidates)
    : none;
}

export interface Proxy {
  readonly node: string;
  readonly pod: string;
  readonly ip: string;
  readonly port: number;
}

/** Traefik's ready pods. The list is the same array until its endpoints change. */
export const readyProxies = (state: State, entryPoint: 'web' | 'websecure'): readonly Proxy[] =>
  proxiesIn(slicesNaming(state, namespace, proxy))(entryPoint);

const proxiesIn = memoize((slices: readonly EndpointSlice[]) =>
  memoize((entryPoint: string) => slices.flatMap((slice) => proxiesOfSlice(slice, entryPoint))),
);

function proxiesOfSlice({ ports = [], endpoints = [] }: EndpointSlice, entryPoint: string): Proxy[] {
  const port = ports.find(({ name }) => name === entryPoint)?.port;
  return endpoints.flatMap(({ addresses: [ip], conditions, nodeName: node = '', targetRef }) =>
    ip === undefined || port === undefined || conditions?.ready === false
      ? []
      : [{ node, pod: targetRef?.name ?? '', ip, port }],
  );
}
