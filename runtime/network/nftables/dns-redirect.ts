// Sends queries for cluster DNS to the port that the peer listens on. With port 53 left free, a DNS server on the
// host's network can bind it on all addresses.

import { firstAddress } from '../../../cluster/objects/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/ipv4.ts';
import { dnsMark, dnsServerPort } from '../podnetwork/names.ts';
import { chain } from './table.ts';
import type { TableObject } from './table.ts';

/** The chains come after those of Services and of the standby. */
export function dnsRedirectObjects(own: Subnet | null): readonly TableObject[] {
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
