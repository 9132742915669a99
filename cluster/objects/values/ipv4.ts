// IPv4 addresses and ranges as numbers. Only the canonical dotted form parses.

export interface Subnet {
  readonly base: number;
  readonly prefix: number;
  /** The number of addresses, including the first and the last. */
  readonly size: number;
}

const byte = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const addressPattern = new RegExp(`^${byte}\\.${byte}\\.${byte}\\.${byte}$`);
const zeroCode = '0'.charCodeAt(0);

export function isIpv4(text: string): boolean {
  return addressPattern.test(text);
}

export function parseAddress(text: string): number | null {
  if (!isIpv4(text)) return null;
  let address = 0;
  let part = 0;
  // Each change of a pod's address parses all those of its node, so this allocates nothing.
  for (let at = 0; at < text.length; at++) {
    if (text[at] === '.') {
      address = (address + part) * 256;
      part = 0;
    } else part = part * 10 + text.charCodeAt(at) - zeroCode;
  }
  return address + part;
}

export function formatAddress(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.');
}

/** Host bits are cleared, so 10.1.2.3/8 is 10.0.0.0/8. */
export function parseSubnet(text: string): Subnet | null {
  const match = /^([\d.]+)\/(3[0-2]|[12]?\d)$/.exec(text);
  const address = parseAddress(match?.[1] ?? '');
  return address === null ? null : subnetAround(address, Number(match?.[2]));
}

export function subnetAround(address: number, prefix: number): Subnet {
  const size = 2 ** (32 - prefix);
  return { base: address - (address % size), prefix, size };
}

export function formatSubnet({ base, prefix }: Subnet): string {
  return `${formatAddress(base)}/${prefix}`;
}

export function contains({ base, size }: Subnet, ip: string): boolean {
  const address = parseAddress(ip);
  return address !== null && address >= base && address < base + size;
}

export function overlaps(a: Subnet, b: Subnet): boolean {
  return a.base < b.base + b.size && b.base < a.base + a.size;
}

export function isLoopback(ip: string): boolean {
  return ip.startsWith('127.');
}

/** Whether the address is one that many sites may use: of RFC 1918, or of carrier-grade NAT. */
export function isPrivate(ip: string): boolean {
  return privateRanges.some((range) => contains(range, ip));
}

/** Whether it is an address that the internet may route to. Link-local ones and those for benchmarks are not. */
export function isPublic(ip: string): boolean {
  return isIpv4(ip) && !isPrivate(ip) && !isLoopback(ip) && !/^(169\.254|198\.1[89])\./.test(ip);
}

export const privateRanges: readonly Subnet[] = [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
].flatMap((text) => parseSubnet(text) ?? []);

export function firstAddress(subnet: Subnet): string {
  return formatAddress(subnet.base + 1);
}

/** A node's own address on its pod subnet. */
export function gatewayOf(podCIDR: string): string | null {
  const subnet = parseSubnet(podCIDR);
  return subnet === null ? null : firstAddress(subnet);
}
