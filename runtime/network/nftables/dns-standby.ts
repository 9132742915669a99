// Rules that carry pods' DNS queries through the time when their peer is down and its port 53 is closed.

import { firstAddress } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { dnsServerPort } from '../podnetwork/names.ts';
import { chain } from './table.ts';
import type { TableObject } from './table.ts';

/** `port` is 53, unless the other nodes are on this host, where a connection can't be redirected twice. */
export function dnsStandbyObjects(own: Subnet | null, all: readonly Subnet[], port = 53): readonly TableObject[] {
  if (own === null) return [];
  const others = all.filter(({ base }) => base !== own.base);
  const next = others.find(({ base }) => base > own.base) ?? others[0];
  // Bit 240 of the ICMP message starts the destination port that it quotes.
  const refusal = `ip saddr ${firstAddress(own)} icmp type destination-unreachable @th,240,16 ${dnsServerPort}`;
  // A refusal sends a resolver to its second nameserver, but the kernel sends a pod only one a second. So after each
  // refusal, queries are redirected to another node for a while. With no other node, hiding the refusal makes
  // resolvers retry instead of failing.
  const onRefusal = next === undefined ? 'drop' : 'add @dns-closed { ip saddr }';
  const redirects =
    next === undefined
      ? []
      : [`ip saddr @local-pods ip daddr @dns-closed udp dport 53 dnat to ${firstAddress(next)}:${port}`];
  const declaration = 'type ipv4_addr; flags dynamic,timeout; timeout 2s; size 16;';
  return [
    { kind: 'set', name: 'dns-closed', declaration, content: [] },
    chain('dns-refused', [`${refusal} ${onRefusal}`], 'filter hook output priority -20'),
    chain('dns-standby', redirects, 'nat hook prerouting priority -99'),
  ];
}
