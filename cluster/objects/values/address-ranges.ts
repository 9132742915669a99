// Sets of IPv4 addresses as lists of ranges, which need not be subnets.

import { parseAddress } from './ipv4.ts';
import type { Subnet } from './ipv4.ts';

/** Includes both ends. */
export interface AddressRange {
  readonly first: number;
  readonly last: number;
}

export const rangeOfSubnet = ({ base, size }: Subnet): AddressRange => ({ first: base, last: base + size - 1 });

/** One range for each address. Strings that aren't IPv4 addresses are skipped. */
export function rangesOfAddresses(ips: readonly string[]): AddressRange[] {
  return ips.flatMap((ip) => parseAddress(ip) ?? []).map((address) => ({ first: address, last: address }));
}

/** The same addresses, as sorted ranges that neither overlap nor touch. */
export function mergeRanges(ranges: readonly AddressRange[]): AddressRange[] {
  const merged: AddressRange[] = [];
  for (const range of ranges.toSorted((a, b) => a.first - b.first)) {
    const previous = merged.at(-1);
    if (previous === undefined || range.first > previous.last + 1) merged.push(range);
    else merged[merged.length - 1] = { first: previous.first, last: Math.max(previous.last, range.last) };
  }
  return merged;
}

export function rangeWithout(whole: AddressRange, excluded: readonly AddressRange[]): AddressRange[] {
  const rest: AddressRange[] = [];
  let next = whole.first;
  for (const { first, last } of mergeRanges(excluded)) {
    if (first > whole.last) break;
    if (first > next) rest.push({ first: next, last: first - 1 });
    next = Math.max(next, last + 1);
  }
  if (next <= whole.last) rest.push({ first: next, last: whole.last });
  return rest;
}

/** Whether any of the ranges contains `ip`. This is a binary search, so `merged` must come from `mergeRanges`. */
export function rangesContain(merged: readonly AddressRange[], ip: string): boolean {
  const address = parseAddress(ip);
  if (address === null) return false;
  let low = 0;
  let high = merged.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const range = merged[middle];
    if (range === undefined || address < range.first) high = middle;
    else if (address > range.last) low = middle + 1;
    else return true;
  }
  return false;
}
