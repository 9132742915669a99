// Chooses between a direct connection to one member and a relayed one. A relayed one lasts only until a direct one works.

import { backoffMs } from '../../../actors/core/backoff.ts';
import { relayLimits } from '../../../cluster/limits/relay.ts';
import type { Connection } from './types.ts';

export interface DiallerOptions {
  direct(): Promise<Connection>;
  /** Absent where no relays are used. */
  relayed?: ((attempt: number) => Promise<Connection>) | undefined;
  hangUp(connection: Connection): void;
  /** Makes one round trip on the connection. */
  answers(connection: Connection): Promise<boolean>;
  /** A quorum must not depend on a relay for long, so a voter is dialled directly more often. */
  isVoter?(): boolean;
}

export interface Dialler {
  /** Rejects with the reason why the direct dial failed. */
  dial(): Promise<Connection>;
  /** The member has let this peer in. */
  connected(connection: Connection): void;
  /** Called every `limits.linkTendMs`, with the member's open connections. */
  tend(open: readonly Connection[]): void;
}

export function createDialler({ direct, relayed, hangUp, answers, isVoter }: DiallerOptions): Dialler {
  let failingSinceMs: number | null = null,
    attempts = 0,
    wasRelayed = false,
    isChecking = false;
  let directFailures = 0,
    directAtMs = 0;
  const directRetryMs = (): number =>
    isVoter?.() === true
      ? relayLimits.voterRetryMs
      : backoffMs(directFailures, relayLimits.directRetryMsMin, relayLimits.directRetryMsMax);

  const throughRelay = (): Promise<Connection | null> =>
    relayed?.(attempts++).catch(() => null) ?? Promise.resolve(null);

  async function retryDirect(): Promise<void> {
    directAtMs = Infinity;
    const connection = await direct().catch(() => null);
    directFailures = connection?.direct === true ? 0 : directFailures + 1;
    directAtMs = performance.now() + directRetryMs();
  }

  /** A direct connection may be left over from before a power cut, so it must answer first. */
  async function leaveRelays(candidate: Connection, open: readonly Connection[]): Promise<void> {
    if (isChecking) return;
    isChecking = true;
    if (await answers(candidate)) for (const connection of open.filter((each) => !each.direct)) hangUp(connection);
    else candidate.abort(new Error('no answer'));
    isChecking = false;
  }

  return {
    dial() {
      const sinceMs = (failingSinceMs ??= performance.now());
      const directly = direct();
      const orDirectly = async (): Promise<Connection> => (await throughRelay()) ?? directly;
      // The relay of last time may be dead, so the direct dial doesn't wait for it.
      if (wasRelayed) return Promise.any([directly, orDirectly()]).catch(() => directly);
      return directly.catch(() => (performance.now() - sinceMs >= relayLimits.afterMs ? orDirectly() : directly));
    },
    connected(connection) {
      failingSinceMs = null;
      attempts = 0;
      // The direct dial may have failed only because it began before the member was back.
      if (!connection.direct && !wasRelayed) [directAtMs, directFailures] = [0, 0];
      wasRelayed = !connection.direct;
    },
    tend(open) {
      if (open.every((connection) => connection.direct)) return;
      const [newest] = open.filter((each) => each.direct).sort((a, b) => b.timeline.open - a.timeline.open);
      if (newest !== undefined) void leaveRelays(newest, open);
      else if (performance.now() >= directAtMs) void retryDirect();
    },
  };
}
