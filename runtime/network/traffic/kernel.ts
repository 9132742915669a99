// Brings the kernel in line with the wanted routes and network plan, and repairs it when something else changes it.
// One pass runs at a time. Each step is idempotent, and a step that fails holds up no other.

import { EventEmitter, once } from 'node:events';
import { sameContent } from '../../../cluster/canonical.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import type { NodeIpv6 } from '../../../cluster/objects/network/node-ipv6.ts';
import { firstAddress } from '../../../cluster/objects/values/ipv4.ts';
import type { Lan } from '../../../cluster/objects/network/node-lans.ts';
import type { NetworkPlan } from '../../../cluster/ports/pod-network.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import { isCanaryDropped } from '../nftables/canary.ts';
import { trackHolds } from '../nftables/holds.ts';
import type { AddressedPod } from '../nftables/pods.ts';
import { bridgeRuleset, ruleset } from '../nftables/ruleset.ts';
import type { Shortcuts } from '../nftables/shortcuts.ts';
import { openTable } from '../nftables/table.ts';
import type { Table } from '../nftables/table.ts';
import { ensureBridge } from '../podnetwork/bridge.ts';
import type { Bridge } from '../podnetwork/bridge.ts';
import { keepBridgeNetfilter } from '../podnetwork/bridge-netfilter.ts';
import { releaseHostTraffic, removeAbandoned } from '../podnetwork/cleanup.ts';
import { ensureConntrackSize, keepHalfClosedConnections } from '../podnetwork/conntrack-size.ts';
import { allowForwarding, enableSysctl } from '../podnetwork/forwarding.ts';
import { readLinks, readRoutes, readRoutesInBackground, sameRoutes } from '../podnetwork/host.ts';
import type { HostRoute } from '../podnetwork/host.ts';
import type { KernelNames } from '../podnetwork/names.ts';
import { ensureRoutes, ensureTunnel } from '../podnetwork/routes.ts';
import { trackSenders } from '../podnetwork/senders.ts';
import type { Sender } from '../podnetwork/senders.ts';
import { topologyOf } from '../podnetwork/topology.ts';
import type { Remote } from '../podnetwork/topology.ts';
import type { Wireguard } from '../wireguard.ts';
import { affectedFrontends, frontendsOf, sweepConntrack } from './conntrack-sweep.ts';
import type { Frontends } from './conntrack-sweep.ts';
import type { Listener } from '../podnetwork/listeners.ts';
import { createKernelIpv6 } from './ipv6.ts';
import type { KernelIpv6 } from './ipv6.ts';

export interface Wanted {
  readonly plan: NetworkPlan;
  readonly routes: readonly Route[];
  readonly pods: readonly AddressedPod[];
  /** The container runtime puts its sandboxes on a bridge. */
  readonly bridged: boolean;
  /** Programs on the host whose port is also a node port or host port. */
  readonly listeners?: readonly Listener[];
  /** The TCP ports that programs on the host listen on over IPv6. */
  readonly ipv6Ports?: readonly number[];
  readonly shortcuts?: Shortcuts;
  /** Lost pod addresses, to which connections are refused. */
  readonly refused?: readonly string[];
}

export interface KernelOptions {
  readonly names: KernelNames;
  readonly onLoopback: boolean;
  readonly wireguard?: Wireguard;
  onGateway(ip: string): void;
  log(line: string): void;
  warn(message: string): void;
}

/** The steps whose failure keeps a pod from starting. */
const loadRules = 'load the nftables rules',
  setUpBridge = 'set up the pod bridge';

export class Kernel {
  readonly #options: KernelOptions;
  readonly #table: Table;
  readonly #bridgeTable: Table;
  readonly #ipv6: KernelIpv6;
  readonly #keepBridgeNetfilter: () => void;
  readonly #readSenders: ReturnType<typeof trackSenders>;
  readonly #holdsOf = trackHolds();
  readonly #passes = new EventEmitter().setMaxListeners(0);
  readonly #timer: NodeJS.Timeout;
  /** Why a step last failed, by step. */
  readonly #failures = new Map<string, string>();
  #wanted: Wanted | null = null;
  #loaded: Wanted | null = null;
  #swept: Frontends = new Map();
  #bridge: Bridge | null = null;
  #lans: readonly Lan[] | null = null;
  #hasTunnel = false;
  #forwardsWireguard = false;
  #senders: readonly Sender[] = [];
  /** The host's routes as last read, with this peer's own changes since. */
  #routes: readonly HostRoute[] = readRoutes();
  /** What the links were last set up from. */
  #linked: Wanted | null = null;
  /** The nodes that have their routes and tunnel entries. Undefined after a failure. */
  #remotes: readonly Remote[] | undefined;
  #repairedAtMs = 0;
  #checks = 0;
  #last: Promise<unknown> = Promise.resolve();
  #queued = false;
  #checkDue = false;

