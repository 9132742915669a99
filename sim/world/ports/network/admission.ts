// The real adapter's limits on incoming connections. A peer works through its handshakes one at a time. When too
// many are pending, callers other than voters wait for their turn, and so do their messages.

import { connectionLimits } from '../../../../cluster/limits/connections.ts';

export interface Listener {
  /** When the handshakes accepted so far will be done. */
  busyUntilMs: number;
  readonly connected: ReadonlySet<unknown>;
}

/** Roughly the CPU time that the listening side spends on one TLS handshake. */
const handshakeMs = 10;

/** How long a new connection's first messages wait, or null if they are lost. */
export function admit(listener: Listener, isVoter: () => boolean, nowMs: number): number | null {
  const { handshakesMax, openMax, queuedWhileDiallingMs } = connectionLimits;
  if (listener.connected.size >= openMax) return null;
  const backlogMs = Math.max(0, listener.busyUntilMs - nowMs);
  const waitMs = backlogMs < handshakesMax * handshakeMs || isVoter() ? 0 : backlogMs;
  if (waitMs > queuedWhileDiallingMs) return null;
  listener.busyUntilMs = nowMs + backlogMs + handshakeMs;
  return waitMs;
}
