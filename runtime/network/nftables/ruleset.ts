// A peer's whole nftables table: the hooks, and the order in which they consult Services, host ports and policies.

import { firstAddress, formatAddress } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { defaultNetworkAccess } from '../../../cluster/objects/network/network-access.ts';
import type { NetworkAccess } from '../../../cluster/objects/network/network-access.ts';
import { probeAddress } from '../../../cluster/objects/network/node-network.ts';
import type { NetworkNode } from '../../../cluster/ports/pod-network.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import { bridgePrefix, dnsMark, dnsServerPort, lostMark, masqueradeMark, vxlanPort } from '../podnetwork/names.ts';
import type { Sender } from '../podnetwork/senders.ts';
import type { Listener } from '../podnetwork/listeners.ts';
import { bridgePortObjects } from './bridge-ports.ts';
import { canaryRule } from './canary.ts';
import { dnsStandbyObjects } from './dns-standby.ts';
import { holdRules, holdSets } from './holds.ts';
import type { Hold } from './holds.ts';
import { rangeElements } from './literals.ts';
import { externalClientRules, outsideObjects } from './outside.ts';
import { markingOutside, outsiderObjects, outsiderSourceRules } from './outsiders.ts';
import { podObjects } from './pods.ts';
import type { AddressedPod } from './pods.ts';
import { serviceObjects, rangeRules } from './services.ts';
import { shortcutRules } from './shortcuts.ts';
import type { Shortcuts } from './shortcuts.ts';
import { chain, set } from './table.ts';
import type { TableObject } from './table.ts';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';

export interface RulesetInput {
  readonly bridge: string;
  /** The bridge's subnet. Null if this node has no bridge. */
  readonly subnet: Subnet | null;
  /** The node's subnet, which other nodes route to it even without a bridge. */
  readonly routedSubnet?: Subnet | null | undefined;
  /** The node has a loopback address, as in `shoal dev`, and so doesn't own the host's other addresses. */
  readonly onLoopback: boolean;
  readonly hasTunnel: boolean;
  readonly nodes: readonly NetworkNode[];
  readonly routes: readonly Route[];
  readonly holds?: readonly Hold[];
  readonly pods: readonly AddressedPod[];
  /** Without it, anyone may route to pods and cluster IPs. */
  readonly access?: NetworkAccess | undefined;
  readonly senders?: readonly Sender[];
  /** Programs on the host that keep their port although it is a node port or host port. */
  readonly listeners?: readonly Listener[];
  /** Load balancers' floating addresses. They lead to their Service, and to nothing else on the host that holds them. */
  readonly balancerIPs?: readonly string[] | undefined;
  readonly shortcuts?: Shortcuts | undefined;
  /** Addresses of lost pods on unreachable nodes. This node refuses connections to them, since their own node can't. */
  readonly refused?: readonly string[] | undefined;
  /** Set if the pods have IPv6. */
  readonly ipv6Prefix?: string | undefined;
}

const frontend = 'ip daddr . meta l4proto . th dport';
/** Loopback addresses are served by the relay. */
const toThisHost = 'ip daddr != 127.0.0.0/8 fib daddr type local';
const ranges = 'ipv4_addr; flags interval';

export function ruleset(input: RulesetInput): readonly TableObject[] {
  const { subnet, nodes, routes, pods, access, senders = [], onLoopback } = input;
  const { sets, reachable } = nodeObjects(nodes);
  return [
    set('local-pods', ranges, rangeElements(subnet === null ? [] : [subnet])),
    ...sets,
    set(
      'hairpin',
      'ipv4_addr . ipv4_addr',
      bridgeAddresses(input).map((ip) => `${ip} . ${ip}`),
    ),
    ...serviceObjects(routes),
    ...(input.balancerIPs === undefined ? [] : [set('balancer-ips', 'ipv4_addr', input.balancerIPs)]),
    set('lost-pods', 'ipv4_addr', input.refused ?? []),
    ...podObjects(pods),
    ...outsiderObjects(routes, subnet ?? input.routedSubnet ?? null),
    ...natChains(input),
    ...filterChains(input),
    ...guardChains(input),
    ...(access === undefined ? [] : outsideObjects(senders, access)),
    ...dnsStandbyObjects(subnet, reachable, onLoopback ? dnsServerPort : 53),
    ...dnsRedirectObjects(subnet),
    ...holdSets(input.holds ?? []),
  ];
}

interface NodeObjects {
  readonly sets: readonly TableObject[];
  readonly reachable: readonly Subnet[];
}

