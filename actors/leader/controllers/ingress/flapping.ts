// Remembers the Services whose pods keep losing their readiness. Each such change would renew Traefik's connections, and
// with them reset the rate limits and the counts of open requests of every project's sites.

import { keptConnectionLimits } from '../../../../cluster/limits/kept-connections.ts';
import type { EndpointSlice } from '../../../../cluster/objects/types.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { PeerServices } from '../../../core/services.ts';

export interface Flapping {
  /** One of the Service's pods has just lost its readiness. */
  record(key: string): void;
  /** `reviewMs` is the time until the Service's record ends. Ask again then, which also frees it. */
  verdictOn(key: string): { readonly isFlapping: boolean; readonly reviewMs?: number };
}

const { oneFailureMs, steadyMs } = keptConnectionLimits;

export function trackFlapping(services: Pick<PeerServices, 'nowMs' | 'isBacklogged'>): Flapping {
  const failures = new Map<string, { readonly firstMs: number; readonly lastMs: number }>();
  return {
    record(key) {
      // The loss of many nodes looks the same, and would cost two writes for each site.
      if (services.isBacklogged?.() === true) return;
      failures.set(key, { firstMs: failures.get(key)?.firstMs ?? services.nowMs(), lastMs: services.nowMs() });
    },
    verdictOn(key) {
      const { firstMs = 0, lastMs = -Infinity } = failures.get(key) ?? {};
      const reviewMs = lastMs + steadyMs - services.nowMs();
      if (reviewMs > 0) return { isFlapping: lastMs - firstMs > oneFailureMs, reviewMs };
      failures.delete(key);
      return { isFlapping: false };
    },
  };
}

/** Whether, in this change of an EndpointSlice, a pod that is meant to stay has lost its readiness. */
export function losesReadiness({ object, previous }: Change): boolean {
  const { endpoints: before = [] } = (previous ?? {}) as Partial<EndpointSlice>;
  const wereReady = new Set(
    before.flatMap(({ addresses, conditions }) => (conditions?.ready === false ? [] : addresses)),
  );
  return ((object as EndpointSlice).endpoints ?? []).some(
    ({ addresses, conditions }) =>
      conditions?.ready === false && conditions.terminating !== true && addresses.some((ip) => wereReady.has(ip)),
  );
}
