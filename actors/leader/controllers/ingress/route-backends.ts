// Traefik sends an HTTPRoute's requests to its Service's cluster address, as it does an Ingress's. This controller annotates
// the Services that can't be served that way. Traefik's Gateway provider has its own annotation, and its own protocols.

import { resourceName, splitKey } from '../../../../cluster/ids.ts';
import { listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { shoalKey } from '../../../../cluster/objects/keys.ts';
import { gatewayGroup } from '../../../../cluster/objects/network/gateway.ts';
import type { GatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import { routesOf } from '../../../../cluster/objects/network/ingress.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { Service } from '../../../../cluster/objects/types.ts';
import {
  changedRoutes,
  changesGateways,
  gatewayRoutesIn,
  routesReaching,
} from '../../../../cluster/state/ingress/gateway-routes.ts';
import { whyNotByClusterAddress } from '../../../../cluster/state/ingress/ingress-backends.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';

const nativeAnnotation = 'traefik.io/service.nativelb';
const reasonAnnotation = shoalKey('route-uses-endpoints');
const tlsPolicies = resourceName(`${gatewayGroup}/backendtlspolicies`);

const keyFor = (namespace: string): string => `namespace/${namespace}`;
const allKeys = (state: State): readonly string[] => [...gatewayRoutesIn(state).byTarget.keys()].map(keyFor);

export const routeBackendsController: ControllerDefinition = {
  name: 'route-backends',
  component: 'ingress-controller',
  isPaced: true,
  keysOf(state, change) {
    const { resource, namespace } = splitKey(change.key);
    if (changesGateways(state, change)) return allKeys(state);
    if (resource === resources.services || resource === tlsPolicies)
      return routesReaching(state, namespace).length > 0 ? [keyFor(namespace)] : [];
    return changedRoutes(state, change).flatMap((route) => backendsOf(route).map(([target]) => keyFor(target)));
  },
  allKeys,
  startsIdle: (state) => allKeys(state).length === 0,
  reconcile,
};

const backendsOf = (route: GatewayRoute): (readonly [namespace: string, service: string])[] =>
  routesOf(route).map(({ serviceNamespace, service }) => [serviceNamespace ?? route.metadata.namespace ?? '', service]);

function reconcile(state: State, key: string): Reconciliation {
  const namespace = key.slice(keyFor('').length);
  const backends = routesReaching(state, namespace).flatMap(backendsOf);
  const names = new Set(backends.flatMap(([target, service]) => (target === namespace ? service : [])));
  const steps = list<Service>(state, resources.services, namespace).flatMap((service) => {
    const { [nativeAnnotation]: native, [reasonAnnotation]: noted, ...others } = service.metadata.annotations ?? {};
    const isUsers = native !== undefined && (noted === undefined || native !== 'false');
    const reason = names.has(service.metadata.name) && !isUsers ? whyNotNative(state, service) : undefined;
    if (reason === noted && (reason === undefined || native === 'false')) return [];
    const annotations = {
      ...others,
      ...(isUsers && { [nativeAnnotation]: native }),
      ...(reason !== undefined && { [nativeAnnotation]: 'false', [reasonAnnotation]: reason }),
    };
    return {
      ops: [updateOp(resources.services, service, { ...service, metadata: { ...service.metadata, annotations } })],
    };
  });
  return { steps };
}

function whyNotNative(state: State, service: Service): string | undefined {
  const { namespace, name } = service.metadata;
  const hasTlsPolicy = list(state, tlsPolicies, namespace)
    .flatMap((policy) => listAt(policy, 'spec.targetRefs'))
    .some((target) => textAt(target, 'name') === name);
  const protocols = listAt(service, 'spec.ports').map((port) => textAt(port, 'appProtocol').toLowerCase());
  const speaksHttp2 = hasTlsPolicy || protocols.some((each) => each === 'https' || each === 'kubernetes.io/h2c');
  return (
    whyNotByClusterAddress(service) ?? (speaksHttp2 ? 'HTTP/2 would keep all requests on one connection' : undefined)
  );
}
