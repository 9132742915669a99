// Opens a connection to a server through a proxy: by HTTP CONNECT, or by SOCKS5 (RFC 1928 and 1929).

import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect, isIP, isIPv6 } from 'node:net';
import type { Socket } from 'node:net';
import { unescape } from 'node:querystring';
import type { OutboundAddress } from '../../../cluster/ports.ts';
import { addressOf } from './proxy-settings.ts';
import { tlsOptions } from './trust.ts';

/** `signal` ends the attempt. Errors name the proxy, but never its password. */
export async function openTunnel(proxy: URL, target: OutboundAddress, signal: AbortSignal): Promise<Socket> {
  try {
    return await (proxy.protocol.startsWith('socks') ? socksTunnel : httpTunnel)(proxy, target, signal);
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    throw new Error(`proxyconnect ${proxy.host}: ${message || code}`);
  }
}

export function proxyLogin({ username, password }: URL): Record<string, string> {
  const login = Buffer.from(`${unescape(username)}:${unescape(password)}`).toString('base64');
  return username === '' ? {} : { 'proxy-authorization': `Basic ${login}` };
}

async function httpTunnel(proxy: URL, { host, port }: OutboundAddress, signal: AbortSignal): Promise<Socket> {
  const authority = `${isIPv6(host) ? `[${host}]` : host}:${port}`,
    own = addressOf(proxy);
  const options = {
    ...own,
    method: 'CONNECT',
    path: authority,
    agent: false,
    signal,
    headers: { host: authority, connection: 'keep-alive', ...proxyLogin(proxy) },
  };
  // Node would take the name in the Host header for the proxy's own.
  const servername = isIP(own.host) === 0 ? own.host : '';
  const request = (
    proxy.protocol === 'https:' ? httpsRequest({ ...tlsOptions({}), ...options, servername }) : httpRequest(options)
  ).end();
  const [{ statusCode, statusMessage }, socket] = (await once(request, 'connect')) as [IncomingMessage, Socket];
  if (statusCode === 200) return socket;
  socket.destroy();
  throw new Error(`it answered ${statusCode} ${statusMessage}`);
}

async function socksTunnel(proxy: URL, destination: OutboundAddress, signal: AbortSignal): Promise<Socket> {
  const { SocksClient } = await import('socks');
  // The library takes no signal, so it gets a socket that does. An abort after the handshake must not go unhandled.
  const socket = connect({ ...addressOf(proxy), signal }).on('error', () => {});
  try {
    await once(socket, 'connect');
    await SocksClient.createConnection({
      command: 'connect',
      destination,
      proxy: { ...addressOf(proxy), type: 5, userId: unescape(proxy.username), password: unescape(proxy.password) },
      existing_socket: socket,
    });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
