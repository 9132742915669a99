// Chooses between a direct connection to one member and a relayed one. A relayed one lasts only until a direct one works.

import { backoffMs } from '../../../actors/core/backoff.ts';
import { limits } from '../../../cluster/limits.ts';
import { relayLimits } from '../../../cluster/limits/relay.ts';
import type { Connection } from './types.ts';

export interface DiallerOptions {
  direct(): Promise<Connection>;
  /** Absent where no relays are used. */
  relayed?: ((attempt: number) => Promise<Connection>) | undefined;
  hangUp(connection: Connection): void;
}

export interface Dialler {
  /** Rejects with the reason why the direct dial failed. */
  dial(): Promise<Connection>;
  /** The member has let this peer in. */
  connected(connection: Connection): void;
  /** Called every `limits.linkTendMs`, with the member's open connections. */
  tend(open: readonly Connection[]): void;
}

export function createDialler({ direct, relayed, hangUp }: DiallerOptions): Dialler {
  let failingSinceMs: number | null = null,
    attempts = 0,
    wasRelayed = false;
  let directFailures = 0,
    directAtMs = 0;
  const directRetryMs = (): number =>
    backoffMs(directFailures + 1, relayLimits.directRetryMsMin, relayLimits.directRetryMsMax);

  const throughRelay = (): Promise<Connection | null> =>
    relayed?.(attempts++).catch(() => null) ?? Promise.resolve(null);

  async function retryDirect(): Promise<void> {
    directAtMs = Infinity;
    const connection = await direct().catch(() => null);
    directFailures = connection?.direct === true ? 0 : directFailures + 1;
    directAtMs = performance.now() + directRetryMs();
  }

  return {
    async dial() {
      const sinceMs = (failingSinceMs ??= performance.now());
      const first = wasRelayed ? await throughRelay() : null;
      return (
        first ??
        direct().catch(async (error: unknown) => {
          const isDue = !wasRelayed && performance.now() - sinceMs >= relayLimits.afterMs;
          return (isDue ? await throughRelay() : null) ?? Promise.reject(error);
        })
      );
    },
    connected(connection) {
      failingSinceMs = null;
      attempts = 0;
      if (!connection.direct && !wasRelayed) directAtMs = performance.now() + directRetryMs();
      wasRelayed = !connection.direct;
    },
    tend(open) {
      if (open.every((connection) => connection.direct)) return;
      const directSinceMs = Math.max(
        ...open.filter((connection) => connection.direct).map(({ timeline }) => timeline.open),
      );
      if (directSinceMs === -Infinity) return performance.now() >= directAtMs ? void retryDirect() : undefined;
      for (const connection of open.filter((each) => !each.direct)) {
        // An older direct connection may be dead, which takes its link this long to notice.
        const { open: sinceMs } = connection.timeline;
        if (directSinceMs >= sinceMs || Date.now() - sinceMs > limits.streamSilenceMsMax + limits.keepaliveMs)
          hangUp(connection);
      }
    },
  };
}
