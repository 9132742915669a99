// Keeps the middlewares for passwords and for redirects from `www` in a Secret, which Traefik reads as a file.

import { sha1 } from '@noble/hashes/legacy.js';
import { encodeBase64, encodeBase64Bytes } from '../../../../cluster/api/resources/shared/base64.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { ingresses, ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import {
  hasPassword,
  middlewareName,
  passwordSecretType,
  wwwTargetsOf,
} from '../../../../cluster/objects/network/site.ts';
import { createOp, keyOf, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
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
  if (resource === resources.secrets) return key === secretKey || (object as Secret).type === passwordSecretType;
  if (resource !== ingresses) return key === ingressClassKey;
  return [object, previous ?? object].some(needsMiddleware);
}

const needsMiddleware = orMalformed((ingress: KubeObject) => hasPassword(ingress) || wwwTargetsOf(ingress).length > 0);
const ingressesInNeed = createSubset(ingresses, needsMiddleware);

function reconcile(state: State, _: string, { newUid, nowWallMs, each = unguarded }: ReconcileContext): Reconciliation {
  const home = get(state, objectKey(resources.namespaces, '', metadata.namespace));
  if (home === null || home.metadata.deletionTimestamp !== undefined) return nothing;
  const wanted = wantedMiddlewares(state, each);
  const stored = get<Secret>(state, secretKey);
  if (stored === null && wanted.length === 0) return nothing;
  // Omit the `http` section if there are no middlewares, because Traefik rejects an empty section.
  const file = wanted.length === 0 ? {} : { http: { middlewares: Object.fromEntries(wanted) } };
  const data = { [fileName]: encodeBase64(JSON.stringify(file)) };
  if (stored?.data?.[fileName] === data[fileName]) return nothing;
  if (stored !== null) return { steps: [{ ops: [updateOp(resources.secrets, stored, { ...stored, data })] }] };
  const secret = { apiVersion: 'v1', kind: 'Secret', type: 'Opaque', metadata, data };
  return { steps: [{ ops: [createOp(resources.secrets, newborn(secret, { uid: newUid(), nowWallMs }))] }] };
}

function wantedMiddlewares(state: State, each: PerObject): Middleware[] {
  const byIngress = new Map<string, Middleware[]>();
  for (const ingress of servedAmong(state, ingressesInNeed(state).values())) {
    const own = each.attempt(ingresses, ingress, () => [...redirectOf(ingress), ...passwordOf(state, ingress)]) ?? [];
    if (own.length > 0) byIngress.set(keyOf(ingresses, ingress), own);
  }
  const sizes = new Map([...byIngress].map(([key, own]) => [key, JSON.stringify(own).length]));
  for (const key of beyondRoom(sizes, domainLimits.middlewaresBytesMax)) byIngress.delete(key);
  return [...byIngress.values()].flat();
}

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
