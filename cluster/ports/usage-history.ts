// The port through which a node keeps samples of its use on its own disk.

import type { Period, Point } from '../protocol/usage-history.ts';

export interface UsageHistoryPort {
  /** Has no reply. A reading that can't be stored leaves a gap. */
  record(reading: UsageReading): void;
  /** Replies with the scope's points as JSON, or with null if they can't be read now. */
  read(op: string, scope: string, period: Period, nowWallMs: number): void;
}

/** The reply to `read`, or news from a `record`: the backends whose visitors Traefik turned away since the last one. */
export type UsageHistoryEvent = string | null | { readonly fullBackends: readonly string[] };

export interface UsageReading {
  readonly atMs: number;
  /** The time since the last reading. */
  readonly observedMs: number;
  readonly scopes: ReadonlyMap<string, Point['series']>;
  /** The sandboxes of this node's Traefik, whose counts of requests the adapter adds. */
  readonly proxies: readonly string[];
  /** By Traefik's name for a site's backend, whose requests those are. */
  readonly sites: ReadonlyMap<string, { readonly scope: string; readonly series: string }>;
}