  constructor(options: KernelOptions) {
    const { table } = options.names;
    this.#options = options;
    this.#table = openTable(table);
    this.#bridgeTable = openTable(table, 'bridge');
    this.#ipv6 = createKernelIpv6(options.names);
    this.#keepBridgeNetfilter = keepBridgeNetfilter(options.log);
    this.#readSenders = trackSenders(options.names);
    if (!options.onLoopback) this.#last = this.#step('clean up', () => removeAbandoned(table, options.log));
    this.#timer = setInterval(() => {
      this.#checkDue = true;
      this.#schedule();
    }, podNetworkLimits.repairIntervalMs).unref();
  }

  get lans(): readonly Lan[] | null {
    return this.#lans;
  }

  get hostRoutes(): readonly HostRoute[] {
    return this.#routes;
  }

  get bridge(): Bridge | null {
    return this.#bridge;
  }

  ipv6Report(): NodeIpv6 | null {
    return this.#ipv6.report();
  }

  apply(wanted: Wanted): void {
    this.#wanted = wanted;
    this.#schedule();
  }

  /** Resolves once the rules last given to `apply` are in force. */
  async rulesLoaded(): Promise<void> {
    await this.#last;
    const failure = this.#failures.get(loadRules);
    if (failure !== undefined) throw new Error(failure);
  }

  /** Waits until the bridge is up and the pod, if any, is in the plan. Null if the cluster has no pod network. */
  async bridgeFor(uid: string | null): Promise<Bridge | null> {
    const signal = AbortSignal.timeout(podNetworkLimits.subnetWaitMs);
    while (!signal.aborted) {
      const planned = uid === null || this.#wanted?.plan.pods.some((pod) => pod.uid === uid);
      const ipv6Prefix = this.#ipv6.prefix();
      if (this.#bridge !== null && planned) return { ...this.#bridge, ...(ipv6Prefix && { ipv6Prefix }) };
      await once(this.#passes, 'done', { signal }).catch(() => undefined);
    }
    const plan = this.#wanted?.plan;
    if (plan === undefined || plan.self?.subnet) {
      throw new Error(`the pod network is not ready: ${this.#failures.get(setUpBridge) ?? "see the peer's log"}`);
    }
    if (plan.config === null) {
      this.#options.warn(
        "the leader has not set up a pod network, so new pods go on Docker's bridge; " +
          'upgrade all peers, then restart those pods',
      );
      return null;
    }
    throw new Error(
      `this node has no pod subnet; if the range ${JSON.stringify(plan.config.clusterCIDR)} is full ` +
        'or invalid, change clusterCIDR in the ConfigMap kube-system/shoal-network',
    );
  }

  /** Finishes pending work and leaves everything in force. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#last;
    if (this.#options.onLoopback) await releaseHostTraffic(this.#options.names.table);
  }

  #schedule(): void {
    if (this.#queued) return;
    this.#queued = true;
    this.#last = this.#last.then(async () => {
      this.#queued = false;
      if (this.#wanted !== null) await this.#pass(this.#wanted);
      this.#passes.emit('done');
    });
  }

  async #pass(wanted: Wanted): Promise<void> {
    const check = this.#checkDue;
    this.#checkDue = false;
    // The routes and the ARP table grow with the cluster, so a large one reads them less often.
    const stretch = Math.max(1, Math.ceil(wanted.plan.nodes.length / podNetworkLimits.nodesPerCheck));
    const inspect = check && ++this.#checks % stretch === 0;
    const overdue = check && performance.now() - this.#repairedAtMs >= stretch * podNetworkLimits.fullRepairIntervalMs;
    const flushed =
      check && (overdue || !(await isCanaryDropped(this.#options.names.bridge))) && (await this.#table.wasFlushed());
    if (flushed) {
      this.#options.log('the Service rules were flushed, probably by a firewall reload; restoring them');
      this.#swept = new Map();
    }
    if (check && (await this.#bridgeTable.wasFlushed())) this.#loaded = null;
    if (check && wanted.bridged) this.#keepBridgeNetfilter();
    const linked = this.#linked,
      own = ({ plan, bridged }: Wanted): unknown => [plan.config, plan.self, plan.ipv6?.prefix, bridged];
    const nodesChanged =
      wanted.plan.nodes !== linked?.plan.nodes || !sameContent(wanted.plan.routing, linked.plan.routing);
    const isDue =
      flushed ||
      overdue ||
      linked === null ||
      !sameContent(own(wanted), own(linked)) ||
      (nodesChanged && this.#remotes === undefined);
    const routesChanged = (inspect || isDue) && (await this.#readRoutes()),
      repair = isDue || routesChanged;
    if (repair || nodesChanged) await this.#relink(wanted, repair);
    if (inspect || this.#loaded === null) await this.#step('read the ARP table', async () => this.#syncSenders(wanted));
    if (this.#loaded !== wanted) await this.#step(loadRules, () => this.#syncRules(wanted));
    if (overdue) await this.#step('size the connection table', async () => this.#sizeConntrack());
  }

  /** Returns whether the routes differ from what was known. */
  async #readRoutes(): Promise<boolean> {
    const known = this.#routes;
    await this.#step("read the host's routes", async () => {
      this.#routes = await readRoutesInBackground();
    });
    return !sameRoutes(known, this.#routes);
  }

  /** Unless it is a repair, only other nodes have changed, and only the difference is written. */
  async #relink(wanted: Wanted, repair: boolean): Promise<void> {
    const before = repair ? undefined : this.#remotes;
    this.#remotes = undefined;
    await this.#step("read the host's interfaces", () => this.#syncLinks(wanted, before));
    this.#linked = wanted;
    this.#loaded = null;
    if (!repair) return;
    await this.#readRoutes();
    this.#repairedAtMs = performance.now();
  }

  #syncSenders({ plan }: Wanted): void {
    const senders = this.#readSenders(plan.nodes, this.#routes);
    if (sameContent(senders, this.#senders)) return;
    this.#loaded = null;
    this.#senders = senders;
  }

  #sizeConntrack(): void {
    keepHalfClosedConnections();
    const warning = ensureConntrackSize();
    if (warning !== null) this.#options.warn(warning);
  }

  /** `before` are the nodes that the kernel is known to route to. Without them, its tables are compared in full. */
  async #syncLinks(wanted: Wanted, before?: readonly Remote[]): Promise<void> {
    const { plan, bridged } = wanted;
    const { names, onLoopback, wireguard, onGateway, warn } = this.#options;
    if (plan.self === null || (onLoopback && !bridged)) return;
    const links = await readLinks();
    const topology = topologyOf(plan, links, this.#routes);
    const { subnet, mtu, remotes } = topology;
    this.#lans = topology.lans;
    for (const warning of topology.warnings) warn(warning);
    const hasWireguard = topology.detours.some(({ path }) => path.publicKey !== null);
    if (before === undefined || hasWireguard !== this.#forwardsWireguard) {
      if (await this.#step('allow forwarding', () => allowForwarding(names, hasWireguard)))
        this.#forwardsWireguard = hasWireguard;
    }
    if (!onLoopback && wireguard) {
      const hadOverlay = wireguard.overlay() !== null;
      await this.#step('set up WireGuard', () => wireguard.sync({ plan, topology, links, routes: this.#routes }));
      if (hadOverlay || wireguard.overlay() !== null) await this.#readRoutes();
    }
    this.#hasTunnel = subnet !== null && remotes.some(({ device }) => device === null);
    const tunnelled = await this.#step('set up VXLAN', async () => {
      if (await ensureTunnel(names.tunnel, topology, links, before)) await this.#readRoutes();
    });
    const routable = remotes.filter(({ device }) => device !== null || this.#hasTunnel);
    const routed = await this.#step('route to other nodes', async () => {
      this.#routes = await ensureRoutes(names, routable, this.#routes);
    });
    if (tunnelled && routed) this.#remotes = remotes;
    if (!bridged || subnet === null) return;
    await this.#step(setUpBridge, async () => {
      const bridge = { name: names.bridge, subnet, mtu };
      await ensureBridge(bridge, links);
      if (onLoopback) enableSysctl(`net/ipv4/conf/${bridge.name}/route_localnet`);
      if (this.#bridge?.subnet.base !== subnet.base) onGateway(firstAddress(subnet));
      const link = links.find(({ name }) => name === bridge.name);
      if (!onLoopback) await this.#step('set up IPv6', () => this.#ipv6.repair(wanted, bridge, link));
      this.#bridge = bridge;
    });
  }

  async #syncRules(wanted: Wanted): Promise<void> {
    const {
      names: { bridge },
      onLoopback,
    } = this.#options;
    const {
      plan: { nodes, access, balancerIPs },
      routes,
      pods,
      listeners = [],
    } = wanted;
    const subnet = this.#bridge?.subnet ?? null;
    await this.#step('load the IPv6 rules', async () => {
      if (this.#bridge !== null) await this.#ipv6.syncRules(wanted, this.#bridge);
    });
    const input = {
      bridge,
      subnet,
      routedSubnet: wanted.plan.self?.subnet,
      onLoopback,
      hasTunnel: this.#hasTunnel,
      nodes,
      routes,
      pods,
      access,
      listeners,
      senders: this.#senders,
      holds: this.#holdsOf(routes, performance.now()),
      balancerIPs,
      shortcuts: wanted.shortcuts,
      refused: wanted.refused,
      ipv6Prefix: this.#ipv6.prefix(),
    };
    await this.#step('keep pods from evading NetworkPolicies (does the kernel have nf_tables_bridge?)', () =>
      this.#bridgeTable.load(bridgeRuleset(input)),
    );
    await this.#table.load([...ruleset(input), ...(this.#options.wireguard?.rules() ?? [])]);
    this.#loaded = wanted;
    const frontends = frontendsOf(routes, pods, { listeners, gateway: subnet && firstAddress(subnet) });
    await this.#step('move clients off removed endpoints (is the package conntrack installed?)', async () => {
      const affected = affectedFrontends(this.#swept, frontends);
      this.#swept = frontends;
      await sweepConntrack(affected);
    });
  }

  /** Returns whether the step succeeded. */
  async #step(what: string, work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      this.#failures.delete(what);
      return true;
    } catch (error) {
      const message = `can't ${what}: ${messageOf(error)}`;
      this.#failures.set(what, message);
      this.#options.warn(message);
      return false;
    }
  }
}
