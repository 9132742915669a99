// Finds what a plan opens to visitors: the guards that its sites lose, and the domains that labels add to a project.

import { hostsOf, routeFor, routesOf } from '../../../../cluster/objects/network/ingress.ts';
import { guardsOf, isFromLabels } from '../../../../cluster/objects/network/site.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { serviceOf, workloadsIn } from '../live/installed.ts';
import type { Situation } from '../situation.ts';

/** Takes a project's Ingresses. A path loses a guard also when a new route takes its requests from a guarded one. */
export function guardLosses(before: readonly KubeObject[], after: readonly KubeObject[]): string[] {
  const losses = [...new Set(before.flatMap(hostsOf))].flatMap((host) => {
    const routesIn = (ingresses: readonly KubeObject[]) =>
      ingresses.flatMap((ingress) =>
        routesOf(ingress).flatMap((route) => (route.host === host ? { ...route, ingress } : [])),
      );
    const oldRoutes = routesIn(before);
    const routes = routesIn(after);
    // The second path stands for what is below the first.
    const paths = [...oldRoutes, ...routes].flatMap(({ path }) => [path, `${path}\0`]);
    return paths.flatMap((path) => {
      const old = routeFor(oldRoutes, path);
      const next = routeFor(routes, path);
      if (old === undefined || next === undefined) return [];
      const lost = guardsOf(old.ingress).filter((guard) => !guardsOf(next.ingress).includes(guard));
      const paths = [old, next].map((route) => (isFromLabels(route.ingress) ? route.path.replace(/^\/$/, '') : ''));
      const address = host + (paths.toSorted((a, b) => b.length - a.length)[0] ?? '');
      return lost.map(
        (guard) => `${address} would no longer ${guard === 'password' ? 'ask for a password' : `have its ${guard}`}`,
      );
    });
  });
  return [...new Set(losses)];
}

/** A project's labels may have lain unread for years, so a domain from them needs consent unless the project is new. */
export function newLabelDomains(
  { installed, before }: Pick<Situation, 'installed' | 'before'>,
  planned: readonly KubeObject[],
): string[] {
  if (before.length === 0 && workloadsIn(installed).length === 0) return [];
  const known = [...installed, ...(before.flatMap(({ network }) => network) as KubeObject[])].filter(
    ({ kind }) => kind === 'Ingress',
  );
  const isKnown = (host: string, ingress: KubeObject): boolean =>
    known.some((each) => hostsOf(each).includes(host) && serviceOf(each) === serviceOf(ingress));
  const sentences = planned.filter(isFromLabels).flatMap((ingress) =>
    hostsOf(ingress)
      .filter((host) => !isKnown(host, ingress))
      .map((host) => `${serviceOf(ingress)} would be served at ${host}, as its labels say`),
  );
  return [...new Set(sentences)];
}
