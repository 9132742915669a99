// The floating IP port of the simulator: one LAN, the addresses that each host answers for, and a client's ARP cache.

import type { PeerId } from '../../../cluster/ids.ts';
import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import type { FloatingIpPort, FloatingIpReply } from '../../../cluster/ports/floating-ip.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';
import type { SimScheduler } from './heap.ts';

export interface SimLan {
  /** For a new process on the host. What earlier ones held stays until it expires. */
  open(host: SimLanHost, deliver: (event: HostEvent<'floatingIp'>) => void): FloatingIpPort;
  powerOff(name: string): void;
  heldBy(name: string): readonly string[];
  /** The host that a client's packets for this address reach, or null if they are lost. */
  reached(ip: string): string | null;
  /** Addresses of hosts outside the cluster. */
  readonly foreign: Set<string>;
}

export interface SimLanHost {
  readonly name: string;
  readonly id: PeerId;
}

/** A printer that is always on. */
export const printerAddress = '10.0.200.2';
export const foreignMac = '02:00:00:00:00:01';

export function createSimLan(scheduler: SimScheduler, passes: (from: PeerId, to: PeerId) => boolean): SimLan {
  const hosts = new Map<string, { readonly id: PeerId; addresses: readonly string[]; untilMs: number }>();
  /** The client never asks again, so only an announcement corrects an entry. */
  const arpCache = new Map<string, string>();
  const foreign = new Set([printerAddress]);

  function heldBy(name: string): readonly string[] {
    const host = hosts.get(name);
    return host !== undefined && scheduler.nowMs() < host.untilMs ? host.addresses : [];
  }

  /** A host that is cut off from all the others has lost its cable. Partial cuts leave it within the client's reach. */
  function isPlugged(name: string): boolean {
    const own = hosts.get(name),
      others = [...hosts.values()].filter((host) => host !== own);
    return own !== undefined && (others.length === 0 || others.some(({ id }) => passes(own.id, id)));
  }

  function probe(name: string, ip: string): FloatingIpReply {
    const rival = [...hosts.keys()].find((other) => other !== name && isPlugged(other) && heldBy(other).includes(ip));
    const usedBy = foreign.has(ip) ? foreignMac : rival;
    return usedBy === undefined ? { type: 'free' } : { type: 'in-use', usedBy };
  }

  return {
    heldBy,
    foreign,
    open({ name, id }, deliver) {
      const known = hosts.get(name),
        own = known?.id === id ? known : { id, addresses: [], untilMs: 0 };
      hosts.set(name, own);
      const reply = (op: string, afterMs: number, event: () => FloatingIpReply): void =>
        void scheduler.at(scheduler.nowMs() + afterMs, () =>
          deliver({ type: 'host', port: 'floatingIp', op, event: event() }),
        );
      return {
        hold({ addresses, lifetimeSeconds, announce }) {
          Object.assign(own, { addresses, untilMs: scheduler.nowMs() + lifetimeSeconds * 1_000 });
          for (const ip of announce) if (isPlugged(name)) arpCache.set(ip, name);
        },
        probe: (op, ip) => reply(op, floatingIpLimits.probeCount * 1_000, () => probe(name, ip)),
        inspect: (op) => reply(op, 1, () => ({ type: 'inspected', support: {} })),
      };
    },
    powerOff(name) {
      const host = hosts.get(name);
      if (host !== undefined) host.addresses = [];
    },
    reached(ip) {
      const name = arpCache.get(ip);
      return name !== undefined && isPlugged(name) && heldBy(name).includes(ip) ? name : null;
    },
  };
}
