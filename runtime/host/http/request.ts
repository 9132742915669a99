// Starts one HTTP request on a connection of its own, directly or through a proxy.

import { request } from 'node:http';
import type { ClientRequest, OutgoingHttpHeaders, RequestOptions } from 'node:http';
import { version } from '../version.ts';
import { openConnection } from './connect.ts';
import type { TlsSettings } from './connect.ts';
import { addressOf } from './proxy-settings.ts';
import { proxyLogin } from './tunnel.ts';

export const userAgent = `shoal/${version}`;

export interface RequestSettings extends Pick<RequestOptions, 'method' | 'signal' | 'timeout'> {
  readonly headers: OutgoingHttpHeaders;
  readonly proxy: URL | null;
  readonly tls: TlsSettings;
}

/** The caller ends the request. Its socket is handed over connected and, for https, verified. */
export function startRequest(
  url: URL,
  { method, headers, signal, timeout, proxy, tls }: RequestSettings,
): ClientRequest {
  // HTTP proxies commonly allow CONNECT to port 443 only, so they get plain requests to forward.
  const isForwarded = url.protocol === 'http:' && proxy !== null && proxy.protocol.startsWith('http');
  const next = isForwarded ? proxy : url,
    connecting = new AbortController();
  const target = {
    address: addressOf(next),
    proxy: isForwarded ? null : proxy,
    tls: next.protocol !== 'https:' ? null : isForwarded ? {} : tls,
  };
  const outgoing = request({
    method,
    signal,
    timeout,
    path: `${isForwarded ? url.origin : ''}${url.pathname}${url.search}`,
    headers: { host: url.host, ...headers, ...(isForwarded ? proxyLogin(proxy) : {}) },
    createConnection(_, done) {
      const timer = timeout === undefined ? undefined : setTimeout(() => outgoing.emit('timeout'), timeout);
      openConnection(target, connecting.signal)
        .finally(() => clearTimeout(timer))
        .then(
          (socket) => done(null, socket.setTimeout(timeout ?? 0)),
          (error: Error) => done(connecting.signal.reason ?? error, undefined as never),
        );
      return undefined;
    },
  });
  // Node would wait for the socket before it lets a destroyed request fail.
  const destroy = outgoing.destroy.bind(outgoing);
  outgoing.destroy = (error) => {
    if (outgoing.socket === null) connecting.abort(error);
    return destroy(error);
  };
  return outgoing;
}
