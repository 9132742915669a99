// Picks backends for the user-space proxy: in turn, or the client's previous one under session affinity.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { contains } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { Backend, Route } from '../../../cluster/ports/traffic.ts';

export interface BalancedRoute extends Route {
  /** Clients outside these ranges are refused. */
  readonly sourceRanges?: readonly Subnet[] | null;
}

/** Returns null to refuse the client. */
export type Balancer = (route: BalancedRoute, client: string) => Backend | null;

export function createBalancer(): Balancer {
  /** Least recently seen first. */
  const sessions = new Map<string, { readonly backend: Backend; readonly untilMs: number }>();
  let turn = 0;
  return ({ backends, sourceRanges, affinitySeconds }, client) => {
    if (sourceRanges?.some((range) => contains(range, client)) === false) return null;
    const session = sessions.get(client),
      nowMs = performance.now();
    sessions.delete(client);
    const previous =
      session === undefined || session.untilMs < nowMs
        ? undefined
        : backends.find(({ ip, port }) => ip === session.backend.ip && port === session.backend.port);
    const backend = previous ?? backends[turn++ % backends.length];
    if (backend === undefined || affinitySeconds === undefined) return backend ?? null;
    sessions.set(client, { backend, untilMs: nowMs + affinitySeconds * 1000 });
    if (sessions.size > podNetworkLimits.affinityClientsMax) sessions.delete(sessions.keys().next().value ?? '');
    return backend;
  };
}
