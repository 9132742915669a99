// The network settings `virtualIP` and `loadBalancerRange`. A value that doesn't parse counts as unset.

import { floatingIpLimits } from '../../limits/floating-ip.ts';
import { formatAddress, formatSubnet, parseAddress, parseSubnet } from '../values/ipv4.ts';
import type { Subnet } from '../values/ipv4.ts';
import { reservedRanges } from './network-config.ts';
import type { NetworkConfig } from './network-config.ts';

/** Both ends are included. */
export interface AddressRange {
  readonly first: number;
  readonly last: number;
}

export interface FloatingIpSettings {
  readonly virtualIP: string | null;
  /** Empty if load balancers use the nodes' own addresses. */
  readonly ranges: readonly AddressRange[];
}

type Written = Partial<Pick<NetworkConfig, 'virtualIP' | 'loadBalancerRange' | 'loadBalancer'>>;

export function parseFloatingIpSettings({
  virtualIP = '',
  loadBalancerRange = '',
  loadBalancer,
}: Written): FloatingIpSettings {
  const ranges = loadBalancerRange === '' || loadBalancer === 'none' ? [] : parseRanges(loadBalancerRange);
  return {
    virtualIP: virtualIpError(virtualIP) === null ? virtualIP : null,
    ranges: typeof ranges === 'string' ? [] : ranges,
  };
}

export function virtualIpError(text: string): string | null {
  const address = parseAddress(text);
  if (address === null) return 'must be one IPv4 address, such as 192.168.1.100';
  return reservedError({ first: address, last: address });
}

/** Takes `FROM-TO`, a CIDR block, one address, or several of these with commas. Returns the reason if `text` is wrong. */
export function parseRanges(text: string): readonly AddressRange[] | string {
  const ranges: AddressRange[] = [];
  for (const entry of text.split(',')) {
    const range = parseRange(entry.trim());
    if (typeof range === 'string') return range;
    const error = reservedError(range);
    if (error !== null) return error;
    if (ranges.some((other) => intersect(range, other))) return `has ranges that overlap, at ${entry.trim()}`;
    ranges.push(range);
    if (sizeOf(ranges) > floatingIpLimits.rangeSizeMax)
      return `must not have more than ${floatingIpLimits.rangeSizeMax} addresses`;
  }
  return ranges;
}

function parseRange(entry: string): AddressRange | string {
  const block = parseSubnet(entry);
  if (block !== null)
    return formatSubnet(block) === entry ? rangeOf(block) : `has host bits set; did you mean ${formatSubnet(block)}?`;
  const ends = entry.split('-').map((end) => parseAddress(end.trim()));
  const [first = null, last = first] = ends;
  if (first === null || last === null || ends.length > 2)
    return 'must be a range of IPv4 addresses, such as 192.168.1.101-192.168.1.120';
  return first <= last
    ? { first, last }
    : `ends before it begins; did you mean ${formatAddress(last)}-${formatAddress(first)}?`;
}

/** What is wrong with the two settings, under the names given for them. `internal`: the ranges of pods and cluster IPs. */
export function floatingIpSettingsError(
  { virtualIP = '', loadBalancerRange = '', loadBalancer }: Written,
  internal: readonly Subnet[],
  names = { virtualIP: 'virtualIP', range: 'loadBalancerRange', none: 'loadBalancer: none' },
): string | null {
  const internalError = (all: readonly AddressRange[]): string | null => {
    const subnet = internal.find((each) => all.some((range) => intersect(range, rangeOf(each))));
    return subnet === undefined
      ? null
      : `must not be in ${formatSubnet(subnet)}, which is for the cluster's pods or cluster IPs`;
  };
  const address = parseAddress(virtualIP) ?? 0;
  const ipError =
    virtualIP === '' ? null : (virtualIpError(virtualIP) ?? internalError([{ first: address, last: address }]));
  if (ipError !== null) return `${names.virtualIP} ${ipError}`;
  if (loadBalancerRange === '') return null;
  const ranges = parseRanges(loadBalancerRange);
  if (typeof ranges === 'string') return `${names.range} ${ranges}`;
  if (inRanges(ranges, virtualIP)) return `${names.range} must not contain the virtual IP, ${virtualIP}`;
  if (loadBalancer === 'none') return `${names.range} has no effect with ${names.none}; remove one of them`;
  const rangeError = internalError(ranges);
  return rangeError === null ? null : `${names.range} ${rangeError}`;
}

export function inRanges(ranges: readonly AddressRange[], ip: string): boolean {
  const address = parseAddress(ip);
  return address !== null && ranges.some(({ first, last }) => first <= address && address <= last);
}

export function addressesIn(ranges: readonly AddressRange[]): readonly string[] {
  return ranges.flatMap(({ first, last }) =>
    Array.from({ length: last - first + 1 }, (_, at) => formatAddress(first + at)),
  );
}

export function formatRanges(ranges: readonly AddressRange[]): string {
  return ranges.map(({ first, last }) => [...new Set([first, last])].map(formatAddress).join('-')).join(',');
}

function reservedError(range: AddressRange): string | null {
  const reserved = [...reservedRanges, '240.0.0.0/4'].find((text) =>
    intersect(range, rangeOf(parseSubnet(text) ?? { base: 0, size: 0 })),
  );
  return reserved === undefined ? null : `must not be in the reserved range ${reserved}`;
}

const rangeOf = ({ base, size }: Pick<Subnet, 'base' | 'size'>): AddressRange => ({
  first: base,
  last: base + size - 1,
});
const intersect = (a: AddressRange, b: AddressRange): boolean => a.first <= b.last && b.first <= a.last;
const sizeOf = (ranges: readonly AddressRange[]): number =>
  ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