/** A change of a pod or a Service leaves the nodes the same array. */
const renderedNodes = new WeakMap<readonly NetworkNode[], NodeObjects>();

function nodeObjects(nodes: readonly NetworkNode[]): NodeObjects {
  const known = renderedNodes.get(nodes);
  if (known !== undefined) return known;
  const subnets = nodes.flatMap((node) => node.subnet ?? []);
  const sets = [
    set('all-pods', ranges, rangeElements(subnets)),
    set('gateways', 'ipv4_addr', subnets.map(firstAddress)),
    set(
      'probe-addresses',
      'ipv4_addr',
      subnets.flatMap((each) => probeAddress(each) ?? []),
    ),
    set(
      'nodes',
      'ipv4_addr',
      nodes.map(({ address }) => address),
    ),
  ];
  const rendered = { sets, reachable: nodes.flatMap((node) => (node.unreachable ? [] : (node.subnet ?? []))) };
  renderedNodes.set(nodes, rendered);
  return rendered;
}

/** The peer's second table, of the bridge family. */
export function bridgeRuleset(input: RulesetInput): readonly TableObject[] {
  if (input.subnet === null || input.access?.sourceChecks === false) return [];
  const isolated = input.pods.filter(({ ingress }) => ingress !== null).map(({ ip }) => ip);
  const ipv6 =
    input.ipv6Prefix === undefined ? undefined : { prefix: input.ipv6Prefix, gateway: firstAddress(input.subnet) };
  return bridgePortObjects(bridgeAddresses(input), isolated, ipv6);
}

/** Includes the addresses that no pod has yet, so that most pods start without a change to the table. */
export function bridgeAddresses({ subnet, pods }: Pick<RulesetInput, 'subnet' | 'pods'>): string[] {
  const inUse = pods.map(({ ip }) => ip);
  if (subnet === null || subnet.prefix < podNetworkLimits.nodeSubnetPrefix) return inUse;
  return [...Array.from({ length: subnet.size - 3 }, (_, at) => formatAddress(subnet.base + 2 + at)), ...inUse];
}

function natChains(input: RulesetInput): readonly TableObject[] {
  const { bridge, onLoopback, access = defaultNetworkAccess, listeners = [], balancerIPs } = input;
  const portRanges = rangeRules(input.routes);
  const hasRanges = portRanges.own.length > 0;
  const ofListeners = listeners.map(
    ({ ip, protocol, port }) => `${ip === '' ? '' : `ip daddr ${ip} `}${protocol.toLowerCase()} dport ${port} return`,
  );
  return [
    // A program on the host may get any port of a range from the kernel, and keeps it.
    ...(hasRanges
      ? [chain('port-ranges', [...ofListeners.map((rule) => `${toThisHost} ${rule}`), ...portRanges.own])]
      : []),
    chain('dispatch', [
      ...holdRules(input.holds ?? []),
      `${frontend} vmap @services`,
      ...(hasRanges ? ['jump port-ranges'] : []),
      'ip daddr vmap @all-ports',
      ...(balancerIPs === undefined ? [] : ['ip daddr @balancer-ips return']),
      'ip daddr @gateways meta l4proto { tcp, udp } th dport 53 return',
      ...ofListeners,
      ...(onLoopback ? [] : [`${toThisHost} meta l4proto . th dport vmap @node-ports`]),
      `${toThisHost} jump host-ports`,
      'ip daddr @private-ranges fib daddr type local meta l4proto . th dport vmap @private-ports',
      ...portRanges.anyPrivate.map((rule) => `ip daddr @private-ranges fib daddr type local ${rule}`),
      ...(input.shortcuts === undefined ? [] : shortcutRules(input.shortcuts)),
    ]),
    chain(
      'prerouting',
      [
        // The pods of another peer on this host follow that peer's table.
        `iifname "${bridgePrefix}*" iifname != "${bridge}" return`,
        ...externalClientRules(access),
        ...markingOutside('jump dispatch'),
      ],
      'nat hook prerouting priority -100',
    ),
    chain('output', [canaryRule(bridge), 'jump dispatch'], 'nat hook output priority -100'),
    chain(
      'postrouting',
      [
        'oif lo return',
        ...outsiderSourceRules,
        `ct mark and ${masqueradeMark} != 0 masquerade fully-random`,
        // A pod that reaches itself through a Service would discard packets from its own address.
        'ct status dnat ip saddr . ip daddr @hairpin masquerade',
        'ip saddr @local-pods ip daddr != @all-pods ip daddr != 224.0.0.0/3 masquerade fully-random',
      ],
      'nat hook postrouting priority 100',
    ),
  ];
}

