// Sets up the paths that need more than a plain route: the WireGuard device, its routes and its firewall rules.

import { messageOf } from '../../../cluster/error-message.ts';
import { firstAddress } from '../../../cluster/objects/values/ipv4.ts';
import { trialAddress } from '../../../cluster/objects/network/node-network.ts';
import type { NetworkPlan } from '../../../cluster/ports/pod-network.ts';
import { runBatch } from '../../host/command.ts';
import type { TableObject } from '../nftables/table.ts';
import { isForeignRoute } from '../podnetwork/host.ts';
import type { HostLink, HostRoute } from '../podnetwork/host.ts';
import type { KernelNames } from '../podnetwork/names.ts';
import { ensureOverlayRoutes } from '../podnetwork/overlay-routes.ts';
import type { Topology } from '../podnetwork/topology.ts';
import { openDevice } from './device.ts';
import type { DeviceState, KeyPair } from './device.ts';
import { layoutOf } from './layout.ts';
import type { Layout } from './layout.ts';
import { tunnelObjects } from './rules.ts';

export interface Overlay {
  /** Removes everything if the plan needs none of it. */
  sync(input: OverlayInput): Promise<void>;
  /** Why the device doesn't work, or null. */
  problem(): string | null;
  rules(): readonly TableObject[];
  /** This node's address in the tunnel. Null while there is no device. */
  address(): string | null;
  /** Where this node answers trial probes. Null while it has none. */
  trialAddress(): string | null;
}

export interface HostInput {
  readonly plan: NetworkPlan;
  readonly topology: Topology;
  readonly links: readonly HostLink[];
  readonly routes: readonly HostRoute[];
}

export interface OverlayInput extends HostInput {
  readonly keys: KeyPair | null;
}

export function createOverlay(names: KernelNames, peerPort: number | undefined): Overlay {
  const device = openDevice(names.wireguard);
  let problem: string | null = null,
    address: string | null = null,
    onTrialAt: string | null = null;
  let rules: readonly TableObject[] = [];

  /** Returns what the device had before. Null if it isn't needed. */
  async function syncDevice(
    { plan, topology: { subnet, mtu }, links, keys }: OverlayInput,
    { peers }: Layout,
  ): Promise<DeviceState | null> {
    const found = links.find(({ name }) => name === names.wireguard);
    if (subnet === null || keys === null || peers.length === 0) {
      await runBatch('ip', found === undefined ? [] : [`link delete ${names.wireguard}`]);
      return null;
    }
    await device.ensureLink(firstAddress(subnet), mtu, found);
    const present = await device.read();
    await device.configure({ keys, peers, keepsAlive: plan.routing?.behindNat === true }, present);
    return present;
  }

  async function sync(input: OverlayInput): Promise<void> {
    const { plan, topology } = input;
    const closesRange =
      plan.routing?.backend === 'wireguard' || topology.detours.some(({ path }) => path.way !== 'direct');
    const routers = input.routes.filter(isForeignRoute).flatMap(({ via }) => via ?? []);
    const layoutWith = (endpoints: readonly string[]): Layout =>
      layoutOf({
        names,
        topology,
        podRanges: closesRange ? topology.podRanges : [],
        outside: new Set([...routers, ...endpoints]),
      });
    const draft = layoutWith([]);
    rules = draft.encrypted.length === 0 ? [] : tunnelObjects(names.wireguard, draft, peerPort);
    let present: DeviceState | null = null;
    try {
      present = await syncDevice(input, draft);
      problem = null;
    } catch (error) {
      problem = messageOf(error);
    }
    const endpoints = [...draft.peers, ...(present?.peers.values() ?? [])].flatMap(
      ({ endpoint }) => endpoint?.split(':')[0] ?? [],
    );
    // A device that only failed to answer still carries traffic.
    const isUp =
      present !== null || (problem !== null && input.links.some(({ name, up }) => name === names.wireguard && up));
    const routes = layoutWith(endpoints).routes.filter((route) => isUp || route.device !== names.wireguard);
    await ensureOverlayRoutes(names, routes);
    address = isUp && topology.subnet !== null ? firstAddress(topology.subnet) : null;
    onTrialAt = routes.some(({ type }) => type === 'local') ? trialAddress(topology.subnet) : null;
    if (problem !== null) throw new Error(problem);
  }

  return { sync, problem: () => problem, rules: () => rules, address: () => address, trialAddress: () => onTrialAt };
}
