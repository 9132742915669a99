// Aborts the TCP connections to lost pods and API servers. It finds them in the conntrack table, and destroys their
// sockets on the host and in the host's pods. It spawns no process until an address is reported lost.

import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../cluster/error-message.ts';
import { podNetworkLimits } from '../../cluster/limits/pod-network.ts';
import { mergeRanges, rangeOfSubnet, rangesOfAddresses } from '../../cluster/objects/values/address-ranges.ts';
import type { AddressRange } from '../../cluster/objects/values/address-ranges.ts';
import { endingsOf, prefixesOf } from './connections/endings.ts';
import type { Surroundings } from './connections/endings.ts';
import { listFlows, resetFlowsTo } from './connections/flows.ts';
import type { Address, Flow, SocketPair } from './connections/flows.ts';
import { endSockets } from './connections/sockets.ts';
import type { OpenNamespace } from './podnetwork/sandboxes.ts';

export interface ConnectionEnder {
  end(lost: readonly AddressRange[]): void;
  endToApi(server: Address): void;
  /** Records which sandbox currently has the address `ip`. */
  track(ip: string, open: OpenNamespace): void;
  sandboxAt(ip: string): OpenNamespace | undefined;
  /** Discards pending work. After a restart, the peer finds the remaining connections again. */
  close(): void;
}

export function createConnectionEnder(
  surroundings: () => Surroundings,
  warn: (message: string) => void,
): ConnectionEnder {
  /** `sandboxes` and `postponed` are keyed by pod IP, so the size of the node's subnet bounds them. */
  const sandboxes = new Map<string, OpenNamespace>();
  /** Sockets to destroy once the engine has listed their sandbox, as after a restart of the peer. */
  const postponed = new Map<string, readonly SocketPair[]>();
  /** Lost addresses whose conntrack entries still need `resetFlowsTo`. */
  const toReset = new Set<string>();
  let queued: readonly AddressRange[] = [];
  /** Keyed by address and port, so the number of members bounds it. */
  const queuedApiServers = new Map<string, Address>();
  let isSweeping = false;
  let isResetting = false;
  let isClosed = false;

  const complain = (error: unknown): void =>
    warn(`can't end connections to pods that are gone (run \`shoal doctor\`): ${messageOf(error)}`);

  function queueApiServer(server: Address): void {
    queuedApiServers.set(`${server.ip}:${server.port}`, server);
  }

  async function sweepQueued(): Promise<void> {
    isSweeping = true;
    let failures = 0;
    while (queued.length > 0 || queuedApiServers.size > 0) {
      const lost = mergeRanges(queued);
      const apiServers = [...queuedApiServers.values()];
      queued = [];
      queuedApiServers.clear();
      try {
        await sweep(lost, apiServers);
        failures = 0;
      } catch (error) {
        complain(error);
        failures += 1;
        if (failures < podNetworkLimits.sweepAttemptsMax && !isClosed) {
          queued = [...queued, ...lost];
          for (const server of apiServers) queueApiServer(server);
        }
      }
      await pause(podNetworkLimits.sweepPauseMs, undefined, { ref: false });
    }
    isSweeping = false;
  }

  async function sweep(lost: readonly AddressRange[], apiServers: readonly Address[]): Promise<void> {
    const around = surroundings();
    const apiHosts = rangesOfAddresses(apiServers.map(({ ip }) => ip));
    const flows = await flowsNear([...lost, ...apiHosts], around);
    const endings = endingsOf(flows, lost, around, apiServers);
    await endSockets(null, endings.onHost).catch(complain);
    for (const [ip, sockets] of endings.inPods) await endInPod(ip, sockets).catch(complain);
    // Change the conntrack entries last, because the RSTs from the destroyed sockets are routed by those entries.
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

  /**
   * Works through `toReset`. Runs apart from the sweeps, because each address needs full scans of the conntrack table.
   */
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
    endToApi(server) {
      if (isClosed) return;
      queueApiServer(server);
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
      queuedApiServers.clear();
      toReset.clear();
    },
  };
}

/**
 * Lists connections that may involve a lost address. Pod IPv6 is node-local, so it is read only if a local pod is lost.
 */
async function flowsNear(lost: readonly AddressRange[], { podSubnet, ipv6Prefix }: Surroundings): Promise<Flow[]> {
  const flows = await listFlows('ipv4', prefixesOf(lost));
  if (podSubnet === null || ipv6Prefix === null) return flows;
  const own = rangeOfSubnet(podSubnet);
  const isLocal = lost.some(({ first, last }) => first <= own.last && last >= own.first);
  return isLocal ? [...flows, ...(await listFlows('ipv6', [`${ipv6Prefix.split(':')[0]}:`]))] : flows;
}
