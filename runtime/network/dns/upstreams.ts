// Chooses the servers to ask for a name outside the cluster.
//
// A resolver on the host's loopback knows the host's VPNs and split domains, so it is asked where possible. But it
// also answers from /etc/hosts, where the host's own name usually leads to 127.0.1.1, which in a pod is the pod
// itself. And systemd-resolved refuses single-label and .local names, which the servers behind it may know.

import { isIP } from 'node:net';
import { parseResolvConf } from '../../../actors/agents/dns/resolv-conf.ts';
import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { HostFiles } from '../../../cluster/ports/dns.ts';

export interface ResolverFiles extends HostFiles {
  /** The text of /run/systemd/resolve/resolv.conf, which lists the servers behind systemd-resolved. */
  readonly resolvedConf?: string;
}

export interface Upstreams {
  serversFor(name: string): readonly string[];
  /** The name means something only on the host itself, and no other server could be asked. */
  isHostOnly(name: string): boolean;
}

const resolvedStub = '127.0.0.53';
const isLocal = (address: string): boolean => isLoopback(address) || address === '::1' || address === '0.0.0.0';

/** `own` is this server's address. A host may list it in its resolv.conf, and forwarding there would loop. */
export function upstreamsOf({ resolvConf, hosts, resolvedConf = '' }: ResolverFiles, own: string | null): Upstreams {
  const serversIn = (text: string): readonly string[] =>
    parseResolvConf(text)
      .nameservers.filter((address) => isIP(address) !== 0 && address !== own)
      .slice(0, dnsLimits.nameserversMax);
  const listed = serversIn(resolvConf),
    addresses = parseHosts(hosts);
  const uplinks = listed.includes(resolvedStub) ? serversIn(resolvedConf).filter((each) => each !== resolvedStub) : [];
  const pastStub = [...new Set(listed.flatMap((address) => (address === resolvedStub ? uplinks : address)))];
  const isOwnName = (name: string): boolean => name !== 'localhost' && addresses.get(name)?.some(isLoopback) === true;

  function serversFor(name: string): readonly string[] {
    if (isOwnName(name)) return pastStub.filter((address) => !isLocal(address) || uplinks.includes(address));
    if (uplinks.length === 0 || addresses.has(name)) return listed;
    if (!name.includes('.')) return pastStub;
    // The stub may know a .local name through multicast DNS or a VPN's domain.
    return name.endsWith('.local') ? [...new Set([...listed, ...uplinks])] : listed;
  }

  return { serversFor, isHostOnly: (name) => isOwnName(name) && serversFor(name).length === 0 };
}

function parseHosts(text: string): ReadonlyMap<string, readonly string[]> {
  const addresses = new Map<string, string[]>();
  for (const line of text.split('\n')) {
    const [address = '', ...names] = line.replace(/#.*/, '').trim().toLowerCase().split(/\s+/);
    for (const name of names) addresses.set(name, [...(addresses.get(name) ?? []), address]);
  }
  return addresses;
}
