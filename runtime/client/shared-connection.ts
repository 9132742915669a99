// One HTTP/2 connection to each API server, which all of a command's requests share. Over HTTP/1.1, each request that
// is sent beside another needs a connection of its own, which costs two round trips and a TLS handshake.

import { connect as connectHttp2 } from 'node:http2';
import type { ClientHttp2Session } from 'node:http2';
import { isIP } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { TLSSocket } from 'node:tls';
import { addressOf } from '../host/http/proxy-settings.ts';
import { tlsOptions } from '../host/http/trust.ts';
import type { Credentials } from './kubeconfig.ts';

export interface Seat {
  /** Null if the server doesn't offer HTTP/2. Rejects if there is no connection. */
  readonly session: Promise<ClientHttp2Session | null>;
  /** Makes later requests connect again. Those that are under way go on. */
  distrust(): void;
  /** Call it once, when the request has ended. */
  leave(): void;
}

interface Connection {
  readonly socket: TLSSocket;
  readonly session: Promise<ClientHttp2Session | null>;
  requests: number;
  idleTimer?: NodeJS.Timeout;
}

/** Both are as in Node's own pool. A connection that was unused for longer may have been dropped by a router on the way. */
const idleMsMax = 5_000;
const keepAliveMs = 1_000;
/** Lets one answer arrive at 30 MB/s over 60 ms. HTTP/2's default of 64 KiB would allow 1 MB/s. */
const streamWindowBytes = 2 * 2 ** 20;
const connectionWindowBytes = 16 * 2 ** 20;
/** Node resets streams beyond this, and counts the bodies that wait to be sent. A Secret has up to 1 MiB. */
const sessionMegabytesMax = 512;

/** By server and by the credentials that the handshake uses. */
const connections = new Map<string, Connection>();
/** The origins that have turned HTTP/2 down, as a gateway in front of the API may. */
const withoutHttp2 = new Set<string>();

/** Takes a seat on the connection to the URL's server, and opens it if need be. Null if requests can't share one. */
export function takeSeat(url: URL, credentials: Credentials): Seat | null {
  const { ca, cert, key, servername, insecure, proxyUrl = '' } = credentials;
  if (url.protocol !== 'https:' || proxyUrl !== '' || withoutHttp2.has(url.origin)) return null;
  const name = [url.origin, ca, cert, key, servername, insecure].join('\0');
  const connection = connections.get(name) ?? open(url, credentials, () => distrust());
  function distrust(): void {
    if (connections.get(name) === connection) connections.delete(name);
  }
  function close(): void {
    distrust();
    connection.socket.destroy();
  }
  connections.set(name, connection);
  clearTimeout(connection.idleTimer);
  connection.requests += 1;
  connection.socket.ref();
  return {
    session: connection.session,
    distrust,
    leave() {
      connection.requests -= 1;
      if (connection.requests > 0) return;
      if (connections.get(name) !== connection) return close();
      connection.socket.unref();
      connection.idleTimer = setTimeout(close, idleMsMax).unref();
    },
  };
}

/** `onEnd` is called once the connection takes no new requests. */
function open(url: URL, credentials: Credentials, onEnd: () => void): Connection {
  const socket = connectTls({
    ...addressOf(url),
    ...tlsOptions(credentials),
    servername: credentials.servername ?? serverNameOf(url),
    ...(credentials.insecure === true && { rejectUnauthorized: false }),
    ALPNProtocols: ['h2', 'http/1.1'],
  });
  // Only this ends a followed log whose server has lost power.
  socket.setKeepAlive(true, keepAliveMs);
  const { promise, resolve, reject } = Promise.withResolvers<ClientHttp2Session | null>();
  socket.on('error', reject);
  socket.once('close', () => {
    onEnd();
    reject(new Error('the connection was closed'));
  });
  socket.once('secureConnect', () => {
    if (socket.alpnProtocol !== 'h2') {
      withoutHttp2.add(url.origin);
      onEnd();
      return resolve(null);
    }
    const session = connectHttp2(url.origin, {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: streamWindowBytes },
      maxSessionMemory: sessionMegabytesMax,
    });
    // The streams report the error.
    session.on('error', onEnd).on('goaway', onEnd).on('close', onEnd);
    session.once('connect', () => session.destroyed || session.setLocalWindowSize(connectionWindowBytes));
    resolve(session);
  });
  return { socket, session: promise, requests: 0 };
}

/** TLS forbids an address as a server's name. */
function serverNameOf(url: URL): string | undefined {
  const { host } = addressOf(url);
  return isIP(host) === 0 ? host : undefined;
}
