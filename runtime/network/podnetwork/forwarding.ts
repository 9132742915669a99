// Lets the host forward pod traffic.
//
// Docker sets the policy of iptables' FORWARD chain to DROP, and an accept in another table can't override that.
// So these few rules go into that chain itself, under whichever iptables backends are in use.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { attempt, run } from '../../host/command.ts';
import { masqueradeMark } from './names.ts';
import type { KernelNames } from './names.ts';

export function enableSysctl(path: string): void {
  const file = `/proc/sys/${path}`;
  if (readFileSync(file, 'utf8').trim() !== '1') writeFileSync(file, '1');
}

export async function allowForwarding(names: KernelNames): Promise<void> {
  enableSysctl('net/ipv4/ip_forward');
  for (const [program, listing] of await forwardChains()) {
    // Each goes to the top of the chain, so the rules that match most packets end up first.
    for (const rule of acceptRules(names).toReversed()) {
      if (!listing.includes(rule)) await run(program, ['-w', '-I', 'FORWARD', ...rule.split(' ')]);
    }
  }
}

export async function removeForwarding(names: KernelNames): Promise<void> {
  for (const [program, listing] of await forwardChains()) {
    for (const rule of acceptRules(names)) {
      if (listing.includes(rule)) await run(program, ['-w', '-D', 'FORWARD', ...rule.split(' ')]);
    }
  }
}

/** Spelled as `iptables -S` prints them. The mark covers node ports whose endpoint is on another node. */
function acceptRules({ bridge, table }: KernelNames): readonly string[] {
  const matches = [`-i ${bridge}`, `-o ${bridge}`, `-m connmark --mark ${masqueradeMark}/${masqueradeMark}`];
  return matches.map((match) => `${match} -m comment --comment ${table} -j ACCEPT`);
}

/** The FORWARD chain under each backend, by program. A chain that is empty and accepts everything is left out. */
async function forwardChains(): Promise<ReadonlyMap<string, string>> {
  const legacyTables = '/proc/net/ip_tables_names';
  // Merely listing a legacy table would create it.
  const usesLegacy = existsSync(legacyTables) && readFileSync(legacyTables, 'utf8').includes('filter');
  const chains = new Map<string, string>();
  for (const backend of usesLegacy ? ['iptables-nft', 'iptables-legacy'] : ['iptables-nft']) {
    // Some distributions ship one backend, under the plain name only.
    for (const program of [backend, 'iptables']) {
      const listing = (await attempt(program, ['-w', '-S', 'FORWARD']))?.replaceAll('"', '').trim();
      if (listing === undefined) continue;
      const isRepeat = program !== backend && [...chains.values()].includes(listing);
      if (listing !== '-P FORWARD ACCEPT' && !isRepeat) chains.set(program, listing);
      break;
    }
  }
  return chains;
}
