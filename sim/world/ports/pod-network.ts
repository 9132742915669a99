// The pod network port of the simulator: a node's plan, and the addresses that it hands out.

import { formatAddress, parseAddress, subnetAround } from '../../../cluster/objects/values/ipv4.ts';
import { mergeRanges, rangesContain } from '../../../cluster/objects/values/address-ranges.ts';
import { defaultNetworkConfig, networkConfigObject } from '../../../cluster/objects/network/network-config.ts';
import type { Lan } from '../../../cluster/objects/network/node-lans.ts';
import type { WireguardHost } from '../../../cluster/objects/network/node-wireguard.ts';
import type { NetworkPlan, PodNetworkPort } from '../../../cluster/ports/pod-network.ts';
import type { NewConfigMap } from '../../../cluster/objects/network/network-config.ts';

export interface SimPodNetwork {
  readonly port: PodNetworkPort;
  /** The plan in force. It outlives the peer, but not a power failure. */
  plan(): NetworkPlan | null;
  /**
   * Null while the node has no subnet or no free address. Unlike the real adapter, this gives every new sandbox
   * a new address, which is the harder case for the kubelet and the endpoints.
   */
  allocate(inUse: ReadonlySet<string>): string | null;
  /**
   * Opens a connection from this node to a pod's address or a member's API. Like a real pod's socket, it survives a
   * restart of the Shoal peer.
   */
  connect(ip: string, onEnded?: () => void): SimConnection;
  /** Whether this node has an open connection to the address. */
  isConnectedTo(ip: string): boolean;
  powerOff(): void;
}

export interface SimConnection {
  readonly ip: string;
  state: 'open' | 'ended' | 'refused';
  /** Its owner has closed it. */
  close(): void;
}

/** Has room for 16,384 nodes. */
export const simNetworkConfigFor = (backend = defaultNetworkConfig.backend): NewConfigMap =>
  networkConfigObject({ ...defaultNetworkConfig, clusterCIDR: '100.64.0.0/10', backend });

export const simNetworkConfig = simNetworkConfigFor();

/** A node on a real host serves DNS on its bridge, and reports the ports that the host's programs listen on. */
const onRealHost = { usesBridge: () => true, listeningPorts: () => ['22/TCP', '6005/TCP'] };

export function createSimPodNetwork(hasHost = false): SimPodNetwork {
  let plan: NetworkPlan | null = null,
    next = 0;
  let refused: readonly string[] = [];
  const open = new Map<SimConnection, (() => void) | undefined>();

  function end(isLost: (ip: string) => boolean): void {
    for (const [connection, onEnded] of open) {
      if (!isLost(connection.ip)) continue;
      connection.state = 'ended';
      open.delete(connection);
      onEnded?.();
    }
  }

  return {
    port: {
      configure(given) {
        plan = given;
      },
      lans: () => lansIn(plan),
      wireguard: () => wireguardIn(plan),
      connections: {
        end(lost) {
          const merged = open.size === 0 ? [] : mergeRanges(lost);
          end((ip) => rangesContain(merged, ip));
        },
        endToApi(server) {
          end((ip) => ip === server.ip);
        },
        refuse(ips) {
          refused = ips;
        },
      },
      ...(hasHost && onRealHost),
    },
    plan: () => plan,
    allocate(inUse) {
      const subnet = plan?.self?.subnet;
      if (!subnet) return null;
      const usable = subnet.size - 3;
      for (let tries = 0; tries < usable; tries++) {
        const ip = formatAddress(subnet.base + 2 + (next++ % usable));
        if (!inUse.has(ip)) return ip;
      }
      return null;
    },
    connect(ip, onEnded) {
      const close = (): void => void open.delete(connection);
      const connection: SimConnection = { ip, state: refused.includes(ip) ? 'refused' : 'open', close };
      if (connection.state === 'open') open.set(connection, onEnded);
      return connection;
    },
    isConnectedTo: (ip) => open.keys().some((connection) => connection.ip === ip),
    powerOff() {
      plan = null;
      refused = [];
      end(() => true);
    },
  };
}

/** Each host is on the /16 around its address. Only floating addresses and the choice of paths depend on that here. */
function lansIn(plan: NetworkPlan | null): readonly Lan[] | null {
  const address = plan?.self?.address ?? '',
    number = parseAddress(address);
  if (number === null || (plan?.config?.virtualIP ?? plan?.config?.loadBalancerRange ?? plan?.routing) === undefined)
    return null;
  return [{ range: subnetAround(number, 16), address }];
}

/** The key only has to be well formed, and different for each node. */
function wireguardIn(plan: NetworkPlan | null): WireguardHost | null {
  if (plan?.routing === undefined || plan.self === null) return null;
  return { publicKey: `${String(parseAddress(plan.self.address)).padStart(42, 'A')}A=`, problem: null, mtu: 1_440 };
}
