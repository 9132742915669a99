// Reads from the state which Gateways Shoal's Traefik serves, and their routes in the shape of Ingresses.

import { objectKey, splitKey } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { textAt } from '../../objects/fields.ts';
import {
  gatewayClasses,
  gatewayGroup,
  gatewayIdOf,
  gatewayName,
  gatewayProviderFlag,
  gateways,
  ownGatewayId,
  ownGatewaySpec,
  routeResources,
  traefikController,
} from '../../objects/network/gateway.ts';
import { asIngress } from '../../objects/network/gateway-route.ts';
import type { GatewayRoute, GatewaySetup } from '../../objects/network/gateway-route.ts';
import { hostsOf, ingressNames, routesOf } from '../../objects/network/ingress.ts';
import { resources } from '../../objects/objects.ts';
import { matchesRequirements, parseLabelSelector } from '../../objects/selector.ts';
import type { KubeObject } from '../../objects/types.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import type { Change } from '../types.ts';
import { proxyKey, proxyTemplateOf } from './proxy.ts';

const { namespace: home, settings } = ingressNames;
const acmeKey = objectKey(resources.configMaps, home, settings);

export interface GatewayRoutes {
  readonly all: readonly GatewayRoute[];
  readonly byHost: ReadonlyMap<string, readonly GatewayRoute[]>;
  readonly byNamespace: ReadonlyMap<string, readonly GatewayRoute[]>;
  /** By the namespaces of their Services. */
  readonly byTarget: ReadonlyMap<string, readonly GatewayRoute[]>;
}

const noRoutes: GatewayRoutes = { all: [], byHost: new Map(), byNamespace: new Map(), byTarget: new Map() };

/** The routes that Shoal's Traefik serves or is about to. The result is the same until a route or a Gateway changes. */
export function gatewayRoutesIn(state: State): GatewayRoutes {
  const [http = [], grpc = [], tls = []] = routeResources.map((resource) => list(state, resource));
  if (http.length + grpc.length + tls.length === 0) return noRoutes;
  return routesUnder(gatewaySetupOf(state))(http)(grpc)(tls);
}

type Objects = readonly KubeObject[];

const routesUnder = memoize((setup: GatewaySetup) => {
  const read = memoize((route: KubeObject) => asIngress(route, setup));
  return memoize((http: Objects) =>
    memoize((grpc: Objects) =>
      memoize((tls: Objects) => indexed([...http, ...grpc, ...tls].flatMap((route) => read(route) ?? []))),
    ),
  );
});

function indexed(all: readonly GatewayRoute[]): GatewayRoutes {
  function by(keysOf: (route: GatewayRoute) => readonly string[]): Map<string, GatewayRoute[]> {
    const groups = new Map<string, GatewayRoute[]>();
    for (const route of all) {
      for (const key of new Set(keysOf(route))) {
        if (!groups.has(key)) groups.set(key, []);
        groups.get(key)?.push(route);
      }
    }
    return groups;
  }
  return {
    all,
    byHost: by(hostsOf),
    byNamespace: by(({ metadata }) => [metadata.namespace ?? '']),
    byTarget: by((route) => routesOf(route).map((each) => each.serviceNamespace ?? route.metadata.namespace ?? '')),
  };
}

/** The routes that lead to a Service of this namespace. */
export const routesReaching = (state: State, namespace: string): readonly GatewayRoute[] =>
  gatewayRoutesIn(state).byTarget.get(namespace) ?? noRoutes.all;

const noArgs: readonly string[] = [];

const proxyArgsOf = (state: State): readonly string[] => proxyTemplateOf(state)?.spec.containers[0]?.args ?? noArgs;

export function gatewaySetupOf(state: State): GatewaySetup {
  const acme = get(state, acmeKey) === null ? 'off' : 'on';
  return setupOf(proxyArgsOf(state))(list(state, gatewayClasses))(list(state, gateways))(acme);
}

const plannedGateway = {
  apiVersion: `${gatewayGroup}/v1`,
  kind: 'Gateway',
  metadata: { namespace: home, name: gatewayName },
  spec: ownGatewaySpec,
} as unknown as KubeObject;

const classNameOf = (gateway: KubeObject): string => textAt(gateway, 'spec.gatewayClassName');

const setupOf = memoize((args: readonly string[]) =>
  memoize((classes: Objects) =>
    memoize((all: Objects) =>
      memoize((acme: string): GatewaySetup => {
        const names = servedClassNames(args, classes);
        const served = all.filter((each) => names.includes(classNameOf(each)));
        const expected = [plannedGateway, ...all.filter((each) => classNameOf(each) === gatewayName)];
        return {
          gateways: new Map([...expected, ...served].map((each) => [gatewayIdOf(each), each])),
          servedIds: new Set(served.map(gatewayIdOf)),
          ordersCertificates: acme === 'on',
          hasExtensions: args.some((arg) => arg.toLowerCase().startsWith('--providers.kubernetescrd')),
        };
      }),
    ),
  ),
);

/** Traefik serves every class that names its controller, unless a flag selects some. */
function servedClassNames(args: readonly string[], classes: Objects): string[] {
  const flags = args.filter((arg) => arg.toLowerCase().startsWith(gatewayProviderFlag));
  if (flags.length === 0) return [];
  const selectorFlag = `${gatewayProviderFlag}.labelselector=`;
  const text = flags.findLast((flag) => flag.toLowerCase().startsWith(selectorFlag))?.slice(selectorFlag.length);
  const selector = parseLabelSelector(text ?? '');
  return classes
    .filter((each) => textAt(each, 'spec.controllerName') === traefikController)
    .filter(({ metadata }) => !selector.ok || matchesRequirements(selector.value, metadata.labels))
    .map(({ metadata }) => metadata.name);
}

/** Whether Shoal's Traefik serves this Gateway, or will once the Gateway API is set up. It need not be stored yet. */
export const isProxysGateway = (state: State, gateway: KubeObject): boolean =>
  [gatewayName, ...servedClassNames(proxyArgsOf(state), list(state, gatewayClasses))].includes(classNameOf(gateway));

/** The GatewayClass need not be stored yet. */
export const isProxysClass = (state: State, gatewayClass: KubeObject): boolean =>
  servedClassNames(proxyArgsOf(state), [gatewayClass]).length > 0;

export const isOwnGatewayServed = (state: State): boolean => gatewaySetupOf(state).servedIds.has(ownGatewayId);

/** Whether the change may alter what any route is read as. Traefik's writes to a Gateway's status don't. */
export function changesGateways(state: State, { type, key, object, previous }: Change): boolean {
  const { resource } = splitKey(key);
  if (resource !== gateways && resource !== gatewayClasses && key !== proxyKey && key !== acmeKey) return false;
  if (routeResources.every((each) => list(state, each).length === 0)) return false;
  return (
    type !== 'MODIFIED' || resource === gatewayClasses || object.metadata.generation !== previous?.metadata.generation
  );
}

/** The route of this change, before and after it. Empty for any other object. */
export function changedRoutes(state: State, { key, object, previous }: Change): readonly GatewayRoute[] {
  if (!routeResources.includes(splitKey(key).resource)) return noRoutes.all;
  const setup = gatewaySetupOf(state);
  return [object, previous ?? object].flatMap((route) => asIngress(route, setup) ?? []);
}
