// IPv6 addresses and ranges.

/** Both ends are included. */
export interface Ipv6Range {
  readonly first: bigint;
  readonly last: bigint;
}

/** The spelling of RFC 5952, or null if the text is no IPv6 address. */
export function canonicalIpv6(text: string): string | null {
  return /^[\da-f:.]+$/i.test(text) ? (URL.parse(`http://[${text}]`)?.hostname.slice(1, -1) ?? null) : null;
}

/** For a text that is known to be an address of one family or the other. */
export const isIpv6 = (address: string): boolean => address.includes(':');

/** Whether a canonical address is in 2000::/3, the range that the internet routes. */
export const isGlobalIpv6 = (address: string): boolean => /^[23][\da-f]{3}:/.test(address);

/** Takes CIDR notation or one address. Bits beyond the prefix are ignored. */
export function parseIpv6Range(text: string): Ipv6Range | null {
  const [, address = '', prefix = '128'] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const halves = canonicalIpv6(address)?.split('::');
  if (halves === undefined || Number(prefix) > 128) return null;
  const [head = '', tail = ''] = halves.map((half) =>
    half.replaceAll(/(\w+):?/g, (_, group: string) => group.padStart(4, '0')),
  );
  const value = BigInt(`0x${head}${tail.padStart(32 - head.length, '0')}`);
  const hostBits = (1n << BigInt(128 - Number(prefix))) - 1n;
  return { first: value & ~hostBits, last: value | hostBits };
}

export const isIpv6Range = (text: string): boolean => parseIpv6Range(text) !== null;

export function formatIpv6(value: bigint): string {
  return (
    canonicalIpv6(
      value
        .toString(16)
        .padStart(32, '0')
        .replaceAll(/.{4}(?!$)/g, '$&:'),
    ) ?? ''
  );
}

/** As in a NetworkPolicy. */
export interface IpBlock {
  readonly cidr: string;
  readonly except?: readonly string[];
}

/** The IPv6 addresses that any of the blocks admits, as sorted ranges that don't touch. */
export function ipv6RangesOf(blocks: readonly IpBlock[]): readonly Ipv6Range[] {
  return merged(
    blocks.flatMap(({ cidr, except = [] }) => {
      const range = parseIpv6Range(cidr);
      if (range === null) return [];
      const holes = merged(except.flatMap((text) => parseIpv6Range(text) ?? [])).filter(
        ({ first, last }) => first <= range.last && last >= range.first,
      );
      return [range.first, ...holes.map(({ last }) => last + 1n)]
        .map((first, at) => ({ first, last: (holes[at]?.first ?? range.last + 1n) - 1n }))
        .filter(({ first, last }) => first <= last);
    }),
  );
}

/** Blocks that admit exactly the addresses that both lists admit. */
export const commonIpv6Blocks = (first: readonly IpBlock[], second: readonly IpBlock[]): IpBlock[] =>
  first.flatMap((a) => second.flatMap((b) => commonBlock(a, b) ?? []));

/** Two CIDR ranges are either apart, or one contains the other. */
function commonBlock(a: IpBlock, b: IpBlock): IpBlock | null {
  const [ofA, ofB] = [a, b].map(({ cidr }) => parseIpv6Range(cidr));
  if (!ofA || !ofB || ofA.last < ofB.first || ofB.last < ofA.first) return null;
  const { cidr } = ofA.last - ofA.first < ofB.last - ofB.first ? a : b;
  return { cidr, except: [...(a.except ?? []), ...(b.except ?? [])] };
}

function merged(ranges: readonly Ipv6Range[]): readonly Ipv6Range[] {
  const result: { first: bigint; last: bigint }[] = [];
  for (const range of ranges.toSorted((a, b) => Number(a.first - b.first))) {
    const previous = result.at(-1);
    if (previous === undefined || range.first > previous.last + 1n) result.push({ ...range });
    else if (range.last > previous.last) previous.last = range.last;
  }
  return result;
}
