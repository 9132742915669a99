// Chooses the endpoints of a Service port that this node sends new connections to.

import { isIpv4 } from '../../../cluster/objects/values/ipv4.ts';
import type { EndpointSlice, ServicePort } from '../../../cluster/objects/types.ts';
import type { Backend } from '../../../cluster/ports/traffic.ts';

/** An endpoint that is ready, or is terminating but still serving. */
export interface Candidate {
  readonly backend: Backend;
  readonly ready: boolean;
  readonly zone: string | undefined;
}

export type Preference = (candidate: Candidate) => boolean;

/** Sorted by address and port, without duplicates. */
export function candidatesOf(port: ServicePort, slices: readonly EndpointSlice[]): readonly Candidate[] {
  const found = new Map<string, Candidate>();
  for (const { endpoints = [], ports = [] } of slices) {
    const target = ports.find(
      ({ name = '', protocol = 'TCP' }) => name === (port.name ?? '') && protocol === (port.protocol ?? 'TCP'),
    )?.port;
    if (target === undefined) continue;
    for (const { addresses, conditions, nodeName, zone } of endpoints) {
      const ready = conditions?.ready !== false;
      const draining = conditions?.serving !== false && conditions?.terminating === true;
      if (!ready && !draining) continue;
      for (const ip of addresses.filter(isIpv4)) {
        const key = `${ip}:${target} ${nodeName}`;
        const backend = nodeName === undefined ? { ip, port: target } : { ip, port: target, node: nodeName };
        if (ready || !found.has(key)) found.set(key, { backend, ready, zone });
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
