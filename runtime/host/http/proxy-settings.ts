// Which proxy a call goes through. HTTPS_PROXY, HTTP_PROXY and NO_PROXY are read as Go reads them.

import { BlockList, isIP } from 'node:net';
import type { OutboundAddress } from '../../../cluster/ports.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

const schemes = ['http:', 'https:', 'socks5:', 'socks5h:'];

/**
 * The proxy for an address. Null for a direct connection. Throws if the address needs the proxy and its URL is invalid.
 */
export function proxyFor(address: OutboundAddress, env: Environment, variable = 'HTTPS_PROXY'): URL | null {
  const proxy = env[variable] || env[variable.toLowerCase()];
  if (!proxy) return null;
  const exceptions = (env['NO_PROXY'] || env['no_proxy'] || '')
    .toLowerCase()
    .split(',')
    .map((entry) => entry.trim());
  const host = address.host.toLowerCase();
  if (
    host === 'localhost' ||
    isClusterName(host) ||
    ['127.0.0.0/8', '::1', ...exceptions].some((entry) => matches(entry, host, address.port))
  ) {
    return null;
  }
  return parseProxy(proxy, variable);
}

export const proxyForUrl = (url: URL, env: Environment): URL | null =>
  proxyFor(addressOf(url), env, url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY');

export function parseProxy(text: string, setting: string): URL {
  const url = URL.parse(text.includes('://') ? text : `http://${text}`);
  if (url !== null && url.hostname !== '' && schemes.includes(url.protocol)) return url;
  // The value may hold a password, so it is not repeated.
  throw new Error(`${setting} must be an http, https or socks5 URL, such as http://proxy.example.com:3128`);
}

/** No proxy can resolve such a name. */
export const isClusterName = (host: string): boolean => /\.(svc|cluster\.local)\.?$/.test(host);

export const addressOf = ({ protocol, hostname, port }: URL): OutboundAddress => ({
  host: hostname.replace(/^\[(.*)\]$/, '$1'),
  port: Number(port || ({ 'http:': 80, 'https:': 443 }[protocol] ?? 1080)),
});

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
