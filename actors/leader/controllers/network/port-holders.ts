// Records who has each port that a load balancer could ask for. The nodes' addresses count as one place.

import { internalAddress } from '../../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import {
  externalIpClaims,
  grantedClaims,
  hostPortClaims,
  nodePortClaims,
} from '../../../../cluster/objects/network/service-claims.ts';
import type { Claim } from '../../../../cluster/objects/network/service-claims.ts';
import type { Node, Pod, Service } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';

export interface PortHolders {
  /** Gives the Service all of these, or none and says why. */
  take(service: Service, claims: readonly Claim[]): string | null;
}

/** `services` are in order of precedence. What a Service already has, it keeps. */
export function portHolders(
  state: State,
  services: readonly Service[],
  nodes: readonly Node[],
  each: PerObject = unguarded,
): PortHolders {
  const addresses = new Set(nodes.map(internalAddress));
  const placeOf = ({ ip, port }: Claim): string => `${port} on ${ip === '' || addresses.has(ip) ? 'the nodes' : ip}`;
  const holders = new Map<string, Service>();
  for (const claimsOf of [nodePortClaims, grantedClaims, externalIpClaims]) {
    for (const service of services) {
      const places = each.attempt(resources.services, service, () => claimsOf(service).map(placeOf)) ?? [];
      for (const place of places) if (!holders.has(place)) holders.set(place, service);
    }
  }
  let hostPorts: ReadonlyMap<string, readonly { readonly pod: Pod }[]> | undefined;

  function rivalOf(service: Service, place: string): string | undefined {
    const holder = holders.get(place);
    if (holder === service) return undefined;
    if (holder !== undefined) return `Service ${holder.metadata.namespace}/${holder.metadata.name}`;
    // Listing the pods is costly, so it waits until a Service asks for a port that it doesn't have yet.
    hostPorts ??= Map.groupBy(
      list<Pod>(state, resources.pods).flatMap((pod) =>
        (each.attempt(resources.pods, pod, () => hostPortClaims(pod)) ?? []).map(({ port }) => ({ pod, port })),
      ),
      ({ port }) => placeOf({ ip: '', port }),
    );
    const rival = hostPorts.get(place)?.find(({ pod }) => pod.metadata.namespace !== service.metadata.namespace)?.pod;
    return rival && `a host port of pod ${rival.metadata.namespace}/${rival.metadata.name}`;
  }

  return {
    take(service, claims) {
      const places = claims.map(placeOf);
      for (const place of places) {
        const rival = rivalOf(service, place);
        if (rival !== undefined) return `port ${place} is used by ${rival}`;
      }
      for (const place of places) holders.set(place, service);
      return null;
    },
  };
}
