// Rules for connections that arrive from outside this node: who may claim a pod's address, and who may reach pods
// and cluster IPs. They run in a NAT chain, which sees only the first packet of a connection, and before any redirect.

import { formatSubnet } from '../../../cluster/objects/ipv4.ts';
import type { NetworkAccess } from '../../../cluster/objects/network-access.ts';
import { vxlanPort } from '../podnetwork/names.ts';
import type { Sender } from '../podnetwork/senders.ts';
import { rangeElements, rangeSet } from './literals.ts';
import { chain, set } from './table.ts';
import type { TableObject } from './table.ts';

/** Bridges and tunnels check their own senders. Pods of the first release are on Docker's bridge. */
const ownDevices = '"shoal*"', dockerBridge = '"docker0"';

export function outsideObjects(senders: readonly Sender[], access: NetworkAccess): readonly TableObject[] {
  const checked = access.sourceChecks ? senders : [];
  const nextHops = senders.flatMap(({ nextHop }) => nextHop ?? []);
  const known = checked.flatMap(({ nextHop }) => (nextHop?.mac ? [nextHop] : []));
  return [
    set('routed-clients', 'ipv4_addr; flags interval', rangeElements(access.routedSourceRanges)),
    set('next-hops', 'ipv4_addr', nextHops.map(({ address }) => address)),
    set('checked-hops', 'ipv4_addr', known.map(({ address }) => address)),
    set('hop-macs', 'ipv4_addr . ether_addr', known.map(({ address, mac }) => `${address} . ${mac}`)),
    chain('check-pod-source', checked.flatMap(sourceRules)),
    chain('check-node-source', ['ip saddr @checked-hops ip saddr . ether saddr != @hop-macs drop']),
    chain('check-routed', [
      'jump check-node-source',
      ...['all-pods', 'nodes', 'next-hops', 'routed-clients'].map((name) => `ip saddr @${name} return`),
      `iifname ${dockerBridge} return`,
      'drop',
    ]),
    chain('guard-outside', [
      `iifname ${ownDevices} return`,
      'ip saddr @all-pods jump check-pod-source',
      `udp dport ${vxlanPort} jump check-node-source`,
      'ip daddr @all-pods goto check-routed',
      'ip daddr @cluster-ips goto check-routed',
    ], 'nat hook prerouting priority -110'),
  ];
}

/** A node on the LAN whose MAC address isn't known yet is trusted, since it would be cut off otherwise. */
function sourceRules({ subnet, nextHop, macs }: Sender): readonly string[] {
  if (nextHop !== null && nextHop.mac === null) return [];
  const source = `ip saddr ${formatSubnet(subnet)}`;
  return [...macs.map((mac) => `${source} ether saddr ${mac} return`), `${source} drop`];
}

/** Ends a chain for clients that may not use the Services' outside addresses. They meet the host's own ports instead. */
export function externalClientRules({ externalSourceRanges: ranges }: NetworkAccess): readonly string[] {
  if (ranges === null) return [];
  return [[
    ...[ownDevices, dockerBridge].map((device) => `iifname != ${device}`),
    ...['@all-pods', '@nodes', '@next-hops', ...ranges.length > 0 ? [rangeSet(ranges)] : []]
      .map((clients) => `ip saddr != ${clients}`),
    'ip daddr != @cluster-ips return',
  ].join(' ')];
}
