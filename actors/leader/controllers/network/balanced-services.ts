// Which LoadBalancer Services are Shoal's to serve.

import { controllerManager } from '../../../../cluster/api/internal/write.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { networkConfigKey, parseNetworkConfig } from '../../../../cluster/objects/network/network-config.ts';
import { resources, serviceNameLabel } from '../../../../cluster/objects/objects.ts';
import {
  externalIpClaims,
  loadBalancerCondition,
  nodePortClaims,
} from '../../../../cluster/objects/network/service-claims.ts';
import type { ConfigMap, Service } from '../../../../cluster/objects/types.ts';
import { createSubset, orMalformed } from '../../../../cluster/state/grouping.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';

/** In order of precedence: a Service keeps what it has, and among the others the oldest goes first. */
export function balancedServices(state: State, each: PerObject = unguarded): readonly Service[] {
  if (parseNetworkConfig(get<ConfigMap>(state, networkConfigKey))?.loadBalancer === 'none') return [];
  const rank = (service: Service): string =>
    `${ownStatus(service) === 'True' ? 0 : 1} ${service.metadata.creationTimestamp} ${service.metadata.uid}`;
  const isOurs = (service: Service): boolean =>
    isLoadBalancer(service) && service.spec.loadBalancerClass === undefined && !hasOtherWriter(service);
  return exposedServices(state)
    .values()
    .flatMap(
      (service) =>
        each.attempt(resources.services, service, () => (isOurs(service) ? { service, rank: rank(service) } : null)) ??
        [],
    )
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ service }) => service);
}

export const isLoadBalancer = (service: Service | null): boolean => service?.spec.type === 'LoadBalancer';

export const hasOuterPorts = (service: Service | null): boolean =>
  service !== null &&
  (isLoadBalancer(service) || nodePortClaims(service).length + externalIpClaims(service).length > 0);

/** The Services that can be reached from outside the cluster, or still have a load balancer's status. */
export const exposedServices = createSubset<Service>(
  resources.services,
  orMalformed((service) => hasOuterPorts(service) || ownStatus(service) !== null),
);

export const ingressOf = ({ status }: Service): readonly string[] =>
  (status?.loadBalancer?.ingress ?? []).map(({ ip = '' }) => ip);

export function ownStatus(service: Service): string | null {
  return conditionOf(service.status?.conditions, loadBalancerCondition)?.status ?? null;
}

/** Another load balancer controller has given the Service an address. */
export function hasOtherWriter(service: Service): boolean {
  if (ingressOf(service).length === 0) return false;
  const managers = (service.metadata.managedFields ?? []) as readonly {
    readonly manager?: string;
    readonly fieldsV1?: { readonly 'f:status'?: { readonly 'f:loadBalancer'?: { readonly 'f:ingress'?: object } } };
  }[];
  return (
    ownStatus(service) !== 'True' ||
    managers.some(
      ({ manager, fieldsV1 }) =>
        manager !== controllerManager && fieldsV1?.['f:status']?.['f:loadBalancer']?.['f:ingress'] !== undefined,
    )
  );
}

/** The Service whose EndpointSlice has changed. */
export function serviceOfSlice(state: State, { key, object }: Change): Service | null {
  const name = object.metadata.labels?.[serviceNameLabel];
  return name === undefined ? null : get<Service>(state, objectKey(resources.services, splitKey(key).namespace, name));
}
