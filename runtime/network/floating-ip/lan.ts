// Carries out the calls of the floating IP port on this host's LANs.

import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import type { FloatingIpSupport } from '../../../cluster/objects/network/floating-ip.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { FloatingIpReply, Handover, Holding } from '../../../cluster/ports/floating-ip.ts';
import { run } from '../../host/command.ts';
import { handoverTable } from '../../host/interfaces.ts';
import { addressCommands, interfaceAddresses, lanDeviceOf, runAddressCommands } from './addresses.ts';
import { announce, arpingProblem, probeAddress } from './arp.ts';

export interface LanOptions {
  readonly hostIP: string;
  /** The peer relays traffic itself, because it can't use the kernel. */
  readonly isLimited: boolean;
  /** Whether the API and the peers' port are served on every address of the host. */
  readonly listensEverywhere: boolean;
}

export interface LanAddresses {
  hold(holding: Holding): void;
  probe(ip: string): Promise<FloatingIpReply>;
  inspect(): Promise<FloatingIpSupport>;
  settled(): Promise<void>;
}

export const listenProblem = 'its --api-host or --listen names one address, not 0.0.0.0';

/** Why a node with these settings can't hold any address, or null. */
export async function hostProblem({
  hostIP,
  isLimited,
}: Omit<LanOptions, 'listensEverywhere'>): Promise<string | null> {
  if (isLoopback(hostIP)) return 'it has only a loopback address';
  if (isLimited) return 'its networking is limited (it needs root on Linux, nftables and iproute2)';
  return arpingProblem();
}

export function openLan(options: LanOptions): LanAddresses {
  const { hostIP, isLimited, listensEverywhere } = options;
  /** Only the newest call waits, but it inherits the announcements of those that it replaces. */
  let waiting: Holding | null = null,
    work = Promise.resolve();
  let failure: { readonly message: string; readonly atMs: number } | null = null,
    isEquipped = false;

  /** Null until the first call, which also removes what an earlier run has left. */
  let loaded: string | null = null,
    rules = Promise.resolve();

  /** Without these rules a move only breaks connections, so a failure doesn't keep the address from moving. */
  async function passOn({ handovers = [] }: Holding, devices: ReadonlyMap<string, string>): Promise<void> {
    const wanted = handovers.flatMap((each) => {
      const device = devices.get(each.ip);
      return device === undefined ? [] : { ...each, device };
    });
    if (JSON.stringify(wanted) === loaded) return;
    loaded = JSON.stringify(wanted);
    rules = rules.then(() => loadHandovers(wanted)).catch(() => undefined);
    // New rules must be there before the first packet. A removal must not delay a failover.
    if (wanted.length > 0) await rules;
  }

  async function apply(): Promise<void> {
    const holding = waiting,
      present = interfaceAddresses();
    waiting = null;
    if (holding === null) return;
    // An address that the host has been given since it was checked is not Shoal's to shorten or delete.
    const foreign = new Set(present.filter(({ isFloating }) => !isFloating).map(({ ip }) => ip));
    const wanted = new Map(
      holding.addresses.flatMap((ip) => {
        const device = foreign.has(ip) ? undefined : lanDeviceOf(ip, hostIP, present);
        return device === undefined ? [] : [[ip, device] as const];
      }),
    );
    await passOn(holding, wanted);
    const error = await runAddressCommands(addressCommands(wanted, holding.lifetimeSeconds, present));
    const added = new Set(interfaceAddresses().map(({ ip }) => ip));
    // A deletion fails too, if the address has just expired.
    if (error !== null && [...wanted.keys()].some((ip) => !added.has(ip)))
      failure = { message: error, atMs: performance.now() };
    const announced = new Map([...wanted].filter(([ip]) => holding.announce.includes(ip)));
    if (announced.size > 0) void announce(announced);
  }

  return {
    hold(holding) {
      if (isLimited || isLoopback(hostIP)) return;
      if (waiting === null) work = work.then(apply);
      waiting = { ...holding, announce: [...new Set([...(waiting?.announce ?? []), ...holding.announce])] };
    },
    probe: (ip) => probeAddress(ip, hostIP),
    async inspect() {
      const problem = isEquipped ? null : await hostProblem(options);
      isEquipped = problem === null;
      if (problem !== null) return { problem };
      if (failure !== null && performance.now() - failure.atMs < floatingIpLimits.failureMemoryMs) {
        return { problem: `it can't add an address: ${failure.message}` };
      }
      return listensEverywhere ? {} : { apiProblem: listenProblem };
    },
    settled: () => work.then(() => rules),
  };
}

const table = `ip ${handoverTable}`;

/** A packet that is passed on gets this time to live, so one that comes back is not passed on again, but reset. */
const ttl = 8;

/**
 * Keeps connections alive when an address moves between live nodes. Only the previous holder knows where they lead, so
 * the new one passes it the packets of TCP connections that it has never seen. Replies go straight to the client.
 * Each call replaces the rules. Without any, it leaves no table.
 */
async function loadHandovers(handovers: readonly (Handover & { readonly device: string })[]): Promise<void> {
  const rules = handovers.map(
    ({ ip, from, ports, device }) =>
      `add rule ${table} prerouting iifname "${device}" ip daddr ${ip} ip ttl > ${ttl} ` +
      `${ports === null ? '' : `tcp dport { ${ports.join(', ')} } `}tcp flags & syn == 0 ct state new,invalid ` +
      `ip ttl set ${ttl} dup to ${from} device "${device}" drop`,
  );
  // After connection tracking, and before NAT.
  const chain = `add chain ${table} prerouting { type filter hook prerouting priority -190; }`;
  const additions = rules.length === 0 ? [] : [`add table ${table}`, chain, ...rules];
  await run('nft', ['-f', '-'], [`add table ${table}`, `delete table ${table}`, ...additions]);
}
