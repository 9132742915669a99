// Lets the host forward pod traffic.
//
// Docker sets the policy of iptables' FORWARD chain to DROP, and an accept in another table can't override that.
// So these few rules go into that chain itself, under whichever iptables backends are in use. Connections from
// outside pass the owner's rules in DOCKER-USER first, as those to Docker's own ports do.

import { readFileSync, writeFileSync } from 'node:fs';
import { attempt, run } from '../../host/command.ts';
import { dnsMark, masqueradeMark, outsideMark } from './names.ts';
import type { KernelNames } from './names.ts';

export const readSysctl = (path: string): string => readFileSync(`/proc/sys/${path}`, 'utf8').trim();

export function setSysctl(path: string, value: string): void {
  if (readSysctl(path) !== value) writeFileSync(`/proc/sys/${path}`, value);
}

export const enableSysctl = (path: string): void => setSysctl(path, '1');

type Family = 'ip' | 'ip6';

/** `hasWireguard`: the host may also relay between other nodes. */
export async function allowForwarding(names: KernelNames, hasWireguard = false): Promise<void> {
  enableSysctl('net/ipv4/ip_forward');
  await addAcceptRules(names, 'ip', hasWireguard);
  await addDockerJump(names);
}

/** Keeps the jump above this peer's other rules, under each backend that has Docker's chain. */
async function addDockerJump(names: KernelNames): Promise<void> {
  const jump = dockerJump(names);
  for (const [program, listing] of await listChain('FORWARD', 'ip')) {
    const own = listing.split('\n').filter((line) => line.includes(names.table));
    if (own[0]?.includes(jump) === true || (await attempt(program, ['-w', '-S', dockerChain])) === null) continue;
    if (listing.includes(jump)) await run(program, ['-w', '-D', 'FORWARD', ...jump.split(' ')]);
    await run(program, ['-w', '-I', 'FORWARD', ...jump.split(' ')]);
  }
}

const dockerChain = 'DOCKER-USER';
const marked = (mark: string): string => `-m connmark --mark ${mark}/${mark}`;

/** Replies are left out. Those from another node's pod arrive on the same interface as an outsider's packets. */
const dockerJump = ({ table }: KernelNames): string =>
  `${marked(outsideMark)} -m conntrack --ctdir ORIGINAL -m comment --comment ${table} -j ${dockerChain}`;

export async function addAcceptRules(names: KernelNames, family: Family, hasWireguard = false): Promise<void> {
  for (const [chain, rules] of acceptRules(names, family, hasWireguard)) {
    for (const [program, listing] of await listChain(chain, family)) {
      // Each goes to the top of the chain, so the rules that match most packets end up first.
      for (const rule of rules.toReversed()) {
        if (!listing.includes(rule)) await run(program, ['-w', '-I', chain, ...rule.split(' ')]);
      }
    }
  }
}

export async function removeForwarding(names: KernelNames, family: Family = 'ip'): Promise<void> {
  for (const [chain, rules] of acceptRules(names, family, true)) {
    for (const [program, listing] of await listChain(chain, family)) {
      for (const rule of [...rules, dockerJump(names)]) {
        if (listing.includes(rule)) await run(program, ['-w', '-D', chain, ...rule.split(' ')]);
      }
    }
  }
}

/** By chain, spelled as `iptables -S` prints them. */
function acceptRules(
  { bridge, wireguard, table }: KernelNames,
  family: Family,
  hasWireguard: boolean,
): ReadonlyMap<string, readonly string[]> {
  const accept = (match: string): string => `${match} -m comment --comment ${table} -j ACCEPT`;
  if (family === 'ip6') return new Map([['FORWARD', [`-i ${bridge}`, `-o ${bridge}`].map(accept)]]);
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
function hasLegacyFilterTable(family: Family): boolean {
  try {
    return readFileSync(`/proc/net/${family}_tables_names`, 'utf8').includes('filter');
  } catch {
    return false;
  }
}

/** A chain under each backend, by program. A chain that is empty and accepts everything is left out. */
async function listChain(chain: string, family: Family): Promise<ReadonlyMap<string, string>> {
  const usesLegacy = hasLegacyFilterTable(family);
  const plain = `${family}tables`;
  const chains = new Map<string, string>();
  for (const backend of usesLegacy ? [`${plain}-nft`, `${plain}-legacy`] : [`${plain}-nft`]) {
    // Some distributions ship one backend, under the plain name only.
    for (const program of [backend, plain]) {
      const listing = (await attempt(program, ['-w', '-S', chain]))?.replaceAll('"', '').trim();
      if (listing === undefined) continue;
      const isRepeat = program !== backend && [...chains.values()].includes(listing);
      if (listing !== `-P ${chain} ACCEPT` && !isRepeat) chains.set(program, listing);
      break;
    }
  }
  return chains;
}
