// Keeps the addresses that this node answers for in the kernel, and announces them on the LAN.

import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import type { FloatingIpPort } from '../../../cluster/ports/floating-ip.ts';
import type { PeerServices } from '../../core/services.ts';

export interface AddressHolder {
  /**
   * `elected` are the addresses that this node should have. Of the others, it keeps those in `yielded` for a moment,
   * so that there is no gap before their next holder has noticed.
   */
  update(elected: readonly string[], yielded: ReadonlySet<string>): void;
  /** Another node may have claimed this node's addresses in the meantime. */
  announceAgain(): void;
  addresses(): readonly string[];
  /** Drops all addresses but `kept`, which stay for long enough to restart the peer. */
  stop(kept: readonly string[]): void;
}

interface Held {
  /** When the address is to be announced, in ascending order. */
  announceAtMs: readonly number[];
  /** Set once it has been yielded. */
  dropAtMs: number | null;
}

export function createAddressHolder(services: PeerServices, port: FloatingIpPort): AddressHolder {
  const { announceAfterMs, lifetimeSeconds, overlapMs, renewMs, restartLifetimeSeconds } = floatingIpLimits;
  const held = new Map<string, Held>();
  const addresses = (): readonly string[] => [...held.keys()].sort();
  const announcements = (): readonly number[] => announceAfterMs.map((ms) => services.nowMs() + ms);
  /** Null before the first call of the port, which also removes what an earlier run has left. */
  let applied: string | null = null;
  let renewedAtMs = -Infinity,
    timer: unknown = null;

  function sync(): void {
    const nowMs = services.nowMs(),
      announce: string[] = [];
    for (const [ip, entry] of held) {
      if (entry.dropAtMs !== null && entry.dropAtMs <= nowMs) drop(ip);
      else if (entry.announceAtMs.some((atMs) => atMs <= nowMs)) announce.push(ip);
      entry.announceAtMs = entry.announceAtMs.filter((atMs) => atMs > nowMs);
    }
    const isDue = held.size > 0 && nowMs >= renewedAtMs + renewMs;
    // What the last run has left stays until this one holds something or has caught up.
    const isUndecided = applied === null && held.size === 0 && services.isStale?.() === true;
    if (!isUndecided && (isDue || announce.length > 0 || addresses().join() !== applied)) {
      port.hold({ addresses: addresses(), lifetimeSeconds, announce });
      applied = addresses().join();
      renewedAtMs = nowMs;
    }
    const deadlines = [...held.values()].map(({ announceAtMs, dropAtMs }) => dropAtMs ?? announceAtMs[0] ?? Infinity);
    disarm();
    if (held.size > 0) timer = services.clock.setTimeout(sync, Math.min(renewedAtMs + renewMs, ...deadlines) - nowMs);
  }

  function drop(ip: string): void {
    held.delete(ip);
    services.trace('floating-ip', 'released', { ip });
  }

  function disarm(): void {
    if (timer !== null) services.clock.clearTimeout(timer);
    timer = null;
  }

  return {
    addresses,
    update(elected, yielded) {
      const wanted = new Set(elected);
      for (const [ip, entry] of held) {
        if (wanted.has(ip)) continue;
        if (yielded.has(ip))
          held.set(ip, { announceAtMs: [], dropAtMs: entry.dropAtMs ?? services.nowMs() + overlapMs });
        else drop(ip);
      }
      for (const ip of elected) {
        if (!held.has(ip)) services.trace('floating-ip', 'acquired', { ip });
        if (held.get(ip)?.dropAtMs !== null) held.set(ip, { announceAtMs: announcements(), dropAtMs: null });
      }
      sync();
    },
    announceAgain() {
      for (const entry of held.values()) {
        // Changes come in bursts. One that follows another closely waits for the announcement that is due next.
        const [nextMs = Infinity] = entry.announceAtMs,
          isSoon = nextMs - services.nowMs() <= announceAfterMs[1];
        if (entry.dropAtMs === null)
          entry.announceAtMs = isSoon ? [nextMs, ...announcements().slice(1)] : announcements();
      }
      sync();
    },
    stop(kept) {
      disarm();
      if (held.size > 0) port.hold({ addresses: kept, lifetimeSeconds: restartLifetimeSeconds, announce: [] });
      held.clear();
    },
  };
}