function filterChains(input: RulesetInput): readonly TableObject[] {
  const { hasTunnel, balancerIPs, refused = [], access = defaultNetworkAccess } = input;
  // The cluster's DNS servers are not pods, so no policy could select them.
  const allowDns = `ip daddr @gateways meta l4proto { tcp, udp } th dport { 53, ${dnsServerPort} } accept`;
  const start = [
    // This rule costs a set lookup per packet, so add it only while there are addresses to refuse.
    ...(refused.length > 0 ? ['ip daddr @lost-pods ct direction original goto refuse'] : []),
    // Match only the original direction: the TCP reset that we send back has the same mark, and must get through.
    `ct mark ${lostMark} ct direction original goto refuse`,
    'ct state established,related accept',
    // A packet that still has a Service's address after NAT has no endpoint to go to.
    'ct state new ip daddr @cluster-ips goto refuse',
    `ct state new ${frontend} @no-endpoints goto refuse`,
  ];
  return [
    chain('refuse', ['meta l4proto tcp reject with tcp reset', 'reject']),
    chain('filter-output', start, 'filter hook output priority -10'),
    chain(
      'filter-forward',
      [
        ...start,
        // NAT skips such packets, and the receiver would answer them by resetting a healthy connection.
        'ct state invalid ip saddr @all-pods drop',
        // They also skip the checks on connections from outside.
        'ct state invalid ip daddr @local-pods drop',
        // After masquerading, these would pass for this node's tunnel traffic at any address of another node.
        ...(access.sourceChecks ? [`udp dport ${vxlanPort} ip saddr @local-pods ip daddr != @all-pods drop`] : []),
        'ip saddr . ip daddr @hairpin accept',
        allowDns,
        'ip saddr vmap @egress-policies',
        'ip daddr vmap @ingress-policies',
      ],
      'filter hook forward priority -10',
    ),
    chain(
      'filter-input',
      [
        ...start,
        ...(balancerIPs === undefined
          ? []
          : ['ct state new ip daddr @balancer-ips meta l4proto { tcp, udp } goto refuse']),
        ...(hasTunnel ? [`udp dport ${vxlanPort} ip saddr != @nodes drop`] : []),
        allowDns,
        'ip saddr vmap @egress-policies',
      ],
      'filter hook input priority -10',
    ),
  ];
}

/** These run before NAT, so they see the addresses that the pod wrote. */
function guardChains({ bridge, subnet, onLoopback, hasTunnel }: RulesetInput): readonly TableObject[] {
  const hook = 'filter hook prerouting priority -150',
    fromPod = `iifname "${bridge}"`;
  const pods = chain(
    'guard-pods',
    [
      // Every packet passes this rule, and comparing a prefix is cheaper than a lookup in `local-pods`.
      ...rangeElements(subnet === null ? [] : [subnet]).map((range) => `${fromPod} ip saddr != ${range} drop`),
      // After masquerading, a pod's packet would pass for this node's own tunnel traffic.
      ...(hasTunnel ? [`${fromPod} ip daddr @nodes udp dport ${vxlanPort} drop`] : []),
    ],
    hook,
  );
  // In `shoal dev` pods reach the API on loopback addresses, but must do so only through a Service.
  return onLoopback ? [pods, chain('guard-loopback', [`${fromPod} ip daddr 127.0.0.0/8 drop`], hook)] : [pods];
}

/**
 * Sends queries for cluster DNS to the port that the peer listens on. With port 53 left free, a DNS server on the
 * host's network can bind it on all addresses.
 * The chains come after those of Services and of the standby.
 */
function dnsRedirectObjects(own: Subnet | null): readonly TableObject[] {
  if (own === null) return [];
  const gateway = firstAddress(own);
  const rules = ['udp', 'tcp'].map(
    (protocol) =>
      `ip daddr ${gateway} ${protocol} dport 53 ct mark set ct mark or ${dnsMark} dnat to ${gateway}:${dnsServerPort}`,
  );
  // The Service kube-dns leads straight to the peer's port, and the host's firewall admits only what is marked.
  const throughService = `ip daddr ${gateway} meta l4proto { tcp, udp } th dport ${dnsServerPort} ct status dnat`;
  return [
    chain('dns-service', [`${throughService} ct mark set ct mark or ${dnsMark}`], 'filter hook input priority -20'),
    chain('dns-redirect', rules, 'nat hook prerouting priority -98'),
    chain('dns-redirect-output', rules, 'nat hook output priority -98'),
  ];
}
