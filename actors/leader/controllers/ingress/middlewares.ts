// Keeps the middlewares for passwords, site options and redirects from `www` in a Secret, which Traefik reads as a file.

import { sha1 } from '@noble/hashes/legacy.js';
import { encodeBase64, encodeBase64Bytes } from '../../../../cluster/api/resources/shared/base64.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { isWithheld } from '../../../../cluster/objects/network/foreign-guards.ts';
import { ingresses, ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import {
  hasOptions,
  hasPassword,
  middlewareName,
  optionsSecretType,
  passwordSecretType,
  unverifiedTransport,
  wwwTargetsOf,
} from '../../../../cluster/objects/network/site.ts';
import { traefikMiddleware } from '../../../../cluster/objects/network/site-middlewares.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { handoverLimits } from '../../../../cluster/limits/handover.ts';
import { probeOf, sharedMiddlewaresKey, siteOptionsOf } from '../../../core/site-options.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Secret } from '../../../../cluster/objects/types.ts';
import { createSubset, orMalformed } from '../../../../cluster/state/grouping.ts';
import { ingressClassKey, servedAmong } from '../../../../cluster/state/ingress/ingress.ts';
import { get } from '../../../../cluster/state/query.ts';
import { beyondRoom } from '../../../../cluster/state/network/service-rules.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';
import { loginOf } from '../../../core/site-login.ts';

const metadata = { namespace: ingressNames.namespace, name: ingressNames.middlewares };
const secretKey = objectKey(resources.secrets, metadata.namespace, metadata.name);
const fileName = 'middlewares.yaml';

export const middlewaresController: ControllerDefinition = {
  name: 'ingress-middlewares',
  component: 'ingress-controller',
  keysOf: (_, change) => (matters(change) ? [secretKey] : []),
  allKeys: () => [secretKey],
  startsIdle: (state) => get(state, ingressClassKey) === null,
  reconcile,
};

type Middleware = readonly [name: string, settings: object];

function matters({ key, object, previous }: Change): boolean {
  const { resource } = splitKey(key);
  if (key === secretKey || key === sharedMiddlewaresKey) return true;
  if (resource === resources.secrets)
    return [passwordSecretType, optionsSecretType].includes((object as Secret).type ?? '');
  if (resource !== ingresses) return key === ingressClassKey;
  return [object, previous ?? object].some(needsMiddleware);
}

const needsMiddleware = orMalformed(
  (ingress: KubeObject) =>
    isWithheld(ingress) || hasPassword(ingress) || hasOptions(ingress) || wwwTargetsOf(ingress).length > 0,
);
const ingressesInNeed = createSubset(ingresses, needsMiddleware);

function reconcile(state: State, _: string, { newUid, nowWallMs, each = unguarded }: ReconcileContext): Reconciliation {
  const home = get(state, objectKey(resources.namespaces, '', metadata.namespace));
  if (home === null || home.metadata.deletionTimestamp !== undefined) return nothing;
  const wanted = wantedMiddlewares(state, each);
  const stored = get<Secret>(state, secretKey);
  if (stored === null && wanted.length === 0) return nothing;
  const data = { [fileName]: encodeBase64(fileOf(wanted, ingressesInNeed(state).values().some(hasOptions))) };
  if (stored?.data?.[fileName] === data[fileName]) return nothing;
  if (stored !== null) return { steps: [{ ops: [updateOp(resources.secrets, stored, { ...stored, data })] }] };
  const secret = { apiVersion: 'v1', kind: 'Secret', type: 'Opaque', metadata, data };
  return { steps: [{ ops: [createOp(resources.secrets, newborn(secret, { uid: newUid(), nowWallMs }))] }] };
}

/** It has the timeout and the fresh connections that Traefik's flags give to other backends. */
const serversTransports = {
  [unverifiedTransport]: {
    insecureSkipVerify: true,
    maxIdleConnsPerHost: -1,
    forwardingTimeouts: { dialTimeout: `${handoverLimits.dialSeconds}s` },
  },
};

export function fileOf(middlewares: readonly Middleware[], needsTransport: boolean): string {
  // Traefik rejects an empty section.
  if (middlewares.length === 0) return '{}';
  const http = { middlewares: Object.fromEntries(middlewares), ...(needsTransport && { serversTransports }) };
  // Traefik evaluates the file as a template. In JSON, two braces open in a row only inside a string.
  return JSON.stringify({ http }).replaceAll('{{', String.raw`\u007b\u007b`);
}

/**
 * The routes of one compose service get their middlewares together or not at all. Without its own, the requests for a
 * guarded path would go to the route for the rest of the site.
 */
function wantedMiddlewares(state: State, each: PerObject): Middleware[] {
  const bySite = new Map<string, Middleware[]>();
  for (const ingress of servedAmong(state, ingressesInNeed(state).values())) {
    const build = (): Middleware[] => [
      ...refusalOf(ingress),
      ...redirectOf(ingress),
      ...chainOf(state, ingress),
      ...passwordOf(state, ingress),
    ];
    const own = each.attempt(ingresses, ingress, build) ?? [];
    const key = objectKey(
      ingresses,
      ingress.metadata.namespace ?? '',
      composeServiceOf(ingress) ?? ingress.metadata.name,
    );
    if (own.length > 0) bySite.set(key, [...(bySite.get(key) ?? []), ...own]);
  }
  const sizes = new Map([...bySite].map(([key, own]) => [key, JSON.stringify(own).length]));
  for (const key of beyondRoom(sizes, domainLimits.middlewaresBytesMax)) bySite.delete(key);
  return [...bySite.values()].flat();
}

/** Turns everyone away, since no connection comes from the broadcast address. */
const closedWith = (rejectStatusCode: number): object => ({
  ipAllowList: { sourceRange: ['255.255.255.255'], rejectStatusCode },
});

/** Builds the chain of an Ingress's site options. Options that can't be read close the route, which keeps its requests. */
function chainOf(state: State, ingress: KubeObject): Middleware[] {
  if (!hasOptions(ingress)) return [];
  const name = middlewareName(ingress, 'options');
  const options = siteOptionsOf(state, ingress);
  if (typeof options === 'string') return [[name, closedWith(503)]];
  const { query, location } = probeOf(options);
  const probe = { redirectRegex: { regex: `^.*[?]${query}$`, replacement: location } };
  const links = [probe, ...options.map(traefikMiddleware)].map((link, index): Middleware => [`${name}${index}`, link]);
  return [[name, { chain: { middlewares: links.map(([link]) => link) } }], ...links];
}

/** Without a route, the requests would go to another Ingress of the same host, and often to the same application. */
const refusalOf = (ingress: KubeObject): Middleware[] =>
  isWithheld(ingress) ? [[middlewareName(ingress, 'withheld'), closedWith(403)]] : [];

/**
 * Builds the middleware that redirects `www.HOST` to `HOST`. The API has validated the hosts as DNS names, so only
 * their dots need escaping in the regular expression.
 */
function redirectOf(ingress: KubeObject): Middleware[] {
  const hosts = wwwTargetsOf(ingress).map((host) => host.replaceAll('.', '[.]'));
  if (hosts.length === 0) return [];
  const regex = `(?i)^(https?://)www[.]((?:${hosts.join('|')})[.]?(?:[:/].*)?)$`;
  return [[middlewareName(ingress, 'www'), { redirectRegex: { regex, replacement: '$1$2', permanent: true } }]];
}

/**
 * Builds the basic-auth middleware, with SHA-1 on purpose. Traefik hashes the password of every request, so a slow hash
 * would slow the site. It would protect nothing either, since Traefik may read the Secret with the password itself.
 */
function passwordOf(state: State, ingress: KubeObject): Middleware[] {
  const login = loginOf(state, ingress);
  if (login === null) return [];
  const users = [`${login.user}:{SHA}${encodeBase64Bytes(sha1(new TextEncoder().encode(login.password)))}`];
  return [[middlewareName(ingress, 'password'), { basicAuth: { users, realm: 'Restricted', removeHeader: true } }]];
}
