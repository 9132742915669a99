// Chooses the endpoints of a Service port that this node sends new connections to.

import type { ObjectKey } from '../../../cluster/ids.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { isMarked, unreadyFallbackAnnotation } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import { isIpv4 } from '../../../cluster/objects/values/ipv4.ts';
import type { EndpointSlice, Service, ServicePort } from '../../../cluster/objects/types.ts';
import type { Backend } from '../../../cluster/ports/traffic.ts';
import { createSubset } from '../../../cluster/state/grouping.ts';
import type { State } from '../../../cluster/state/state.ts';

/** An endpoint that may get connections. */
export interface Candidate {
  readonly backend: Backend;
  readonly ready: boolean;
  readonly zone: string | undefined;
  /** The endpoint is neither ready nor draining, and gets connections only because no other endpoint does. */
  readonly isFallback: boolean;
}

export type Preference = (candidate: Candidate) => boolean;

/** Sorted by address and port, without duplicates. */
export function candidatesOf(
  port: ServicePort,
  slices: readonly EndpointSlice[],
  service?: Service,
): readonly Candidate[] {
  const serving = endpointsOf(port, slices, false);
  // Two services whose health checks need each other would otherwise never become ready.
  return serving.length === 0 && service !== undefined && fallsBack(service)
    ? endpointsOf(port, slices, true)
    : serving;
}

const fallsBack = (service: Service): boolean => isMarked(service, unreadyFallbackAnnotation);
const fallbackServices = createSubset<Service>(resources.services, fallsBack);

/** The Services that may use unready endpoints. Only their routes depend on which nodes the leader hears. */
export const fallbackServiceKeys = (state: State): ObjectKey[] =>
  fallbackServices(state)
    .values()
    .map((service) => keyOf(resources.services, service));

function endpointsOf(port: ServicePort, slices: readonly EndpointSlice[], withUnready: boolean): readonly Candidate[] {
  const found = new Map<string, Candidate>();
  for (const { endpoints = [], ports = [] } of slices) {
    const target = ports.find(
      ({ name = '', protocol = 'TCP' }) => name === (port.name ?? '') && protocol === (port.protocol ?? 'TCP'),
    )?.port;
    if (target === undefined) continue;
    for (const { addresses, conditions, nodeName, zone } of endpoints) {
      const ready = conditions?.ready !== false;
      const draining = conditions?.serving !== false && conditions?.terminating === true;
      if (!ready && !draining && !(withUnready && conditions?.terminating !== true)) continue;
      for (const ip of addresses.filter(isIpv4)) {
        const key = `${ip}:${target} ${nodeName}`;
        const backend = nodeName === undefined ? { ip, port: target } : { ip, port: target, node: nodeName };
        if (ready || !found.has(key)) found.set(key, { backend, ready, zone, isFallback: withUnready });
      }
    }
  }
  return [...found.values()].sort(({ backend: a }, { backend: b }) => {
    if (a.ip === b.ip) return a.port - b.port;
    return a.ip < b.ip ? -1 : 1;
  });
}

/** Applies the preferences in order, and skips any that would leave no endpoint. */
export function choose(candidates: readonly Candidate[], preferences: readonly Preference[]): readonly Backend[] {
  let chosen = candidates;
  for (const preference of preferences) {
    const preferred = chosen.filter(preference);
    if (preferred.length > 0) chosen = preferred;
  }
  return chosen.map(({ backend }) => backend);
}
