// Deletes conntrack entries that send a client somewhere other than a current endpoint.
//
// NAT is decided by a flow's first packet. A steady UDP client would stay with a removed endpoint forever, or
// with none if it started before the rule existed. A TCP client would keep sending its SYN to a dead node.
// Established TCP connections are left to `../connections.ts`.

import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import { memoize } from '../../../cluster/memoize.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import type { AddressedPod } from '../nftables/pods.ts';
import { attempt, run } from '../../host/command.ts';
import { floatingAddresses } from '../../host/interfaces.ts';
import { hostAddresses } from '../podnetwork/host.ts';
import { dnsServerPort } from '../podnetwork/names.ts';
import type { Listener } from '../podnetwork/listeners.ts';

/** From `udp 10.96.0.10:53`, or `udp :30053` for any address of the host, to its endpoints as `ip:port`. `*` is any other port, and a port may be a range such as `10000-13000`. */
export type Frontends = ReadonlyMap<string, ReadonlySet<string>>;

export interface HostFrontends {
  /** The address of cluster DNS on this node. */
  readonly gateway?: string | null;
  /** Host programs that keep their port. */
  readonly listeners?: readonly Listener[];
}

export function frontendsOf(
  routes: readonly Route[],
  pods: readonly AddressedPod[],
  { gateway, listeners = [] }: HostFrontends = {},
): Frontends {
  const frontends = new Map<string, ReadonlySet<string>>();
  for (const route of routes) for (const [key, endpoints] of routeFrontends(route)) frontends.set(key, endpoints);
  for (const { ip, hostPorts } of pods) {
    for (const { protocol, hostIP, hostPort, containerPort } of hostPorts) {
      frontends.set(`${protocol.toLowerCase()} ${hostIP}:${hostPort}`, new Set([`${ip}:${containerPort}`]));
    }
  }
  for (const { protocol, ip, port } of listeners) {
    if (ip === '') frontends.delete(`${protocol.toLowerCase()} :${port}`);
  }
  if (gateway) frontends.set(`udp ${gateway}:53`, new Set([`${gateway}:${dnsServerPort}`]));
  return frontends;
}

const routeFrontends = memoize((route: Route): readonly (readonly [string, ReadonlySet<string>])[] => {
  const { protocol, clusterIP, lastPort, nodePort, backends, local, externalAddresses } = route;
  const port = lastPort === undefined ? route.port : `${route.port}-${lastPort}`;
  const addresses = [clusterIP, ...(externalAddresses ?? []).map(({ ip }) => ip)].map((ip) => `${ip}:${port}`);
  if (nodePort > 0) addresses.push(`:${nodePort}`);
  if (externalAddresses?.some(({ withPrivateAddresses }) => withPrivateAddresses)) addresses.push(`:${port}`);
  const endpoints = new Set(
    [...backends, ...(local?.backends ?? [])].map((backend) => `${backend.ip}:${backend.port}`),
  );
  const hosts = new Set([...endpoints].map((endpoint) => endpoint.replace(/\d+$/, '*')));
  return [
    ...addresses.map(
      (address) => [`${protocol.toLowerCase()} ${address}`, lastPort === undefined ? endpoints : hosts] as const,
    ),
    ...(route.allPorts ? ['tcp', 'udp'].map((each) => [`${each} ${clusterIP}:*`, hosts] as const) : []),
  ];
});

/** The frontends that are new, gone, have lost an endpoint or have gained their first. */
export function affectedFrontends(before: Frontends, after: Frontends): Frontends {
  const affected = new Map<string, ReadonlySet<string>>();
  for (const key of new Set([...before.keys(), ...after.keys()])) {
    const old = before.get(key),
      now = after.get(key) ?? new Set<string>();
    if (old === now) continue;
    const changed = old === undefined || (old.size === 0 && now.size > 0) || [...old].some((each) => !now.has(each));
    if (changed) affected.set(key, now);
  }
  return affected;
}

/** The original destination, and then the source of the replies. */
const entryPattern = /^(udp|tcp) .*? dst=(\S+) sport=\d+ dport=(\d+) .*?src=(\S+) dst=\S+ sport=(\d+)/gm;

export async function sweepConntrack(frontends: Frontends): Promise<void> {
  if (frontends.size === 0) return;
  const own = new Set([...hostAddresses(), ...floatingAddresses()]);
  const ranges = [...frontends].flatMap(([key, endpoints]) => {
    const [, address, first, last] = /^(.*):(\d+)-(\d+)$/.exec(key) ?? [];
    return address === undefined ? [] : { address, first: Number(first), last: Number(last), endpoints };
  });
  const endpointsAt = (address: string, port: number): ReadonlySet<string> | undefined =>
    frontends.get(`${address}:${port}`) ??
    ranges.find((range) => range.address === address && port >= range.first && port <= range.last)?.endpoints;
  for (const protocol of new Set([...frontends.keys()].map((key) => key.slice(0, 3)))) {
    const scope = ['-f', 'ipv4', '-p', protocol, ...(protocol === 'tcp' ? ['--state', 'SYN_SENT'] : [])];
    const listing = await run('conntrack', ['-L', ...scope]);
    const stale = new Set<string>();
    for (const [, , ip = '', port, endpoint, endpointPort] of listing.matchAll(entryPattern)) {
      const current =
        endpointsAt(`${protocol} ${ip}`, Number(port)) ??
        (own.has(ip) ? endpointsAt(`${protocol} `, Number(port)) : frontends.get(`${protocol} ${ip}:*`));
      if (isLoopback(ip) || current === undefined) continue;
      if (current.has(`${endpoint}:${endpointPort}`) || current.has(`${endpoint}:*`)) continue;
      stale.add(`--orig-dst ${ip} --orig-port-dst ${port} --reply-src ${endpoint} --reply-port-src ${endpointPort}`);
    }
    // Deleting fails if the entries have expired in the meantime.
    for (const filter of stale) await attempt('conntrack', ['-D', ...scope, ...filter.split(' ')]);
  }
}
