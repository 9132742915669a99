// IPv4 arithmetic for DNS records.

import { parseIpv4 } from '../../../cluster/api/resources/names.ts';
import { parseCidr } from '../../../cluster/state/allocate.ts';

export const parseAddress = (text: string): number | null => parseIpv4(text)?.reduce((a, b) => a * 256 + b) ?? null;

export function contains(cidr: string, text: string): boolean {
  const range = parseCidr(cidr), address = parseAddress(text);
  return range !== null && address !== null && address >= range.base && address < range.base + range.size;
}

export const gatewayOf = (cidr: string): string => cidr.replace(/(\d+)\/\d+$/, (_, last) => String(Number(last) + 1));
