// Ends the TCP connections to lost pod addresses: it finds them in the kernel's connection table, and ends their sockets
// on the host and in its pods. It starts no process until it is told of a lost address.

import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../cluster/error-message.ts';
import { podNetworkLimits } from '../../cluster/limits/pod-network.ts';
import { mergeRanges, rangeOfSubnet } from '../../cluster/objects/values/address-ranges.ts';
import type { AddressRange } from '../../cluster/objects/values/address-ranges.ts';
import { endingsOf, prefixesOf } from './connections/endings.ts';
import type { Surroundings } from './connections/endings.ts';
import { listFlows, resetFlowsTo } from './connections/flows.ts';
import type { Flow, SocketPair } from './connections/flows.ts';
import { endSockets } from './connections/sockets.ts';
import type { OpenNamespace } from './podnetwork/sandboxes.ts';

export interface ConnectionEnder {
  end(lost: readonly AddressRange[]): void;
  /** Records the sandbox that has an address now. */
  track(ip: string, open: OpenNamespace): void;
  sandboxAt(ip: string): OpenNamespace | undefined;
  /** Drops what is left to do. The peer's next run finds those connections again. */
  close(): void;
}

export function createConnectionEnder(
  surroundings: () => Surroundings,
  warn: (message: string) => void,
): ConnectionEnder {
  /** These two have at most one entry for each address of the subnet. */
  const sandboxes = new Map<string, OpenNamespace>();
  /** Sockets in sandboxes that the engine has yet to list, as after a restart of the peer. */
  const postponed = new Map<string, readonly SocketPair[]>();
  /** Lost addresses whose entries in the connection table have yet to be changed. */
  const toReset = new Set<string>();
  let queued: readonly AddressRange[] = [];
  let isSweeping = false;
  let isResetting = false;
  let isClosed = false;

  const complain = (error: unknown): void =>
    warn(`can't end connections to pods that are gone (run \`shoal doctor\`): ${messageOf(error)}`);

  async function sweepQueued(): Promise<void> {
    isSweeping = true;
    let failures = 0;
    while (queued.length > 0) {
      const lost = mergeRanges(queued);
      queued = [];
      try {
        await sweep(lost);
        failures = 0;
      } catch (error) {
        complain(error);
        failures += 1;
        if (failures < podNetworkLimits.sweepAttemptsMax && !isClosed) queued = [...queued, ...lost];
      }
      await pause(podNetworkLimits.sweepPauseMs, undefined, { ref: false });
    }
    isSweeping = false;
  }

  async function sweep(lost: readonly AddressRange[]): Promise<void> {
    const around = surroundings();
    const endings = endingsOf(await flowsNear(lost, around), lost, around);
    await endSockets(null, endings.onHost).catch(complain);
    for (const [ip, sockets] of endings.inPods) await endInPod(ip, sockets).catch(complain);
    // This comes last, because the resets of the ended sockets need the entries on their way.
    for (const ip of endings.servers) toReset.add(ip);
    if (!isResetting) void resetRemaining();
  }

  async function endInPod(ip: string, sockets: readonly SocketPair[]): Promise<void> {
    const open = sandboxes.get(ip);
    if (open === undefined) {
      postponed.set(ip, [...(postponed.get(ip) ?? []), ...sockets].slice(-podNetworkLimits.postponedSocketsMax));
      return;
    }
    const namespace = await open();
    if (namespace !== null) await endSockets(namespace, sockets).finally(() => namespace.close());
  }

  /** Each address takes passes over the whole table, so this doesn't hold up the next sweep. */
  async function resetRemaining(): Promise<void> {
    isResetting = true;
    for (const ip of toReset) {
      toReset.delete(ip);
      await resetFlowsTo(ip);
    }
    isResetting = false;
  }

  return {
    end(lost) {
      if (isClosed) return;
      queued = [...queued, ...lost];
      if (queued.length > podNetworkLimits.flowFiltersMax) queued = mergeRanges(queued);
      if (!isSweeping) void sweepQueued();
    },
    track(ip, open) {
      sandboxes.set(ip, open);
      const sockets = postponed.get(ip);
      postponed.delete(ip);
      if (sockets !== undefined) endInPod(ip, sockets).catch(complain);
    },
    sandboxAt: (ip) => sandboxes.get(ip),
    close() {
      isClosed = true;
      queued = [];
      toReset.clear();
    },
  };
}

/** IPv6 stays within a node, so it matters only for this node's own pods. */
async function flowsNear(lost: readonly AddressRange[], { podSubnet, ipv6Prefix }: Surroundings): Promise<Flow[]> {
  const flows = await listFlows('ipv4', prefixesOf(lost));
  if (podSubnet === null || ipv6Prefix === null) return flows;
  const own = rangeOfSubnet(podSubnet);
  const isLocal = lost.some(({ first, last }) => first <= own.last && last >= own.first);
  return isLocal ? [...flows, ...(await listFlows('ipv6', [`${ipv6Prefix.split(':')[0]}:`]))] : flows;
}
