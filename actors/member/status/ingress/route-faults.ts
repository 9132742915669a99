// Why visitors of a domain don't reach its HTTPRoute's backend. Traefik has a router for the host in each of these cases,
// so the leader's visits pass.

import { memoize } from '../../../../cluster/memoize.ts';
import { isGatewayRoute, rootRankOf } from '../../../../cluster/objects/network/gateway-route.ts';
import { routesOf, traefikOption, wildcardOver } from '../../../../cluster/objects/network/ingress.ts';
import { listAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { backendOf } from '../../../../cluster/state/ingress/domains.ts';
import type { Domain } from '../../../../cluster/state/ingress/domains.ts';
import { servedIngresses } from '../../../../cluster/state/ingress/ingress.ts';
import type { State } from '../../../../cluster/state/state.ts';

export function routeFaultOf(state: State, domain: Domain): string | undefined {
  for (const route of domain.routes) {
    const { ingress } = route;
    if (!isGatewayRoute(ingress)) continue;
    const { namespace = '', name } = ingress.metadata;
    if (ingress.fault !== '') return `For HTTPRoute ${name}, ${ingress.fault}. Correct the route.`;
    const backend = backendOf(state, namespace, route);
    if (typeof backend !== 'string' && backend.spec.type === 'ExternalName')
      return `For HTTPRoute ${name}, Traefik refuses the Service ${route.service} of type ExternalName. Name another.`;
  }
  return outrankingFault(state, domain);
}

/** An Ingress for the same host would have outranked the wider one. A route wins only a tie. */
function outrankingFault(state: State, { host, routes }: Domain): string | undefined {
  const roots = routes.filter(({ path }) => path.length <= 1).map(({ ingress }) => ingress);
  if (!roots.every(isGatewayRoute)) return undefined;
  const rank = Math.max(0, ...roots.map(rootRankOf));
  if (rank === 0) return undefined;
  const ranks = catchAllRanks(servedIngresses(state));
  const rival = [wildcardOver(host), ''].find((each) => each !== host && (ranks.get(each) ?? 0) > rank);
  if (rival === undefined) return undefined;
  return (
    `Traefik prefers an Ingress ${rival === '' ? 'without a host' : `for ${rival}`} to its HTTPRoute. ` +
    `Annotate that Ingress with traefik.ingress.kubernetes.io/router.priority=${rank} or less.`
  );
}

/** By wildcard, or '' for no host: the highest rank of an Ingress's rule for `/`. A default backend always comes last. */
const catchAllRanks = memoize((served: readonly KubeObject[]): ReadonlyMap<string, number> => {
  const ranks = new Map<string, number>();
  for (const ingress of served.filter((each) => !isGatewayRoute(each) && listAt(each, 'spec.rules').length > 0)) {
    for (const { host, path, pathType } of routesOf(ingress)) {
      if ((host !== '' && !host.startsWith('*')) || path.length > 1 || pathType === 'Exact') continue;
      const matchers = [...(host === '' ? [] : [`Host("${host}")`]), ...(path === '' ? [] : ['PathPrefix("/")'])];
      const rank = Number(traefikOption(ingress, 'router.priority')[0]) || matchers.join(' && ').length;
      ranks.set(host, Math.max(rank, ranks.get(host) ?? rank));
    }
  }
  return ranks;
});
