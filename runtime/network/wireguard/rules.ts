// The nftables rules that go with the tunnel. They keep its traffic off every other interface, whatever the routes say.

import { trialPort } from '../../../cluster/objects/node-network.ts';
import { rangeElements } from '../nftables/literals.ts';
import { chain, set } from '../nftables/table.ts';
import type { TableObject } from '../nftables/table.ts';
import { tunnelMark } from '../podnetwork/names.ts';
import type { Layout } from './layout.ts';

export function tunnelObjects(device: string, { encrypted, nodeAddresses, lanTrials }: Layout, peerPort?: number): readonly TableObject[] {
  const guard = (side: 'iif' | 'oif', address: 'saddr' | 'daddr'): readonly string[] => [
    `${side}name "${device}" accept`,
    `ip ${address} @lan-trials udp dport ${trialPort} accept`,
    `ip ${address} @encrypted-pods drop`,
  ];
  return [
    set('encrypted-pods', 'ipv4_addr; flags interval', rangeElements(encrypted)),
    set('tunneled-nodes', 'ipv4_addr', nodeAddresses),
    set('lan-trials', 'ipv4_addr', lanTrials),
    chain('tunnel-in', guard('iif', 'saddr'), 'filter hook prerouting priority -160'),
    chain('tunnel-out', guard('oif', 'daddr'), 'filter hook postrouting priority 110'),
    // After NAT, so that it covers Services too. A reply to a node goes back the way that the request came.
    chain('tunnel-to-nodes', [`ip daddr @tunneled-nodes ip saddr @all-pods ct direction original meta mark set meta mark or ${tunnelMark}`],
      'filter hook prerouting priority -90'),
    // TCP then fits its segments to the path without a lost packet and an ICMP message first.
    chain('tunnel-mss', [`oifname "${device}" tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu`],
      'filter hook forward priority -150'),
    // Peers repair the tunnel through the log, so their connections must not depend on it. They have relays of their own.
    chain('tunnel-peers', peerPort === undefined ? [] : [`iifname "${device}" tcp dport ${peerPort} reject with tcp reset`],
      'filter hook input priority -20'),
  ];
}
