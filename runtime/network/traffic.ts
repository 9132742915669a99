// The adapter for the traffic and pod network ports.
//
// With root on Linux, the pod network and Services live in the kernel and outlive the peer. Otherwise a user-space
// relay serves node ports, and the log says what is missing.

import { join } from 'node:path';
import { sameContent } from '../../cluster/canonical.ts';
import { podNetworkLimits } from '../../cluster/limits/pod-network.ts';
import { isIpv4, isLoopback } from '../../cluster/objects/values/ipv4.ts';
import type { NetworkConfig } from '../../cluster/objects/network/network-config.ts';
import { probeAddress } from '../../cluster/objects/network/node-network.ts';
import type { Route, TrafficPort } from '../../cluster/ports.ts';
import type { NetworkPlan, PodNetworkPort } from '../../cluster/ports/pod-network.ts';
import { createConnectionEnder } from './connections.ts';
import { isConnected, isListening } from './connections/listening.ts';
import type { EngineReach } from './engine-reach.ts';
import type { Bridge } from './podnetwork/bridge.ts';
import { markRunning } from './podnetwork/cleanup.ts';
import { fails, isLinuxRoot } from '../host/command.ts';
import { hostAddresses, readRoutes } from './podnetwork/host.ts';
import { hostAddresses as reachableAddresses, labelledAddresses } from '../host/interfaces.ts';
import { replacingInBackground } from '../host/replace-file.ts';
import { openLeases } from './podnetwork/leases.ts';
import type { Leases } from './podnetwork/leases.ts';
import { dnsServerPort, kernelNames, tableName } from './podnetwork/names.ts';
import { createSandboxNetwork } from './podnetwork/sandboxes.ts';
import type { SandboxNetwork } from './podnetwork/sandboxes.ts';
import { contestedListeners, withoutConflicts } from './traffic/claims.ts';
import { rememberIsolation } from './traffic/departed.ts';
import { createHealthChecks } from './traffic/health-checks.ts';
import { Kernel } from './traffic/kernel.ts';
import { reportedPorts, watchListeners } from './podnetwork/listeners.ts';
import { createProxy } from './traffic/proxy.ts';
import { forAllowedClients, relayedRoutes } from './traffic/relay.ts';
import { usablePods, usableRoutes } from './traffic/usable.ts';
import { createWireguard } from './wireguard.ts';
import type { TrialSite } from './paths/trials.ts';

export interface TrafficOptions {
  /** Names this peer's own table, so that peers on one machine don't get into each other's. */
  readonly owner: string;
  readonly hostIP: string;
  readonly lacksHairpin?: boolean;
  readonly log: (line: string) => void;
  /** The TCP ports that the peer listens on, which are never redirected. */
  readonly reservedPorts?: readonly number[];
  /** The one among them for other peers. */
  readonly peerPort?: number;
  /** The data directory, for the node's WireGuard key. */
  readonly dir?: string | undefined;
  /** Absent or null if no Docker engine is used, or none answers. */
  readonly engine?: EngineReach | null;
  /** The network flags that the peer was given. The cluster's stored settings win, with a warning. */
  readonly requested?: Partial<NetworkConfig>;
}

export interface Traffic extends TrafficPort, PodNetworkPort {
  /** Whether this process can connect to the addresses of its pods. */
  readonly reachesPods: boolean;
  /** Whether a pod of this node listens on any port, or has a client there. Null if that can't be told, as in relay mode. */
  listens(podIP: string, isInUse?: boolean): Promise<boolean | null>;
  /** Whether a pod of this node has a TCP connection to one of the addresses. Null if that can't be told. */
  isConnected(podIP: string, ips: readonly string[]): Promise<boolean | null>;
  /** Resolves once the routes last given to `apply` are in force, to false if they can't be loaded. */
  areRoutesInForce(): Promise<boolean>;
  /** The peer relays traffic itself, because it can't use the kernel. */
  readonly isLimited: boolean;
  /** For a runtime whose sandboxes have network namespaces. Leases are kept in `dir`. Null in relay mode. */
  openBridge(dir: string): SandboxNetwork | null;
  /** The pod bridge, once it is up. */
  bridge(): Bridge | null;
  /** Where this node answers trial probes. Null while no path is on trial. */
  trialSite(): TrialSite | null;
  /** This node's address on the pod network, if it is behind NAT and other nodes reach it only there. */
  addressBehindNat(): string | null;
  /**
   * Calls back when the node's address on the bridge can be bound, and again if it changes. DNS queries to that
   * address arrive at `dnsPort`.
   */
  onGateway(listener: (ip: string, dnsPort: number) => void): void;
  close(): Promise<void>;
}

