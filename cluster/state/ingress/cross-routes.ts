// Finds the routes that lead into another namespace, and that closing it would cut off if Traefik weren't exempt.

import { listAt, textAt } from '../../objects/fields.ts';
import { isClosedTo } from '../../objects/network/closed-namespace.ts';
import { referenceGrants } from '../../objects/network/gateway.ts';
import type { GatewayRoute } from '../../objects/network/gateway-route.ts';
import { routesOf } from '../../objects/network/ingress.ts';
import type { KubeObject } from '../../objects/types.ts';
import { namespaceNamed } from '../projects/previews.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { sharesDomains } from './domain-owners.ts';
import { gatewayRoutesIn, routesReaching } from './gateway-routes.ts';

export interface CrossRoute {
  readonly route: GatewayRoute;
  /** In the namespace that the route leads into. */
  readonly grant: KubeObject;
}

/**
 * The routes that would begin to lead into a namespace that is closed to them, if `next` replaced its stored Namespace.
 * A route without a ReferenceGrant doesn't count, or anybody could keep a namespace from closing.
 */
export function routesShutOutBy(state: State, next: KubeObject): CrossRoute[] {
  const { name } = next.metadata;
  const before = (each: string): KubeObject | null => namespaceNamed(state, each);
  const after = (each: string): KubeObject | null => (each === name ? next : before(each));
  const routes = new Set([...routesReaching(state, name), ...(gatewayRoutesIn(state).byNamespace.get(name) ?? [])]);
  return [...routes].flatMap((route) => {
    if (sharesDomains(route)) return [];
    const { namespace: home = '' } = route.metadata;
    return [...new Set(routesOf(route).map(({ serviceNamespace = home }) => serviceNamespace))]
      .filter((target) => target !== home)
      .filter((target) => isClosedTo(after(target), after(home)) && !isClosedTo(before(target), before(home)))
      .flatMap((target) => list(state, referenceGrants, target).filter((grant) => admits(grant, route)))
      .map((grant) => ({ route, grant }));
  });
}

const admits = (grant: KubeObject, { kind, metadata }: GatewayRoute): boolean =>
  listAt(grant, 'spec.from').some(
    (from) => textAt(from, 'kind') === kind && textAt(from, 'namespace') === metadata.namespace,
  );
