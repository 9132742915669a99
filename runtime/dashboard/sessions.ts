// Signs browsers in. A link carries a one-time code, which the page trades for a session key. The key travels in a
// header: a cookie would also be sent to every other port of 127.0.0.1, where pods serve their own pages.

import { hash, randomBytes } from 'node:crypto';
import { dashboardLimits } from '../../cluster/limits/dashboard.ts';

export interface Sessions {
  /** The code for a link. It stays the same until it is used or expires. */
  code(): string;
  /** Returns a session key, or null if the code is wrong, used or expired. */
  redeem(code: string): string | null;
  has(key: string): boolean;
}

const newSecret = (): string => randomBytes(16).toString('hex');
/** Secrets are compared by digest, so timing reveals nothing about them. */
const digest = (secret: string): string => hash('sha256', secret);

export function createSessions(nowMs: () => number = Date.now): Sessions {
  let link = { code: '', expiresMs: -Infinity };
  let keys: string[] = [];
  return {
    code() {
      if (nowMs() >= link.expiresMs) link = { code: newSecret(), expiresMs: nowMs() + dashboardLimits.signInLinkMs };
      return link.code;
    },
    redeem(code) {
      if (nowMs() >= link.expiresMs || digest(code) !== digest(link.code)) return null;
      link.expiresMs = -Infinity;
      const key = newSecret();
      keys = [...keys, digest(key)].slice(-dashboardLimits.sessionsMax);
      return key;
    },
    has: (key) => keys.includes(digest(key)),
  };
}
