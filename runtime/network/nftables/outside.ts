// Rules for connections that arrive from outside this node: who may claim a pod's address, and who may reach pods
// and cluster IPs. They run in a NAT chain, which sees only the first packet of a connection, and before any redirect.

import { formatAddress } from '../../../cluster/objects/values/ipv4.ts';
import type { NetworkAccess } from '../../../cluster/objects/network/network-access.ts';
import { vxlanPort } from '../podnetwork/names.ts';
import type { Sender } from '../podnetwork/senders.ts';
import { rangeElements, rangeSet } from './literals.ts';
import { chain, set } from './table.ts';
import type { TableObject } from './table.ts';

/** Bridges and tunnels check their own senders. Pods of the first release are on Docker's bridge. */
const ownDevices = '"shoal*"',
  dockerBridge = '"docker0"';

export function outsideObjects(senders: readonly Sender[], access: NetworkAccess): readonly TableObject[] {
  return [
    set('routed-clients', 'ipv4_addr; flags interval', rangeElements(access.routedSourceRanges)),
    ...senderObjects(senders, access.sourceChecks),
    chain('check-node-source', ['ip saddr @checked-hops ip saddr . ether saddr != @hop-macs drop']),
    chain('check-routed', [
      'jump check-node-source',
      ...['all-pods', 'nodes', 'next-hops', 'routed-clients'].map((name) => `ip saddr @${name} return`),
      `iifname ${dockerBridge} return`,
      'drop',
    ]),
    chain(
      'guard-outside',
      [
        `iifname ${ownDevices} return`,
        'ip saddr @all-pods jump check-pod-source',
        `udp dport ${vxlanPort} jump check-node-source`,
        'ip daddr @all-pods goto check-routed',
        'ip daddr @cluster-ips goto check-routed',
      ],
      'nat hook prerouting priority -110',
    ),
  ];
}

/** A change of a pod or a Service leaves the senders the same array. */
const rendered = new WeakMap<
  readonly Sender[],
  { readonly sourceChecks: boolean; readonly objects: readonly TableObject[] }
>();

function senderObjects(senders: readonly Sender[], sourceChecks: boolean): readonly TableObject[] {
  const last = rendered.get(senders);
  if (last?.sourceChecks === sourceChecks) return last.objects;
  // A node on the LAN whose MAC address isn't known yet is trusted, since it would be cut off otherwise.
  const checked = sourceChecks ? senders.filter(({ nextHop }) => nextHop?.mac !== null) : [];
  const known = checked.flatMap(({ nextHop }) => nextHop ?? []);
  const objects = [
    set(
      'next-hops',
      'ipv4_addr',
      senders.flatMap(({ nextHop }) => nextHop?.address ?? []),
    ),
    set(
      'checked-hops',
      'ipv4_addr',
      known.map(({ address }) => address),
    ),
    set(
      'hop-macs',
      'ipv4_addr . ether_addr',
      known.map(({ address, mac }) => `${address} . ${mac}`),
    ),
    ...podSourceObjects(checked),
  ];
  rendered.set(senders, { sourceChecks, objects });
  return objects;
}

/** Looks up the source's subnet, with a pair of sets for each size of subnet, so a new node adds only elements. */
function podSourceObjects(senders: readonly Sender[]): readonly TableObject[] {
  const sets: TableObject[] = [],
    rules: string[] = [];
  for (const [prefix, group] of [...Map.groupBy(senders, ({ subnet }) => subnet.prefix)].sort(([a], [b]) => b - a)) {
    const source = `ip saddr & ${formatAddress(2 ** 32 - 2 ** (32 - prefix))}`;
    sets.push(
      set(
        `checked-subnets-${prefix}`,
        'ipv4_addr',
        group.map(({ subnet }) => formatAddress(subnet.base)),
      ),
      set(
        `subnet-macs-${prefix}`,
        'ipv4_addr . ether_addr',
        group.flatMap(({ subnet, macs }) => macs.map((mac) => `${formatAddress(subnet.base)} . ${mac}`)),
      ),
    );
    rules.push(`${source} . ether saddr @subnet-macs-${prefix} return`, `${source} @checked-subnets-${prefix} drop`);
  }
  return [...sets, chain('check-pod-source', rules)];
}

/** Ends a chain for clients that may not use the Services' outside addresses. They meet the host's own ports instead. */
export function externalClientRules({ externalSourceRanges: ranges }: NetworkAccess): readonly string[] {
  if (ranges === null) return [];
  return [
    [
      ...[ownDevices, dockerBridge].map((device) => `iifname != ${device}`),
      ...['@all-pods', '@nodes', '@next-hops', ...(ranges.length > 0 ? [rangeSet(ranges)] : [])].map(
        (clients) => `ip saddr != ${clients}`,
      ),
      'ip daddr != @cluster-ips return',
    ].join(' '),
  ];
}
