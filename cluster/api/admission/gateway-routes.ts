// GatewayRoutes: keeps the Gateway API from leading to another namespace's domain, or around a guard or a closed
// project. Traefik ranks a route with a path above every Ingress, so what an administrator may do in an Ingress takes an
// explicit annotation here. Only what a write adds is checked, so stored objects stay writable.

import { sameContent } from '../../canonical.ts';
import { at, listAt, textAt } from '../../objects/fields.ts';
import { isClosedTo } from '../../objects/network/closed-namespace.ts';
import { foreignGuardsOf, isWithheld } from '../../objects/network/foreign-guards.ts';
import {
  gatewayClasses,
  gatewayIdOf,
  gatewayName,
  gateways,
  ownGatewayId,
  parentsOf,
  routeResources,
} from '../../objects/network/gateway.ts';
import { asIngress, isServiceReference } from '../../objects/network/gateway-route.ts';
import type { GatewayRoute } from '../../objects/network/gateway-route.ts';
import { ingresses, routesOf, sharingAnnotation, traefikOption, wildcardOver } from '../../objects/network/ingress.ts';
import { guardsOf, optionsAnnotation, passwordAnnotation, redirectWwwAnnotation } from '../../objects/network/site.ts';
import { resources } from '../../objects/objects.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { routesShutOutBy } from '../../state/ingress/cross-routes.ts';
import { domainOwners, foreignDomain, sharesDomains } from '../../state/ingress/domain-owners.ts';
import { gatewayRoutesIn, gatewaySetupOf, isProxysClass, isProxysGateway } from '../../state/ingress/gateway-routes.ts';
import { ingressesNaming, servedAmong } from '../../state/ingress/ingress.ts';
import { namespaceNamed } from '../../state/projects/previews.ts';
import { list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import { isAdministrator, secretsRefusal } from './domains.ts';

export function checkGatewayRoutes(write: Admission): Problem | null {
  const { object, writing } = write;
  if (object === null || writing.route.subresource !== '') return null;
  const refusal = refusalOf(write, object);
  return refusal === null ? null : denied(write, refusal);
}

function refusalOf(write: Admission, object: KubeObject): string | null {
  const { route, state } = write.writing;
  switch (route.resourceName) {
    case ingresses:
      return bypassedGuardRefusal(state, object, write.old);
    case resources.namespaces:
      return closingRefusal(state, object);
    case gateways:
      return gatewayRefusal(write, object);
    case gatewayClasses:
      return classRefusal(state, object, write.old);
    default:
      return routeResources.includes(route.resourceName) ? routeRefusal(write, object) : null;
  }
}

const allowIt = `an administrator can allow it with the annotation ${sharingAnnotation}=true`;

function routeRefusal(write: Admission, object: KubeObject): string | null {
  const { state } = write.writing;
  const setup = gatewaySetupOf(state);
  const route = asIngress(object, setup);
  if (route === null) return null;
  const stored = write.old && asIngress(write.old, setup);
  // What attached nowhere may never have been checked.
  const old = stored?.isAttached === false && route.isAttached ? null : stored;
  const unsupported = addedUnsupported(route, old);
  if (unsupported !== undefined) return unsupported;
  if (sharesDomains(route) && isAdministrator(write)) return null;
  const trespass = addedTrespass(state, route, old);
  if (trespass !== undefined) return `${trespass}, or ${allowIt}`;
  return isAdministrator(write) ? null : secretsRefusal(state, route, old);
}

function addedUnsupported(route: GatewayRoute, old: GatewayRoute | null): string | undefined {
  const before = old === null ? [] : unsupportedIn(old.source);
  return unsupportedIn(route.source).find((each) => !before.includes(each));
}

function addedTrespass(state: State, route: GatewayRoute, old: GatewayRoute | null): string | undefined {
  const known = old === null ? new Map() : trespassesOf(state, old);
  return [...trespassesOf(state, route)].find(([key]) => !known.has(key))?.[1];
}

function unsupportedIn(route: KubeObject): string[] {
  const { annotations = {} } = route.metadata;
  const ignored = [
    ...[passwordAnnotation, optionsAnnotation, redirectWwwAnnotation].filter((key) => key in annotations),
    ...traefikOption(route, 'router.middlewares').map(() => 'router.middlewares'),
    ...foreignGuardsOf(route),
  ];
  const isMisplaced =
    route.kind !== 'HTTPRoute' && parentsOf(route).some(({ gatewayId }) => gatewayId === ownGatewayId);
  return [
    ...ignored.map((key) => `Traefik would ignore the annotation ${key} on a route; use an Ingress, or remove it`),
    ...(isMisplaced ? [`the Gateway ${ownGatewayId} serves only HTTPRoutes; name an administrator's Gateway`] : []),
  ];
}

/** What the route does that takes an administrator's consent, each with its fix. The keys tell what a write adds. */
function trespassesOf(state: State, route: GatewayRoute): ReadonlyMap<string, string> {
  const { namespace = '' } = route.metadata;
  const found = new Map<string, string>();
  const add = (key: string, text: string | null): unknown => text === null || found.set(key, text);
  for (const [host, rules] of Map.groupBy(routesOf(route), (each) => each.host)) {
    const text = hostTrespass(state, host, namespace);
    for (const { path, pathType } of rules) add(`${host} ${pathType} ${path}`, text);
  }
  // A route without rules claims its hosts too.
  for (const rule of listAt(route, 'spec.rules'))
    add(textAt(rule, 'host'), hostTrespass(state, textAt(rule, 'host'), namespace));
  for (const backend of listAt(route.source, 'spec.rules').flatMap((rule) => listAt(rule, 'backendRefs'))) {
    const key = JSON.stringify(['kind', 'namespace', 'name', 'port'].map((field) => at(backend, field)));
    add(key, backendTrespass(state, backend, namespace));
  }
  return found;
}

function hostTrespass(state: State, host: string, namespace: string): string | null {
  if (host === '') return 'a route without hostnames gets requests for every domain; name its hosts';
  if (host.startsWith('*'))
    return `the wildcard ${host} gets requests for every domain below it; list the hosts instead`;
  const overlap = foreignDomain(domainOwners(state), host, namespace);
  if (overlap !== null) return `the domain ${overlap.domain} belongs to another namespace; choose another host`;
  const guarded = [host, wildcardOver(host)]
    .flatMap((name) =>
      servedAmong(state, ingressesNaming(state, name)).filter((each) => guardedHosts(each).includes(name)),
    )
    .at(0);
  if (guarded === undefined) return null;
  const guard = guardsOf(guarded)[0] ?? 'guard';
  return `it would serve ${host} without the ${guard} of Ingress ${guarded.metadata.name}; choose another host`;
}

const guardedHosts = (ingress: KubeObject): readonly string[] =>
  guardsOf(ingress).length > 0 || isWithheld(ingress) ? routesOf(ingress).map(({ host }) => host) : [];

/** Traefik itself demands a ReferenceGrant for another namespace's Service, but not for its own services. */
function backendTrespass(state: State, backend: unknown, namespace: string): string | null {
  if (!isServiceReference(backend))
    return `its backend ${textAt(backend, 'name')} is no Service, and could lead to any site; name a Service`;
  const name = textAt(backend, 'namespace') || namespace;
  if (name === namespace || !isClosedTo(namespaceNamed(state, name), namespaceNamed(state, namespace))) return null;
  return `namespace ${name} is closed to this one; put the route beside its Service`;
}

/** The other order: a namespace closes to a route that already leads into it. Traefik would go on serving that. */
function closingRefusal(state: State, namespace: KubeObject): string | null {
  const [first] = routesShutOutBy(state, namespace);
  if (first === undefined) return null;
  const { route, grant } = first;
  return (
    `${route.kind} ${route.metadata.namespace}/${route.metadata.name} would still lead into ${grant.metadata.namespace}; ` +
    `to end that, delete the ReferenceGrant ${grant.metadata.name} there, or on the route ${allowIt}`
  );
}

/** The other order: a guard is added to a host that a route already serves. */
function bypassedGuardRefusal(state: State, ingress: KubeObject, old: KubeObject | null): string | null {
  const [guard] = guardsOf(ingress);
  if (guard === undefined) return null;
  const before = old === null || guardsOf(old).length === 0 ? [] : guardedHosts(old);
  const added = guardedHosts(ingress).filter((host) => !before.includes(host));
  for (const route of gatewayRoutesIn(state).all.filter((each) => !sharesDomains(each))) {
    const rule = routesOf(route).find(
      ({ host }) => host !== '' && (added.includes(host) || added.includes(wildcardOver(host))),
    );
    if (rule !== undefined)
      return `${route.kind} ${route.metadata.name} would serve ${rule.host} without its ${guard}; take the host from that route, or there ${allowIt}`;
  }
  return null;
}

/** All Gateways share Traefik's ports and certificates, so a listener could take any domain's handshakes. */
function gatewayRefusal(write: Admission, gateway: KubeObject): string | null {
  const { old, writing } = write;
  if (!isProxysGateway(writing.state, gateway)) return null;
  if (old !== null && sameContent(at(old, 'spec'), at(gateway, 'spec'))) return null;
  if (!isAdministrator(write))
    return `only an administrator may have a Gateway of this class; attach your routes to the Gateway ${ownGatewayId}`;
  return waitingRouteRefusal(writing.state, gateway, old !== null && isProxysGateway(writing.state, old) ? old : null);
}

/**
 * A route is checked only for the hosts that its listeners give it. One that was written before its Gateway, or by an
 * earlier release, may never have been checked.
 */
function waitingRouteRefusal(state: State, gateway: KubeObject, oldGateway: KubeObject | null): string | null {
  const setup = gatewaySetupOf(state);
  function attachedTo(parent: KubeObject, stored: KubeObject): GatewayRoute | null {
    const route = asIngress(stored, { ...setup, gateways: new Map([[gatewayIdOf(parent), parent]]) });
    return route?.isAttached === true ? route : null;
  }
  for (const stored of routeResources.flatMap((resource) => list(state, resource))) {
    const route = attachedTo(gateway, stored);
    if (route === null) continue;
    const old = oldGateway && attachedTo(oldGateway, stored);
    const name = `${route.kind} ${route.metadata.namespace}/${route.metadata.name}`;
    const unsupported = route.kind === 'HTTPRoute' ? addedUnsupported(route, old) : undefined;
    if (unsupported !== undefined) return `it would serve ${name}, but ${unsupported}`;
    if (sharesDomains(route)) continue;
    const trespass = addedTrespass(state, route, old) ?? secretsRefusal(state, route, old);
    if (trespass !== null) return `it would serve ${name}, but ${trespass}, or ${allowIt}`;
  }
  return null;
}

/** Likewise for Gateways that were written before their class. Helm installs an owner's own in that order. */
function classRefusal(state: State, gatewayClass: KubeObject, old: KubeObject | null): string | null {
  const { name } = gatewayClass.metadata;
  const waiting = list(state, gateways).filter((each) => textAt(each, 'spec.gatewayClassName') === name);
  if (name !== gatewayName) {
    if (!isProxysClass(state, gatewayClass) || (old !== null && isProxysClass(state, old))) return null;
    return waiting.flatMap((each) => waitingRouteRefusal(state, each, null) ?? [])[0] ?? null;
  }
  const unchecked = waiting.find((each) => gatewayIdOf(each) !== ownGatewayId && !sharesDomains(each));
  return old !== null || unchecked === undefined
    ? null
    : `it would serve the Gateway ${gatewayIdOf(unchecked)}, which could take any domain; delete that, or there ${allowIt}`;
}
