// The HTTPRoutes that no Gateway serves. They have no domain, so no check would notice.

import { domainLimits } from '../../../../cluster/limits/domains.ts';
import {
  gatewayIdOf,
  gatewayName,
  gateways,
  httpRoutes,
  ownGatewayId,
  parentsOf,
} from '../../../../cluster/objects/network/gateway.ts';
import { ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { gatewayRoutesIn, isOwnGatewayServed } from '../../../../cluster/state/ingress/gateway-routes.ts';
import { ingressClassKey } from '../../../../cluster/state/ingress/ingress.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

export function unservedRouteProblems(state: State, nowWallMs: number): Problem[] {
  const served = new Set(gatewayRoutesIn(state).all.flatMap(({ isServed, source }) => (isServed ? source : [])));
  return list(state, httpRoutes).flatMap((route) => {
    const { namespace = '', name, creationTimestamp } = route.metadata;
    if (served.has(route) || Date.parse(creationTimestamp) + domainLimits.backendGraceMs > nowWallMs) return [];
    const why = whyUnserved(state, route);
    if (why === null) return [];
    const message = `HTTPRoute ${namespace}/${name} is not served, because ${why}.`;
    return { reason: 'RouteNotServed', subject: `httproute/${namespace}/${name}`, namespace, message };
  });
}

/** Null if the route may be another controller's. */
export function whyUnserved(state: State, route: KubeObject): string | null {
  const ids = parentsOf(route).map(({ gatewayId }) => gatewayId);
  const hasIngress = get(state, ingressClassKey) !== null;
  if (ids.includes(ownGatewayId)) {
    return isOwnGatewayServed(state)
      ? 'it names no listener of its Gateway. Remove port and sectionName from its parentRefs, or name http or https'
      : `its Gateway is not set up. Run \`shoal ingress ${hasIngress ? 'update' : 'enable'}\``;
  }
  if (!hasIngress || ids.length === 0 || list(state, gateways).some((each) => ids.includes(gatewayIdOf(each))))
    return null;
  const reference = `{namespace: ${ingressNames.namespace}, name: ${gatewayName}}`;
  return `the Gateway ${ids[0]} does not exist. Put ${reference} into its parentRefs`;
}
