// Which proxy a call to an outside server goes through. HTTPS_PROXY and NO_PROXY are read as Go reads them.

import { BlockList, isIP } from 'node:net';
import type { OutboundAddress } from '../../../cluster/ports.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

const schemes = ['http:', 'https:', 'socks5:', 'socks5h:'];

/** Null for a direct connection. Throws if the address needs the proxy and its URL is invalid. */
export function proxyFor(address: OutboundAddress, env: Environment): URL | null {
  const proxy = env['HTTPS_PROXY'] || env['https_proxy'];
  if (!proxy) return null;
  const exceptions = (env['NO_PROXY'] || env['no_proxy'] || '')
    .toLowerCase()
    .split(',')
    .map((entry) => entry.trim());
  const host = address.host.toLowerCase();
  if (
    host === 'localhost' ||
    ['127.0.0.0/8', '::1', ...exceptions].some((entry) => matches(entry, host, address.port))
  ) {
    return null;
  }
  const url = URL.parse(proxy.includes('://') ? proxy : `http://${proxy}`);
  if (url !== null && url.hostname !== '' && schemes.includes(url.protocol)) return url;
  // The value may hold a password, so it is not repeated.
  throw new Error('HTTPS_PROXY must be an http, https or socks5 URL, such as http://proxy.example.com:3128');
}

function matches(entry: string, host: string, port: number): boolean {
  if (entry === '*') return true;
  const [, network, bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (network !== undefined) return isInNetwork(host, network, Number(bits));
  const [, name = entry, onlyPort] = /^\[(.+)\](?::(\d+))?$/.exec(entry) ?? /^([^:]*):(\d+)$/.exec(entry) ?? [];
  if (name === '' || (onlyPort !== undefined && Number(onlyPort) !== port)) return false;
  if (isIP(name) !== 0) return isInNetwork(host, name, addressBits(name));
  if (isIP(host) !== 0) return false;
  const domain = name.replace(/^\*\./, '.');
  return domain.startsWith('.') ? host.endsWith(domain) : host === domain || host.endsWith(`.${domain}`);
}

const addressBits = (ip: string): number => (isIP(ip) === 4 ? 32 : 128);
const familyOf = (ip: string): 'ipv4' | 'ipv6' => (isIP(ip) === 4 ? 'ipv4' : 'ipv6');

function isInNetwork(host: string, network: string, bits: number): boolean {
  if (isIP(host) === 0 || isIP(network) === 0 || bits > addressBits(network)) return false;
  const list = new BlockList();
  list.addSubnet(network, bits, familyOf(network));
  return list.check(host, familyOf(host));
}
