// The proxy through which an API server is reached, chosen as kubectl chooses it.

import type http from 'node:http';
import { createRequire } from 'node:module';
import { BlockList, isIP } from 'node:net';

export const isProxyUrl = (url: string): boolean => /^(https?|socks5h?):\/\//.test(url);

export function proxyAgent(url: string, Agent: typeof http.Agent): http.Agent {
  if (url.startsWith('http')) return new Agent({ proxyEnv: { HTTP_PROXY: url, HTTPS_PROXY: url } });
  const { SocksProxyAgent } = createRequire(import.meta.url)('socks-proxy-agent') as typeof import('socks-proxy-agent');
  // The proxy resolves the server's name, which may mean nothing on this machine.
  return new SocksProxyAgent(url.replace(/^socks5:/, 'socks5h:'));
}

/** From $HTTPS_PROXY or $HTTP_PROXY, unless the server is local or $NO_PROXY exempts it. Empty for none. */
export function proxyFromEnvironment(server: string, env = process.env): string {
  const { protocol, hostname, port } = new URL(server),
    host = hostname.replace(/^\[|\]$/g, '');
  const variable = (name: string): string => env[name] || env[name.toLowerCase()] || '';
  const proxy = variable(protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY');
  const exemptions = [
    'localhost',
    '127.0.0.0/8',
    '::1',
    ...variable('NO_PROXY')
      .toLowerCase()
      .split(',')
      .map((each) => each.trim()),
  ];
  const ownPort = port || (protocol === 'https:' ? '443' : '80');
  if (proxy === '' || exemptions.some((each) => exempts(each, host, ownPort))) return '';
  return proxy.includes('://') ? proxy : `http://${proxy}`;
}

/** An entry is `*`, a CIDR, an address, or a domain with its subdomains. The last two may have a port. */
function exempts(entry: string, host: string, port: string): boolean {
  const [network = '', bits] = entry.split('/'),
    family = isIP(network) === 6 ? 'ipv6' : 'ipv4';
  if (bits !== undefined) {
    if (isIP(network) === 0 || !/^\d+$/.test(bits) || Number(bits) > (family === 'ipv6' ? 128 : 32)) return false;
    const range = new BlockList();
    range.addSubnet(network, Number(bits), family);
    return range.check(host, family);
  }
  const domain = entry.replace(/^\*\./, '.');
  return (
    entry === '*' ||
    [host, `${host}:${port}`].some(
      (own) => own === domain || own.endsWith(domain.startsWith('.') ? domain : `.${domain}`),
    )
  );
}
