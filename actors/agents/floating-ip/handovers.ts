// Remembers which node held each address before this one, so that its open connections can go on through it.

import { objectKey } from '../../../cluster/ids.ts';
import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import { isVirtualIp } from '../../../cluster/objects/network/floating-ip.ts';
import type { FloatingIp } from '../../../cluster/objects/network/floating-ip.ts';
import { internalAddress } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { Handover } from '../../../cluster/ports/floating-ip.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import { peerOfNode } from './election.ts';

export interface Handovers {
  elected(record: FloatingIp, holder: string | undefined): void;
  /** Forgets all other addresses. */
  keep(addresses: ReadonlySet<string>): void;
  current(): readonly Handover[];
}

/** The API's connections end in the previous holder itself, and can't outlast its address. */
const ingressPorts = [80, 443];

export function createHandovers(services: PeerServices): Handovers {
  const holders = new Map<string, string>();
  const taken = new Map<string, { readonly node: string; readonly untilMs: number; readonly isVirtual: boolean }>();

  /** A dead node would swallow the packets, and clients would wait instead of reconnecting. */
  function addressIfAlive(name: string): string | null {
    const state = services.state(),
      peer = peerOfNode(state, name),
      node = get<Node>(state, objectKey(resources.nodes, '', name));
    return peer !== null && node !== null && services.liveness(peer).status === 'alive'
      ? (internalAddress(node) ?? null)
      : null;
  }

  return {
    elected(record, holder) {
      const { name: ip } = record.metadata,
        node = holders.get(ip);
      if (holder === undefined || holder === node) return;
      holders.set(ip, holder);
      taken.delete(ip);
      if (holder !== services.self.name || node === undefined || addressIfAlive(node) === null) return;
      taken.set(ip, { node, untilMs: services.nowMs() + floatingIpLimits.passOnMs, isVirtual: isVirtualIp(record) });
    },
    keep(addresses) {
      for (const known of [holders, taken]) for (const ip of known.keys()) if (!addresses.has(ip)) known.delete(ip);
    },
    current: () =>
      [...taken].flatMap(([ip, { node, untilMs, isVirtual }]) => {
        const from = services.nowMs() < untilMs ? addressIfAlive(node) : null;
        return from === null ? [] : { ip, from, ports: isVirtual ? ingressPorts : null };
      }),
  };
}
