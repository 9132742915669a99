// Finds the LANs on which this host can hand a packet straight to another.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { contains, overlaps } from '../../../cluster/objects/values/ipv4.ts';
import type { Lan } from '../../../cluster/objects/network/node-lans.ts';
import { isVirtualDevice } from '../../host/interfaces.ts';
import type { HostLink, HostRoute } from './host.ts';

/** In the order in which the kernel prefers the routes. `routes` must not include Shoal's own. */
export function lansIn(nodeAddress: string, links: readonly HostLink[], routes: readonly HostRoute[]): readonly Lan[] {
  function ownAddress({ to, via, device }: HostRoute): string | null {
    const link = links.find(({ name }) => name === device);
    // WireGuard and similar links look directly connected, but don't deliver by next hop.
    if (via !== null || link?.ethernet !== true) return null;
    const inRange = link.addresses.filter((ip) => contains(to, ip)),
      choices = inRange.length > 0 ? inRange : link.addresses;
    if (link.addresses.includes(nodeAddress)) return choices.includes(nodeAddress) ? nodeAddress : (choices[0] ?? null);
    return isVirtualDevice(device) ? null : (choices[0] ?? null);
  }
  const all = routes
    .toSorted((a, b) => b.to.prefix - a.to.prefix || a.metric - b.metric)
    .map((route) => ({ range: route.to, address: ownAddress(route) }));
  const attached = all
    .filter(({ address }) => address !== null)
    .sort((a, b) => Number(b.address === nodeAddress) - Number(a.address === nodeAddress))
    .slice(0, podNetworkLimits.lansMax);
  const exceptions = all.filter(
    (lan, at) =>
      lan.address === null && attached.some((other) => overlaps(lan.range, other.range) && all.indexOf(other) > at),
  );
  const kept = new Set([...attached, ...exceptions.slice(0, podNetworkLimits.lansMax)]);
  return all.filter((lan) => kept.has(lan));
}
