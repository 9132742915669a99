// Keeps connections alive when an address moves between live nodes. Only the previous holder knows where they lead, so
// the new one passes it the packets of TCP connections that it has never seen. Replies go straight to the client.

import type { Handover } from '../../../cluster/ports/floating-ip.ts';
import { run } from '../../host/command.ts';
import { handoverTable } from '../../host/interfaces.ts';

const table = `ip ${handoverTable}`;

/** A packet that is passed on gets this time to live, so one that comes back is not passed on again, but reset. */
const ttl = 8;

/** Replaces the rules. Without any, it leaves no table. */
export async function loadHandovers(handovers: readonly (Handover & { readonly device: string })[]): Promise<void> {
  const rules = handovers.map(
    ({ ip, from, ports, device }) =>
      `add rule ${table} prerouting iifname "${device}" ip daddr ${ip} ip ttl > ${ttl} ` +
      `${ports === null ? '' : `tcp dport { ${ports.join(', ')} } `}tcp flags & syn == 0 ct state new,invalid ` +
      `ip ttl set ${ttl} dup to ${from} device "${device}" drop`,
  );
  // After connection tracking, and before NAT.
  const chain = `add chain ${table} prerouting { type filter hook prerouting priority -190; }`;
  const additions = rules.length === 0 ? [] : [`add table ${table}`, chain, ...rules];
  await run('nft', ['-f', '-'], [`add table ${table}`, `delete table ${table}`, ...additions]);
}
