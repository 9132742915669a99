// Reads TCP connections from the kernel's connection table, which knows the pod behind each Service address.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { runTool } from '../../host/command.ts';
import { lostMark } from '../podnetwork/names.ts';

export type Family = 'ipv4' | 'ipv6';

export interface Address {
  readonly ip: string;
  readonly port: number;
}

/** A connection as one of its ends sees it. */
export interface SocketPair {
  readonly local: Address;
  readonly peer: Address;
}

/** A connection as its client and its server see it. With NAT, they see different addresses. */
export interface Flow {
  readonly client: SocketPair;
  readonly server: SocketPair;
}

/**
 * A shell script that lists conntrack entries. It filters with `grep`, because parsing up to a million entries would
 * block the peer's event loop.
 */
const listScript = [
  'family=$1; shift',
  '{ conntrack -L -f "$family" -p tcp || echo failed; } | grep -v -e " TIME_WAIT " -e " CLOSE " | grep -F -e failed "$@"',
  '[ $? -le 1 ]',
].join('; ');

/**
 * Lists open connections with an address that starts with one of `prefixes`. A trailing space makes a prefix match
 * exactly.
 */
export async function listFlows(family: Family, prefixes: readonly string[]): Promise<Flow[]> {
  const wanted = prefixes.length > podNetworkLimits.flowFiltersMax ? [''] : prefixes;
  const patterns = wanted.flatMap((prefix) => ['-e', `src=${prefix}`]);
  const { ok, output, error } = await runTool('sh', ['-c', listScript, 'sh', family, ...patterns]);
  if (!ok || output.endsWith('failed')) throw new Error(error.split('\n')[0] || 'conntrack failed');
  return parseFlows(output);
}

const tuple = String.raw`src=([\da-f.:]+) dst=([\da-f.:]+) sport=(\d+) dport=(\d+)`;
const entryPattern = new RegExp(`^tcp .*? ${tuple} .*?${tuple}\\b`, 'gm');

export function parseFlows(listing: string): Flow[] {
  const pairOf = ([source = '', destination = '', sourcePort, destinationPort]: readonly string[]): SocketPair => ({
    local: { ip: source, port: Number(sourcePort) },
    peer: { ip: destination, port: Number(destinationPort) },
  });
  return [...listing.matchAll(entryPattern)].map((match) => ({
    client: pairOf(match.slice(1, 5)),
    server: pairOf(match.slice(5, 9)),
  }));
}

/**
 * A shell script that deletes or marks an address's conntrack entries. Its exit status is ignored, because both
 * commands fail if no entry matches.
 */
const resetScript = [
  'conntrack -D -f "$1" -p tcp --reply-src "$2" --dst-nat >/dev/null',
  `conntrack -U -f "$1" -p tcp --reply-src "$2" --mark ${lostMark} >/dev/null`,
].join('; ');

/**
 * Makes the next packet of each connection to `ip` get a TCP reset, for clients whose socket can't be destroyed. A DNAT
 * entry is deleted, so the packet goes to whatever serves that port now. A direct connection is marked for a reject
 * rule.
 */
export async function resetFlowsTo(ip: string): Promise<void> {
  const family: Family = ip.includes(':') ? 'ipv6' : 'ipv4';
  await runTool('sh', ['-c', resetScript, 'sh', family, ip]);
}