export function createTraffic(options: TrafficOptions): Traffic {
  const { owner, hostIP, log, reservedPorts = [], engine = null, requested = {}, lacksHairpin = false } = options;
  const warn = warnOnce(log), onLoopback = isLoopback(hostIP), limitation = relayNotice(engine);
  if (limitation !== null) log(limitation);
  const gatewayListeners: ((ip: string, dnsPort: number) => void)[] = [];
  const onGateway = (ip: string): void => gatewayListeners.forEach((listener) => listener(ip, dnsServerPort));
  const names = kernelNames(tableName(owner));
  const unmark = markRunning(names.table);
  const wireguard = createWireguard(names, options.dir, options.peerPort);
  const kernel = limitation === null ? new Kernel({ names, onLoopback, wireguard, onGateway, log, warn }) : null;
  const dial = kernel === null && engine?.routable === false ? engine.dial : undefined;
  const relayAddress = kernel === null || onLoopback ? hostIP : '127.0.0.1';
  const proxy = createProxy({ hostIP: relayAddress, log, ...dial === undefined ? {} : { dial } });
  const serveHealthChecks = createHealthChecks(onLoopback ? hostIP : '0.0.0.0', warn);
  let plan: NetworkPlan = { config: null, self: null, nodes: [], pods: [] };
  /** Null before the first call of `apply` and after `close`. The kernel is left as it is then. */
  let given: readonly Route[] | null = null;
  let leases: Leases | null = null;
  let podUids: ReadonlyMap<string, string> = new Map();
  const withDeparted = rememberIsolation();
  // The relay binds its ports, so it can't take one that is in use.
  const listening = kernel === null || onLoopback ? null : watchListeners(update, warn);
  let refused: readonly string[] = [];
  const ender = createConnectionEnder(() => ({
    podSubnet: leases === null ? null : kernel?.bridge?.subnet ?? plan.self?.subnet ?? null,
    ipv6Prefix: plan.ipv6?.prefix ?? null,
    hostAddresses: new Set(labelledAddresses().map(({ address }) => address)),
    nodes: plan.nodes,
    routes: kernel?.hostRoutes ?? [],
  }), warn);

  function refuse(ips: readonly string[]): void {
    if (sameContent(ips, refused)) return;
    refused = ips.filter(isIpv4);
    update();
  }

  function update(): void {
    if (given === null) return;
    const dockerSubnet = engine?.subnet ?? (kernel?.hostRoutes ?? readRoutes()).find(({ device }) => device === 'docker0')?.to;
    const localIP = lacksHairpin ? reachableAddresses()[0]?.ip : undefined;
    const shortcuts = { own: localIP === undefined ? null : { from: hostIP, to: localIP }, others: plan.shortcuts ?? [], peerPort: options.peerPort };
    const around = { shortcuts, hostIP: plan.self?.address ?? hostIP, subnet: plan.self?.subnet, nodes: plan.nodes, dockerSubnet, reservedPorts, warn };
    const claims = { plan, listeners: listening?.current() ?? [], hostAddresses, warn };
    const routes = withoutConflicts(usableRoutes(given, around), claims);
    const pods = usablePods(plan.pods, (uid) => leases?.addressOf(uid), around);
    if (leases === null && plan.pods.some(({ ingress, egress }) => ingress !== null || egress !== null)) {
      warn('NetworkPolicies are not enforced for this node\'s pods, because that needs Docker and root on Linux');
    }
    podUids = new Map(pods.map(({ ip, uid }) => [ip, uid]));
    listening?.setContested(given.some(({ nodePort, externalAddresses }) => nodePort > 0 || externalAddresses !== undefined)
      || pods.some(({ hostPorts }) => hostPorts.length > 0));
    const listeners = contestedListeners(routes, pods, claims);
    const guarded = withDeparted(pods, probeAddress(plan.self?.subnet ?? null));
    const ipv6Ports = listening?.ipv6Ports() ?? [];
    kernel?.apply({ plan, routes, pods: guarded, bridged: leases !== null, listeners, ipv6Ports, shortcuts, refused });
    const relayed = relayedRoutes(relayAddress, routes, pods);
    proxy.apply(isLoopback(relayAddress) ? relayed : forAllowedClients(relayed, plan));
    serveHealthChecks(routes, plan.nodes);
  }

  return {
    reachesPods: dial === undefined,
    listens: (podIP, isInUse) => isListening(ender.sandboxAt(podIP), isInUse),
    isConnected: (podIP, ips) => isConnected(ender.sandboxAt(podIP), ips),
    areRoutesInForce: async () => kernel?.rulesLoaded().then(() => true, () => false) ?? true,
    isLimited: kernel === null,
    lacksHairpin,
    apply(routes) {
      given = routes;
      update();
    },
    configure(next) {
      // What is derived from the nodes is kept for as long as they are the same array.
      plan = sameContent(next.nodes, plan.nodes) ? { ...next, nodes: plan.nodes } : next;
      overriddenFlags(requested, plan.config).forEach(warn);
      update();
    },
    lans: () => (onLoopback ? null : kernel?.lans ?? null),
    ipv6: () => kernel?.ipv6Report() ?? null,
    wireguard: wireguard.host,
    trialSite() {
      const ip = wireguard.overlay()?.trialAddress(), mtu = wireguard.host()?.mtu;
      return ip && mtu ? { ip, mtu } : null;
    },
    addressBehindNat: () => (plan.routing?.behindNat === true ? wireguard.overlay()?.address() ?? null : null),
    bridge: () => kernel?.bridge ?? null,
    usesBridge: () => leases !== null,
    podAt: (ip) => podUids.get(ip),
    ...kernel === null ? {} : { connections: { end: ender.end, endToApi: ender.endToApi, refuse } },
    ...listening === null ? {} : {
      listeningPorts: () => reportedPorts(listening.current(), plan.self?.address ?? hostIP, given ?? []),
    },
    openBridge(dir) {
      if (kernel === null) return null;
      const file = join(dir, 'pod-addresses');
      leases = openLeases(file, replacingInBackground(file));
      const loadRules = (): Promise<void> => {
        update();
        return kernel.rulesLoaded();
      };
      return createSandboxNetwork(leases, {
        subnet: () => plan.self?.subnet ?? null, bridgeFor: (uid) => kernel.bridgeFor(uid), loadRules, track: ender.track,
      });
    },
    onGateway: (listener) => void gatewayListeners.push(listener),
    async close() {
      ender.close();
      // A stopped peer would not learn that these addresses are in use again.
      refused = [];
      given = given?.map((route) => withoutOwnApi(route, hostIP)) ?? null;
      update();
      given = null;
      listening?.close();
      serveHealthChecks([]);
      await Promise.all([proxy.close(), kernel?.close()]);
      unmark();
    },
  };
}

