// Opens a connection to a server through a proxy: by HTTP CONNECT, or by SOCKS5 (RFC 1928 and 1929).

import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect, isIP, isIPv4, isIPv6 } from 'node:net';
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

const socks = { version: 5, noLogin: 0, password: 2, connect: 1, ipv4: 1, name: 3, ipv6: 4 } as const;

async function socksTunnel(proxy: URL, { host, port }: OutboundAddress, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ ...addressOf(proxy), signal });
  const counted = (text: string): number[] => [Buffer.byteLength(text), ...Buffer.from(text)];
  const exchange = (bytes: readonly number[], replyBytes: number): Promise<Buffer> => {
    socket.write(Uint8Array.from(bytes));
    return read(socket, replyBytes);
  };
  try {
    const methods = proxy.username === '' ? [socks.noLogin] : [socks.noLogin, socks.password];
    const [version, method] = await exchange([socks.version, methods.length, ...methods], 2);
    if (version !== socks.version) throw new Error('it is not a SOCKS5 proxy');
    if (method === socks.password) {
      const [, refused] = await exchange(
        [1, ...counted(unescape(proxy.username)), ...counted(unescape(proxy.password))],
        2,
      );
      if (refused !== 0) throw new Error('it refused the user name or password');
    } else if (method !== socks.noLogin) throw new Error('it requires a login');
    const address = isIPv4(host) ? [socks.ipv4, ...host.split('.').map(Number)] : [socks.name, ...counted(host)];
    const [, failure, , type, first = 0] = await exchange(
      [socks.version, socks.connect, 0, ...address, port >> 8, port & 0xff],
      5,
    );
    if (failure !== 0) throw new Error(`it could not connect (SOCKS reply ${failure})`);
    // The rest of the proxy's own address, and its port.
    await read(socket, (type === socks.ipv4 ? 3 : type === socks.ipv6 ? 15 : first) + 2);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

function read(socket: Socket, bytes: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const closed = (): void => reject(new Error('it closed the connection'));
    const attempt = (): void => {
      const data = socket.read(bytes) as Buffer | null;
      if (data === null) return;
      socket.off('readable', attempt).off('close', closed);
      if (data.length === bytes) resolve(data);
      else closed();
    };
    socket.on('readable', attempt).once('close', closed).once('error', reject);
    attempt();
  });
}
