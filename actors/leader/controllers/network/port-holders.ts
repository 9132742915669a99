// Records who has each port that a load balancer could ask for. The nodes' addresses count as one place.

import { resources } from '../../../../cluster/objects/objects.ts';
import {
  externalIpClaims,
  grantedClaims,
  hostPortClaims,
  nodePortClaims,
  withRanges,
} from '../../../../cluster/objects/network/service-claims.ts';
import type { Claim } from '../../../../cluster/objects/network/service-claims.ts';
import type { Pod, Service } from '../../../../cluster/objects/types.ts';
import { createSubset, orMalformed } from '../../../../cluster/state/grouping.ts';
import { rivalName } from '../../../../cluster/state/network/rival-names.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';
import { nodesAt } from './balancer-nodes.ts';

export interface PortHolders {
  /** Gives the Service all of these, or none and says why. */
  take(service: Service, claims: readonly Claim[]): string | null;
}

const podsWithHostPorts = createSubset<Pod>(
  resources.pods,
  orMalformed((pod) => hostPortClaims(pod).length > 0),
);

/** `services` are in order of precedence. What a Service already has, it keeps. */
export function portHolders(state: State, services: readonly Service[], each: PerObject = unguarded): PortHolders {
  const isOnNodes = (ip: string): boolean => ip === '' || nodesAt(state, ip).length > 0;
  const placeOf = ({ ip, port }: Claim): string => `${port} on ${isOnNodes(ip) ? 'the nodes' : ip}`;
  function placesOf(service: Service, claims: readonly Claim[]): string[] {
    const distinct = new Map(claims.map((claim) => [placeOf(claim), claim]));
    return withRanges(service, [...distinct.values()]).map(placeOf);
  }
  const holders = new Map<string, Service>();
  for (const claimsOf of [nodePortClaims, grantedClaims, externalIpClaims]) {
    for (const service of services) {
      const places = each.attempt(resources.services, service, () => placesOf(service, claimsOf(service))) ?? [];
      for (const place of places) if (!holders.has(place)) holders.set(place, service);
    }
  }
  let hostPorts: ReadonlyMap<string, readonly { readonly pod: Pod }[]> | undefined;

  function rivalOf(service: Service, place: string): string | undefined {
    const holder = holders.get(place);
    if (holder === service) return undefined;
    if (holder !== undefined) return rivalName(state, service, 'Service', holder);
    // A DaemonSet may have such a pod on every node, so this waits until a Service asks for a port that it doesn't have yet.
    hostPorts ??= Map.groupBy(
      podsWithHostPorts(state)
        .values()
        .flatMap((pod) =>
          (each.attempt(resources.pods, pod, () => hostPortClaims(pod)) ?? []).map(({ port }) => ({ pod, port })),
        ),
      ({ port }) => placeOf({ ip: '', port }),
    );
    const rival = hostPorts.get(place)?.find(({ pod }) => pod.metadata.namespace !== service.metadata.namespace)?.pod;
    return rival && `a host port of ${rivalName(state, service, 'pod', rival)}`;
  }

  return {
    take(service, claims) {
      const places = placesOf(service, claims);
      for (const place of places) {
        const rival = rivalOf(service, place);
        if (rival !== undefined) return `port ${place} is used by ${rival}`;
      }
      for (const place of places) holders.set(place, service);
      return null;
    },
  };
}
