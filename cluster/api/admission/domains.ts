// Domains: keeps a namespace from getting the requests or the handshakes for another namespace's domain. Only what a
// write adds is checked, so stored Ingresses stay writable.

import { objectKey } from '../../ids.ts';
import { listAt, textAt } from '../../objects/fields.ts';
import { tlsEntriesOf } from '../../objects/network/acme.ts';
import { gateways, routeResources } from '../../objects/network/gateway.ts';
import { isGatewayRoute } from '../../objects/network/gateway-route.ts';
import {
  hostsOf,
  ingresses,
  proxyNamesOf,
  routesOf,
  sharingAnnotation,
  traefikOption,
} from '../../objects/network/ingress.ts';
import { resources } from '../../objects/objects.ts';
import type { KubeObject, Secret } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { domainOwners, foreignDomain, proxyNameRival, sharesDomains } from '../../state/ingress/domain-owners.ts';
import type { Overlap } from '../../state/ingress/domain-owners.ts';
import { gatewaySetupOf } from '../../state/ingress/gateway-routes.ts';
import { ingressesAndRoutes, servedIngresses } from '../../state/ingress/ingress.ts';
import { get, list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { authorize } from '../access/authorize.ts';
import { certifiedNames } from '../certificates/certified-names.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

/** Marks an Ingress to which an administrator adds a foreign domain. Nobody else can add or remove the mark. */
export function markSharedDomains(write: Admission, object: KubeObject): KubeObject {
  const { route, state } = write.writing;
  const isIngress = route.resourceName === ingresses;
  const hasMark = isIngress || route.resourceName === gateways || routeResources.includes(route.resourceName);
  if (!hasMark || route.subresource !== '') return object;
  const isShared = isAdministrator(write)
    ? sharesDomains(object) || (isIngress && addedOverlap(state, object, write.old) !== undefined)
    : write.old !== null && sharesDomains(write.old);
  if (isShared === sharesDomains(object)) return object;
  const { [sharingAnnotation]: _, ...others } = object.metadata.annotations ?? {};
  const annotations = isShared ? { ...others, [sharingAnnotation]: 'true' } : others;
  return { ...object, metadata: { ...object.metadata, annotations } };
}

export function checkDomains(write: Admission): Problem | null {
  const { object, old, writing } = write,
    { route, state } = writing;
  if (object === null || route.subresource !== '') return null;
  if (route.resourceName === resources.secrets) return checkSecret(write, object as Secret);
  if (route.resourceName !== ingresses) return null;
  const clash = nameClash(state, object, old);
  if (!isAdministrator(write)) {
    const refusal = hostRefusal(state, object, old) ?? clash ?? secretsRefusal(state, object, old);
    return refusal === null ? null : denied(write, refusal);
  }
  // Unlike sharing, a clash is never meant. Other controllers may not have it.
  if (clash !== null && servedIngresses(state).length > 0) return denied(write, clash);
  const overlap = addedOverlap(state, object, old);
  if (overlap !== undefined)
    write.warnings.push(
      `the domain ${overlap.domain} belongs to namespace ${overlap.owner}, and this Ingress now shares it`,
    );
  if (clash !== null) write.warnings.push(clash);
  return null;
}

/** Such a user could put the Ingress into the owner's namespace anyway. */
export function isAdministrator({ writing: { request, state } }: Admission): boolean {
  const access = { verb: 'create', group: 'networking.k8s.io', version: 'v1', resource: 'ingresses' };
  return (
    request.user !== null &&
    authorize({ ...access, subresource: '', namespace: '', name: '' }, request.user, state).allowed
  );
}

/** For a user who may not know the owner. */
const belongs = ({ domain }: Overlap): string => `the domain ${domain} belongs to another namespace`;

function added(of: (ingress: KubeObject) => readonly string[], object: KubeObject, old: KubeObject | null): string[] {
  const before = new Set(old === null ? [] : of(old));
  return of(object).filter((each) => !before.has(each));
}

function addedOverlap(state: State, object: KubeObject, old: KubeObject | null): Overlap | undefined {
  const owners = domainOwners(state);
  const hosts = [...added(hostsOf, object, old), ...widenedHosts(object, old)];
  return hosts.flatMap((host) => foreignDomain(owners, host, object.metadata.namespace ?? '') ?? [])[0];
}

/** The wildcards, and '' for no host, that get a new path or priority. Either may outrank the rules of exact hosts. */
function widenedHosts(object: KubeObject, old: KubeObject | null): readonly string[] {
  const wideRules = (ingress: KubeObject): readonly string[] => {
    const options = ['priority', 'pathmatcher', 'rulesyntax'].map((name) => traefikOption(ingress, `router.${name}`));
    return routesOf(ingress)
      .filter(({ host }) => host === '' || host.startsWith('*'))
      .map(({ host, path, pathType }) => `${host} ${JSON.stringify([path, pathType, options])}`);
  };
  return added(wideRules, object, old).map((rule) => rule.slice(0, rule.indexOf(' ')));
}

function hostRefusal(state: State, object: KubeObject, old: KubeObject | null): string | null {
  const { namespace = '' } = object.metadata,
    owners = domainOwners(state);
  // Traefik pastes this option into the rule.
  const matchers = (ingress: KubeObject): readonly string[] => traefikOption(ingress, 'router.pathmatcher');
  const matcher = matchers(object).find((each) => !/^Path(Prefix|Regexp)?$/.test(each));
  if (matcher !== undefined && (old === null || !matchers(old).includes(matcher))) {
    return 'the annotation router.pathmatcher must be Path, PathPrefix or PathRegexp';
  }
  // Some of its releases do the same with a path, between backticks.
  const paths = (ingress: KubeObject): readonly string[] => routesOf(ingress).map(({ path }) => path);
  if (added(paths, object, old).some((path) => path.includes('`'))) return "a path can't contain a backtick";
  const inUse = new Set(list(state, ingresses, namespace).flatMap(hostsOf));
  for (const host of [...widenedHosts(object, old), ...added(hostsOf, object, old)]) {
    if (host === '') return 'only an administrator may add a rule without a host or a default backend; name a host';
    const overlap = foreignDomain(owners, host, namespace);
    if (host.startsWith('*') && (owners.get(host) !== namespace || overlap !== null)) {
      return `only an administrator may use the wildcard ${host}; list the hosts instead`;
    }
    if (overlap !== null && !inUse.has(host)) {
      return (
        `${belongs(overlap)}; choose another host, or ask an administrator to apply this Ingress ` +
        `or to run \`shoal ingress release ${overlap.domain}\``
      );
    }
  }
  return null;
}

function nameClash(state: State, object: KubeObject, old: KubeObject | null): string | null {
  const name = added(proxyNamesOf, object, old).find((each) => proxyNameRival(state, each, object) !== null);
  return name === undefined
    ? null
    : `Traefik joins names with hyphens, and another Ingress already has its ${name}; rename it`;
}

const secretNamesOf = (ingress: KubeObject): readonly string[] =>
  isGatewayRoute(ingress) ? ingress.secretNames : tlsEntriesOf(ingress).map(({ secretName }) => secretName);

/** Whether an administrator's Gateway serves the Secret's certificate. */
const isOnListener = (state: State, { metadata }: Secret): boolean =>
  [...gatewaySetupOf(state).gateways.values()].some((gateway) =>
    listAt(gateway, 'spec.listeners')
      .flatMap((listener) => listAt(listener, 'tls.certificateRefs'))
      .filter((reference) => textAt(reference, 'name') === metadata.name)
      .some((reference) => (textAt(reference, 'namespace') || gateway.metadata.namespace) === metadata.namespace),
  );

export function secretsRefusal(state: State, object: KubeObject, old: KubeObject | null): string | null {
  for (const name of added(secretNamesOf, object, old)) {
    const secret = get<Secret>(state, objectKey(resources.secrets, object.metadata.namespace ?? '', name));
    const refusal = secret && certificateRefusal(state, secret);
    if (refusal !== null) return refusal;
  }
  return null;
}

function checkSecret(write: Admission, secret: Secret): Problem | null {
  const { state } = write.writing,
    { namespace = '', name } = secret.metadata;
  if (secret.data?.['tls.crt'] === (write.old as Secret | null)?.data?.['tls.crt']) return null;
  const isServed =
    ingressesAndRoutes(state, namespace).some((ingress) => secretNamesOf(ingress).includes(name)) ||
    isOnListener(state, secret);
  const refusal = isServed && !isAdministrator(write) ? certificateRefusal(state, secret) : null;
  return refusal === null ? null : denied(write, refusal);
}

/** Traefik chooses among the certificates of all namespaces by the names in them, whatever `spec.tls` says. */
function certificateRefusal(state: State, secret: Secret): string | null {
  const { namespace = '', name } = secret.metadata,
    names = certifiedNames(secret),
    owners = domainOwners(state);
  if (names === null) return `Secret ${name} holds a certificate that can't be read; replace it`;
  const inUse = new Set(list(state, ingresses, namespace).flatMap(hostsOf));
  const overlap = names
    .filter((each) => each !== '' && (each.startsWith('*') || !inUse.has(each)))
    .flatMap((each) => foreignDomain(owners, each, namespace) ?? [])
    .find(({ owner }) => !serves(state, owner, secret));
  return overlap === undefined
    ? null
    : `Secret ${name} holds a certificate for another's host: ${belongs(overlap)}; use one for your own hosts only`;
}

/** A company's wildcard certificate is often copied into each namespace. */
function serves(state: State, namespace: string, { data }: Secret): boolean {
  return ingressesAndRoutes(state, namespace)
    .flatMap(secretNamesOf)
    .some(
      (name) =>
        get<Secret>(state, objectKey(resources.secrets, namespace, name))?.data?.['tls.crt'] === data?.['tls.crt'],
    );
}