/** Says what is limited on this host and why. Null if the kernel can be used. */
export function relayNotice(engine: EngineReach | null): string | null {
  const reason = kernelObstacle(engine);
  if (reason === null) return null;
  const ports = engine?.routable === false ? 'TCP node ports' : 'node ports';
  return `limited networking, because ${reason}: ${ports} and port-forward work through a relay, but cluster IPs, `
    + 'cluster DNS, NetworkPolicies and pod traffic between hosts do not';
}

function kernelObstacle(engine: EngineReach | null): string | null {
  if (engine?.sharesKernel === false) return 'Docker runs rootless, in a VM or on another host';
  if (!isLinuxRoot()) return 'the pod network needs root on Linux';
  if (fails('nft', ['list', 'tables'])) return 'nft is missing or not permitted (install the package nftables)';
  if (fails('ip', ['-json', 'link', 'show', 'lo'])) return 'ip is missing (install the package iproute2)';
  return null;
}

function overriddenFlags(requested: Partial<NetworkConfig>, stored: NetworkConfig | null): readonly string[] {
  const keys = Object.keys(requested) as (keyof NetworkConfig)[];
  return keys.filter((key) => stored !== null && stored[key] !== requested[key]).map((key) =>
    `the cluster's ${key} is ${stored?.[key] ?? 'unset'}, not ${requested[key]} as this peer was told; `
    + 'to change it, edit the ConfigMap kube-system/shoal-network');
}

/** While this peer is down, its pods should reach the API at the other peers. */
function withoutOwnApi(route: Route, hostIP: string): Route {
  if (route.name !== 'default/kubernetes:https') return route;
  const others = route.backends.filter(({ ip }) => ip !== hostIP);
  return others.length === 0 ? route : { ...route, backends: others };
}

function warnOnce(log: (line: string) => void): (message: string) => void {
  const seen = new Set<string>();
  return (message) => {
    if (seen.has(message)) return;
    if (seen.size >= podNetworkLimits.warningsMax) seen.clear();
    seen.add(message);
    log(`warning: ${message}`);
  };
}
