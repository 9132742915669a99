// Sets of IPv4 addresses, as lists of ranges. Two ranges are either disjoint, or one lies within the other.

import { parseAddress, subnetAround } from './ipv4.ts';
import type { Subnet } from './ipv4.ts';

/** Sorted, and without the ranges that lie within others. */
export function disjoint(subnets: readonly Subnet[]): readonly Subnet[] {
  let end = 0;
  return subnets
    .toSorted((a, b) => a.base - b.base || b.size - a.size)
    .filter(({ base, size }) => {
      if (base < end) return false;
      end = base + size;
      return true;
    });
}

/** The addresses of `range` that are in none of `holes`. Each hole adds at most 32 ranges. */
export function without(range: Subnet, holes: readonly Subnet[]): readonly Subnet[] {
  const rest: Subnet[] = [];
  const end = range.base + range.size;
  let next = range.base;
  for (const hole of [...disjoint(holes), { base: end, size: 0 }]) {
    const gapEnd = Math.min(hole.base, end);
    while (next < gapEnd) {
      let size = 1;
      while (next % (2 * size) === 0 && next + 2 * size <= gapEnd) size *= 2;
      rest.push(subnetAround(next, 32 - Math.log2(size)));
      next += size;
    }
    next = Math.max(next, hole.base + hole.size);
  }
  return rest;
}

/** The addresses that are in both sets. */
export function intersection(first: readonly Subnet[], second: readonly Subnet[]): readonly Subnet[] {
  const common: Subnet[] = [];
  const others = disjoint(second).values();
  let other = others.next().value;
  for (const own of disjoint(first))
    for (; other !== undefined && other.base < own.base + own.size; other = others.next().value) {
      if (own.base < other.base + other.size) common.push(own.size < other.size ? own : other);
      // It may hold the next range too.
      if (other.base + other.size > own.base + own.size) break;
    }
  return common;
}

/** `sorted` must come from `disjoint`. */
export function isInAny(sorted: readonly Subnet[], ip: string): boolean {
  const address = parseAddress(ip) ?? -1;
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { base, size } = sorted[middle] as Subnet;
    if (address < base) high = middle;
    else if (address >= base + size) low = middle + 1;
    else return true;
  }
  return false;
}
