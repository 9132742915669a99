// Keeps the addresses that this node answers for in the kernel. The port takes all of them in each call, so changes
// and announcements that come together are passed on together.

import { setup } from 'xstate';
import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import type { FloatingIpPort, Handover } from '../../../cluster/ports/floating-ip.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';

export interface AddressHolder {
  /** Call when the addresses may have changed. */
  sync(): void;
  announce(ip: string): void;
  /** Drops all addresses but `kept`, which expire after so many seconds. */
  stop(kept: readonly string[], lifetimeSeconds: number): void;
}

export const holdingMachine = setup({
  types: { events: {} as { readonly type: 'changed' } },
  guards: { holdsAny: () => false },
  actions: { apply: () => undefined },
}).createMachine({
  id: 'address-renewal',
  initial: 'empty',
  states: {
    empty: { on: { changed: 'batching' } },
    batching: { after: { 0: 'applying' } },
    applying: { entry: 'apply', always: [{ guard: 'holdsAny', target: 'held' }, { target: 'empty' }] },
    held: { after: { [floatingIpLimits.renewMs]: 'applying' }, on: { changed: 'batching' } },
  },
});

/** `wanted` returns the addresses in order. */
export function createAddressHolder(
  services: PeerServices,
  port: FloatingIpPort,
  wanted: () => readonly string[],
  currentHandovers: () => readonly Handover[],
): AddressHolder {
  const { lifetimeSeconds } = floatingIpLimits;
  const due = new Set<string>();
  /** Null before the first call of the port, which also removes what an earlier run has left. */
  let applied: readonly string[] | null = null;

  function apply(): void {
    const addresses = wanted();
    const announce = addresses.filter((ip) => due.has(ip));
    due.clear();
    const handovers = currentHandovers();
    port.hold({ addresses, lifetimeSeconds, announce, ...(handovers.length > 0 && { handovers }) });
    const [before, after] = [new Set(applied), new Set(addresses)];
    for (const ip of before) if (!after.has(ip)) services.trace('floating-ip', 'released', { ip });
    for (const ip of after) if (!before.has(ip)) services.trace('floating-ip', 'acquired', { ip });
    applied = addresses;
  }

  const machine = holdingMachine.provide({ actions: { apply }, guards: { holdsAny: () => wanted().length > 0 } });
  const actor = startRoot(machine, { id: 'floating-ips/renewal', clock: services.clock });

  return {
    sync() {
      const addresses = wanted();
      // What the last run has left stays until this one holds something or has caught up.
      if (applied === null && addresses.length === 0 && services.isStale?.() === true) return;
      if (addresses.join() !== applied?.join()) actor.send({ type: 'changed' });
    },
    announce(ip) {
      due.add(ip);
      actor.send({ type: 'changed' });
    },
    stop(addresses, seconds) {
      actor.stop();
      if (applied?.length) port.hold({ addresses, lifetimeSeconds: seconds, announce: [] });
    },
  };
}
