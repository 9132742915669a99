// Lets the host forward pod traffic.
//
// Docker sets the policy of iptables' FORWARD chain to DROP, and an accept in another table can't override that.
// So these few rules go into that chain itself, under whichever iptables backends are in use.

import { readFileSync, writeFileSync } from 'node:fs';
import { attempt, run } from '../../host/command.ts';
import { dnsMark, masqueradeMark } from './names.ts';
import type { KernelNames } from './names.ts';

export function enableSysctl(path: string): void {
  const file = `/proc/sys/${path}`;
  if (readFileSync(file, 'utf8').trim() !== '1') writeFileSync(file, '1');
}

/** `hasWireguard`: the host may also relay between other nodes. */
export async function allowForwarding(names: KernelNames, hasWireguard = false): Promise<void> {
  enableSysctl('net/ipv4/ip_forward');
  for (const [chain, rules] of acceptRules(names, hasWireguard)) {
    for (const [program, listing] of await listChain(chain)) {
      // Each goes to the top of the chain, so the rules that match most packets end up first.
      for (const rule of rules.toReversed()) {
        if (!listing.includes(rule)) await run(program, ['-w', '-I', chain, ...rule.split(' ')]);
      }
    }
  }
}

export async function removeForwarding(names: KernelNames): Promise<void> {
  for (const [chain, rules] of acceptRules(names, true)) {
    for (const [program, listing] of await listChain(chain)) {
      for (const rule of rules) {
        if (listing.includes(rule)) await run(program, ['-w', '-D', chain, ...rule.split(' ')]);
      }
    }
  }
}

/** By chain, spelled as `iptables -S` prints them. */
function acceptRules(
  { bridge, wireguard, table }: KernelNames,
  hasWireguard: boolean,
): ReadonlyMap<string, readonly string[]> {
  const accept = (match: string): string => `${match} -m comment --comment ${table} -j ACCEPT`;
  const marked = (mark: string): string => `-m connmark --mark ${mark}/${mark}`;
  return new Map([
    // The mark covers node ports whose endpoint is on another node.
    [
      'FORWARD',
      [
        `-i ${bridge}`,
        `-o ${bridge}`,
        marked(masqueradeMark),
        ...(hasWireguard ? [`-i ${wireguard} -o ${wireguard}`] : []),
      ].map(accept),
    ],
    // A firewall that admits pods to port 53 would drop their queries after the redirect.
    ['INPUT', [accept(marked(dnsMark))]],
  ]);
}

/** Merely listing a legacy table would create it. The file may be missing, or unreadable to a user namespace's root. */
function hasLegacyFilterTable(): boolean {
  try {
    return readFileSync('/proc/net/ip_tables_names', 'utf8').includes('filter');
  } catch {
    return false;
  }
}

/** A chain under each backend, by program. A chain that is empty and accepts everything is left out. */
async function listChain(chain: string): Promise<ReadonlyMap<string, string>> {
  const usesLegacy = hasLegacyFilterTable();
  const chains = new Map<string, string>();
  for (const backend of usesLegacy ? ['iptables-nft', 'iptables-legacy'] : ['iptables-nft']) {
    // Some distributions ship one backend, under the plain name only.
    for (const program of [backend, 'iptables']) {
      const listing = (await attempt(program, ['-w', '-S', chain]))?.replaceAll('"', '').trim();
      if (listing === undefined) continue;
      const isRepeat = program !== backend && [...chains.values()].includes(listing);
      if (listing !== `-P ${chain} ACCEPT` && !isRepeat) chains.set(program, listing);
      break;
    }
  }
  return chains;
}
