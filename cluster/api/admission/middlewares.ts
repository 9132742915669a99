// Attaches Traefik's middlewares to exactly those Ingresses that ask for a password, site options or a redirect from
// `www`. Traefik doesn't serve a route until it has loaded the route's middlewares, so a site is never served without
// its guards.

import { isWithheld } from '../../objects/network/foreign-guards.ts';
import { readsMiddlewares, readsOptions } from '../../objects/network/ingress-revision.ts';
import { ingresses, traefikOption } from '../../objects/network/ingress.ts';
import {
  guardsOf,
  hasOptions,
  hasPassword,
  middlewareName,
  middlewarePrefix,
  wwwTargetsOf,
} from '../../objects/network/site.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { proxyKey } from '../../state/ingress/proxy.ts';
import { servedAmong } from '../../state/ingress/ingress.ts';
import { get } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

const annotation = 'traefik.ingress.kubernetes.io/router.middlewares';

/**
 * Rewrites Shoal's entries in the middlewares annotation, and keeps the user's. A copied Ingress would otherwise use
 * the original's middlewares.
 */
export function attachMiddlewares(write: Admission, object: KubeObject): KubeObject {
  if (!writesIngress(write)) return object;
  const own = middlewaresOf(object);
  if (own.length === 0 && middlewaresOf(write.old).length === 0) return object;
  const { [annotation]: listed = '', ...others } = object.metadata.annotations ?? {};
  const names = [...own, ...namesIn(listed).filter((name) => !isShoals(name))];
  const annotations = names.length === 0 ? others : { ...others, [annotation]: names.join() };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

export function checkMiddlewares(write: Admission): Problem | null {
  const { object, writing } = write;
  if (object === null || !writesIngress(write) || object.metadata.deletionTimestamp !== undefined) return null;
  const own = middlewaresOf(object);
  const lists = traefikOption(object, 'router.middlewares');
  const foreign = lists.flatMap(namesIn).find((name) => isShoals(name) && !own.includes(name));
  if (foreign !== undefined) return denied(write, `the middleware ${foreign} belongs to another Ingress; remove it`);
  if (own.length === 0) return null;
  if (lists.length > 1) return denied(write, `list its middlewares only in the annotation ${annotation}`);
  // A Traefik that doesn't read the middleware serves no route that names it.
  if (own.length === 1 && isWithheld(object)) return null;
  const proxy = servedAmong(writing.state, [object]).length > 0 ? get(writing.state, proxyKey) : null;
  const [guard] = guardsOf(object);
  if (proxy === null && guard !== undefined) {
    return denied(
      write,
      `its ${guard} can't be enforced, because Shoal's ingress would not serve it; run \`shoal ingress enable\``,
    );
  }
  if (proxy !== null && hasOptions(object) && !readsOptions(proxy))
    return denied(write, "its guards and other middlewares need this release's ingress; run `shoal ingress update`");
  if (proxy === null || readsMiddlewares(proxy)) return null;
  return denied(write, "passwords and redirects need this release's ingress; run `shoal ingress update`");
}

const writesIngress = ({ writing: { route } }: Admission): boolean =>
  route.resourceName === ingresses && route.subresource === '';

/**
 * The redirect comes first, so that a visitor is asked for the password only once. An allowlist comes before the
 * password, so that outsiders can't guess at it.
 */
function middlewaresOf(ingress: KubeObject | null): string[] {
  if (ingress === null) return [];
  return [
    ...(isWithheld(ingress) ? [middlewareName(ingress, 'withheld')] : []),
    ...(wwwTargetsOf(ingress).length > 0 ? [middlewareName(ingress, 'www')] : []),
    ...(hasOptions(ingress) ? [middlewareName(ingress, 'options')] : []),
    ...(hasPassword(ingress) ? [middlewareName(ingress, 'password')] : []),
  ].map((name) => `${name}@file`);
}

const namesIn = (list: string): string[] =>
  list
    .split(',')
    .map((name) => name.trim())
    .filter(Boolean);

const isShoals = (name: string): boolean => name.includes(middlewarePrefix);
