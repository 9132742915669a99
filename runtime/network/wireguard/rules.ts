// The nftables rules that go with the tunnel. They keep its traffic off every other interface, whatever the routes say.

import { trialPort } from '../../../cluster/objects/network/node-network.ts';
import { rangeElements } from '../nftables/literals.ts';
import { chain, set } from '../nftables/table.ts';
import type { TableObject } from '../nftables/table.ts';
import { tunnelMark } from '../podnetwork/names.ts';
import type { Layout } from './layout.ts';

/** Every packet passes two of these chains, the tunnel's own packets included, so there are no more than that. */
export function tunnelObjects(
  device: string,
  { encrypted, nodeAddresses, lanTrials }: Layout,
  peerPort?: number,
): readonly TableObject[] {
  const unlessTrial = (address: string): readonly string[] => [
    `ip ${address} @lan-trials udp dport ${trialPort} accept`,
    'drop',
  ];
  return [
    set('encrypted-pods', 'ipv4_addr; flags interval', rangeElements(encrypted)),
    set('tunneled-nodes', 'ipv4_addr', nodeAddresses),
    set('lan-trials', 'ipv4_addr', lanTrials),
    chain('clear-in', unlessTrial('saddr')),
    chain('clear-out', unlessTrial('daddr')),
    // After NAT, so that the mark covers Services too. A reply to a node goes back the way that the request came.
    chain(
      'tunnel-ingress',
      [
        `iifname != "${device}" ip saddr @encrypted-pods goto clear-in`,
        `ct direction original ip daddr @tunneled-nodes ip saddr @all-pods meta mark set meta mark or ${tunnelMark}`,
      ],
      'filter hook prerouting priority -90',
    ),
    chain(
      'tunnel-egress',
      [
        `oifname != "${device}" ip daddr @encrypted-pods goto clear-out`,
        // TCP then fits its segments to the path without a lost packet and an ICMP message first.
        `tcp flags & (syn | rst) == syn oifname "${device}" tcp option maxseg size set rt mtu`,
      ],
      'filter hook postrouting priority 110',
    ),
    // Peers repair the tunnel through the log, so their connections must not depend on it. They have relays of their own.
    // A NAT chain sees only the first packet of a connection.
    chain(
      'refuse-peers',
      peerPort === undefined ? [] : [`iifname "${device}" tcp dport ${peerPort} reject with tcp reset`],
      'nat hook input priority 90',
    ),
  ];
}
