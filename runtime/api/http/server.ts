// The HTTPS API of one peer: HTTP/2 and HTTP/1.1 on one port, clients known by their certificate or by a
// bearer token. It turns requests into `request` events and carries the peer's answers back; what a request
// means is not known here, nor whom a token stands for.
//
// What always holds: bodies, streams and connections are bounded; a client that reads too slowly loses its
// stream, not the peer its memory; after `request-closed` nothing more is sent for that request.

import { createSecureServer } from 'node:http2';
import type { Http2SecureServer, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { requestId } from '../../../cluster/ids.ts';
import type { RequestId } from '../../../cluster/ids.ts';
import { challengePath } from '../../../cluster/objects/network/acme.ts';
import { limits } from '../../../cluster/limits.ts';
import { imageStoreLimits } from '../../../cluster/limits/image-store.ts';
import { failure } from '../../../cluster/protocol/status.ts';
import type { ApiRequest, UserInfo } from '../../../cluster/protocol/request.ts';
import type { ClientsEvent, ClientsPort } from '../../../cluster/ports.ts';
import type { KeyPair } from './certificates.ts';
import { createAnswers } from './answers.ts';
import { createBodies } from './bodies.ts';
import { boundUnread } from './unread.ts';
import { shareOf } from '../../../cluster/limits/budget.ts';
import { memoryBudget } from '../../host/memory-budget.ts';
import { createCallers } from './callers.ts';
import { isDashboardPage, serveDashboardPage } from './dashboard-page.ts';
import { http1Exchange, http2Exchange } from './exchange.ts';
import type { Exchange } from './exchange.ts';
import { withProtobufAnswers } from './protobuf-answers.ts';
import type { Revocations } from './revocation.ts';
import { createStreamClients } from './streams/clients.ts';
import type { UpgradeExchange } from './streams/upgrade.ts';
import { isUpgrade, upgradeExchange } from './streams/upgrade.ts';
import { connectionsMax, createConnectionBudget } from './connection-budget.ts';
import { createIdleConnections, keyOf } from './idle.ts';
import { tendSession } from './sessions.ts';
import { transferClient } from './transfers.ts';
import type { ServeTransfer } from './transfers.ts';
import { signInPath, tokenInReview } from './token-issuer.ts';
import type { TokenIssuer } from './token-issuer.ts';
import { isKubeletPath } from '../../../cluster/api/verbs/kubelet-pages.ts';

export interface ServerOptions {
  readonly host: string;
  readonly port: number;
  readonly ca: string;
  readonly serving: KeyPair;
  /** Serve only the kubelet's pages of this node. */
  readonly kubeletOf?: string;
}

type TlsOptions = Omit<ServerOptions, 'host' | 'port'>;

export interface Clients extends ClientsPort {
  /** Serves one address until `close`; may be called for several. Errors (a port in use) reject. */
  listen(options: ServerOptions): Promise<void>;
  /** Like `listen`, for a caller that listens itself: the result takes its connections. */
  acceptor(options: TlsOptions): (socket: Socket) => void;
  /** Shows new clients this certificate. */
  renew(ca: string, serving: KeyPair): void;
  /** Refuses revoked credentials from now on, and breaks off the watches and streams that were opened with them. */
  revoke(revocations: Revocations): void;
  close(): Promise<void>;
}

/** A request, and who sent it: `known` by a certificate, a `user` of the issuer, or with a `token` for the peer to judge. */
interface Sender {
  readonly exchange: Exchange;
  readonly upgrade: UpgradeExchange | null;
  readonly path: string;
  readonly query: string;
  readonly known: UserInfo | null;
  readonly token: string | null;
  readonly user?: UserInfo;
}

/** Simultaneous connects queue up to here; Node's default of 511 stalls a thousand clients. */
const backlog = 4_096;
/** Answered to whoever asks, as an API server does for its load balancer. */
const openPaths = new Set(['/healthz', '/livez', '/readyz', '/version']);
const wantedHeaders = [
  'accept', 'content-type', 'user-agent', 'accept-encoding', 'if-none-match', 'audit-id',
] as const;

export function createClients(
  deliver: (event: ClientsEvent) => void, idleMs: number = limits.clientIdleMs, issuer?: TokenIssuer,
  serveTransfer?: ServeTransfer, challengeAnswer?: (path: string) => string | null,
): Clients {
  const open = new Map<RequestId, Exchange>();
  /** The bearer token of a request, or null if it was authenticated by a certificate. */
  const credentials = new WeakMap<Exchange, string | null>();
  const proxyStatuses = new WeakMap<Exchange, number>();
  const answers = createAnswers((id) => closed(id), destroy);
  const queued = boundUnread(shareOf('unreadEvents', memoryBudget()), {
    waiting: (id) => (open.get(id)?.waiting() ?? 0) + answers.waiting(id), cutOff: destroy,
  });
  const streams = createStreamClients(deliver);
  const callers = createCallers(), idle = createIdleConnections(idleMs), budget = createConnectionBudget();
  const bodies = createBodies(shareOf('bodies', memoryBudget()));
  const connections = new Set<Socket>();
  const servers: Http2SecureServer[] = [];
  let count = 0;

  function serve(exchange: Exchange, upgrade: UpgradeExchange | null = null): void {
    if (callers.isBarred(exchange.socket)) return exchange.destroy();
    const release = budget.use(exchange.socket);
    if (release === null) return turnAway(exchange);
    const rest = idle.use(exchange.socket);
    exchange.onClose(() => {
      release();
      rest();
    });
    const { target, method } = exchange, cut = target.indexOf('?');
    const path = cut < 0 ? target : target.slice(0, cut), query = cut < 0 ? '' : target.slice(cut + 1);
    if (upgrade === null && issuer !== undefined && path === signInPath) return signIn(exchange, issuer);
    if (upgrade === null && isDashboardPage(method, path)) return serveDashboardPage(exchange, path);
    // Traefik forwards these from the internet, so they never reach the peer.
    if (upgrade === null && method === 'GET' && path.startsWith(challengePath)) {
      const body = challengeAnswer?.(path) ?? '';
      return exchange.answer({ status: body === '' ? 404 : 200, headers: { 'content-type': 'text/plain' }, body });
    }
    const known = callers.userOf(exchange.socket);
    const shown = bearerToken(exchange.headers.authorization) ?? upgrade?.token ?? null;
    const token = known === null ? shown : null;
    const isOpen = openPaths.has(path) && (method === 'GET' || method === 'HEAD');
    if (known === null && token === null && !isOpen) {
      exchange.answer(failure(401, 'Unauthorized', 'Unauthorized'));
      return callers.answered(exchange, 401);
    }
    const sender = { exchange: upgrade === null ? withProtobufAnswers(exchange) : exchange, upgrade, path, query, known, token };
    if (token === null || issuer?.hasIssued(token) !== true) return accept(sender);
    let isGone = false;
    exchange.onClose(() => { isGone = true; });
    // A refused token goes on to the peer, which turns it away and audits that.
    void issuer.userOf(token).then((user) => isGone || accept(user === null ? sender : { ...sender, token: null, user }));
  }

  function signIn(exchange: Exchange, { signIn: answer }: TokenIssuer): void {
    bodies.read(exchange, false, (body, error) => {
      if (error !== null) exchange.answer(error);
      else void answer(exchange.method, body).then(exchange.answer);
    });
  }

  function accept({ exchange, upgrade, path, query, known, token, user }: Sender): void {
    const { method } = exchange, who = { user: user ?? known ?? anonymous, ...token === null ? {} : { token } };
    bodies.read(exchange, user !== undefined || callers.isKnown(exchange.socket), (body, error) => {
      if (error !== null) return exchange.answer(error);
      // The certificate may have been revoked while the body was arriving.
      if (known !== null && callers.userOf(exchange.socket) === null) return exchange.destroy();
      if (known !== null || token !== null) credentials.set(exchange, token);
      const id = requestId(String((count += 1)));
      open.set(id, exchange);
      exchange.onClose(() => closed(id));
      const headers: Record<string, string> = {};
      for (const name of wantedHeaders) {
        const value = exchange.headers[name];
        if (typeof value === 'string') headers[name] = value;
      }
      for (const name in exchange.headers) {
        if (name.startsWith('impersonate-')) headers[name] = exchange.values(name).join('\n');
      }
      if (upgrade !== null) {
        headers['upgrade'] = String(upgrade.headers.upgrade).toLowerCase();
        streams.add(id, upgrade);
      }
      const sourceIP = exchange.socket.remoteAddress?.replace(/^::ffff:/, '');
      const from = { received: exchange.headers, ...sourceIP === undefined ? {} : { sourceIP } };
      const connection = { id: keyOf(exchange.socket), openMax: connectionsMax() };
      handOver({ id, method, path, query, headers, body, connection, ...who, ...from });
    });
  }

  function handOver(request: ApiRequest): void {
    const asked = issuer === undefined ? null : tokenInReview(request, issuer);
    if (asked === null) return deliver({ type: 'request', request });
    void issuer?.userOf(asked).then((reviewed) => {
      if (open.has(request.id)) deliver({ type: 'request', request: reviewed === null ? request : { ...request, reviewed } });
    });
  }

  function closed(id: RequestId): void {
    streams.forget(id);
    answers.forget(id);
    const exchange = open.get(id), status = exchange && proxyStatuses.get(exchange);
    if (open.delete(id)) deliver({ type: 'request-closed', id, ...status === undefined ? {} : { status } });
  }

  /** Queues a part of a stream; a client that is too far behind is cut off. */
  function chunk(id: RequestId, data: string | Uint8Array, taken?: () => void): void {
    const exchange = open.get(id);
    if (exchange === undefined || answers.behind(id, data)) return;
    exchange.write(data, taken);
    if (exchange.waiting() > limits.watchBufferBytesMax) destroy(id);
  }

  function drained(id: RequestId, bytes: number): () => void {
    return () => { if (open.has(id)) deliver({ type: 'request-drained', id, bytes }); };
  }

  function newServer(options: TlsOptions): Http2SecureServer {
    const secure = secureServer(options, options.kubeletOf === undefined ? serve : asKubelet(options.kubeletOf, serve));
    secure.on('connection', budget.add);
    // A client that never finishes its handshake would hold up `close` for two minutes.
    secure.on('connection', (socket: Socket) => {
      connections.add(socket);
      socket.on('close', () => connections.delete(socket));
    });
    secure.on('secureConnection', (socket) => {
      connections.add(socket);
      idle.add(socket);
      socket.on('close', () => connections.delete(socket));
      socket.on('error', () => socket.destroy());
    });
    secure.on('session', (session) => tendSession(session, callers.isKnown, idleMs));
    secure.on('tlsClientError', () => undefined);
    secure.on('sessionError', () => undefined);
    return secure;
  }

  function destroy(id: RequestId): void {
    open.get(id)?.destroy();
    // Not from inside a call into the port.
    setImmediate(() => closed(id));
  }

  return {
    chunk: (id, data) => chunk(id, data, typeof data === 'string' ? undefined : drained(id, data.length)),
    tell(ids, text) {
      const data = ids.length === 1 ? text : Buffer.from(text);
      for (const id of ids) chunk(id, data);
      queued(ids, data.length);
    },
    upgrade: (id, wanted) => streams.upgrade(id, wanted, closed),
    forward(id, request) {
      import('./proxy.ts').then(({ forward }) => {
        const exchange = open.get(id);
        if (exchange === undefined) return;
        callers.answered(exchange, 200);
        forward(exchange, request, (status) => proxyStatuses.set(exchange, status));
      }).catch((error: unknown) => {
        // HTTP/2 allows characters in paths and headers that HTTP/1.1 does not.
        open.get(id)?.answer(failure(400, 'BadRequest', `cannot forward this request: ${String(error)}`));
      });
    },
    ...serveTransfer && {
      transfer(id, transfer) {
        const exchange = open.get(id);
        if (exchange === undefined) return;
        callers.answered(exchange, 200);
        serveTransfer(transfer, transferClient(exchange, (status) => proxyStatuses.set(exchange, status))).catch(() => destroy(id));
      },
    },
    flowOutput: streams.output,
    flowEnd(id, flow, end) {
      // Of an exec or attach the peer has forgotten by now.
      if (streams.end(id, flow, end)) open.delete(id);
    },
    flowGrant: streams.grant,
    breakOff: destroy,
    dismiss: (id) => open.get(id)?.lastOne(),
    respond(id, answer) {
      const exchange = open.get(id);
      if (exchange !== undefined && answers.respond(id, exchange, answer)) return;
      open.delete(id);
      if (exchange !== undefined) callers.answered(exchange, answer.status);
      exchange?.answer(answer);
    },
    open(id, status, headers, first = null) {
      const exchange = open.get(id);
      if (exchange === undefined) return;
      exchange.begin(status, headers);
      if (exchange.method !== 'HEAD') return first === null ? undefined : answers.begin(id, exchange, first);
      // Whoever asked for the headers alone has all there is.
      exchange.end();
      setImmediate(() => closed(id));
    },
    end(id) {
      if (answers.end(id)) return;
      open.get(id)?.end();
      open.delete(id);
    },
    acceptor(options) {
      const secure = newServer(options);
      servers.push(secure);
      return (socket) => void secure.emit('connection', socket);
    },
    async listen(options) {
      const secure = newServer(options);
      await new Promise<void>((done, fail) => {
        secure.once('error', fail);
        secure.listen({ host: options.host, port: options.port, backlog }, () => {
          secure.off('error', fail);
          done();
        });
      });
      servers.push(secure);
    },
    renew(ca, { cert, key }) {
      for (const server of servers) server.setSecureContext({ ca, cert, key, minVersion: 'TLSv1.2' });
    },
    revoke(revocations) {
      callers.revoke(revocations);
      for (const [id, exchange] of open) {
        const token = credentials.get(exchange);
        if (token === undefined) continue;
        if (token === null ? callers.userOf(exchange.socket) === null : revocations.isTokenRevoked(token)) destroy(id);
      }
    },
    async close() {
      issuer?.close();
      const closed = servers.map((server) => new Promise<void>((done) => server.close(() => done())));
      // A TLS socket goes before the TCP socket that carries it.
      for (const socket of [...connections].reverse()) socket.destroy();
      await Promise.all(closed);
    },
  };
}

function turnAway(exchange: Exchange): void {
  exchange.lastOne();
  exchange.answer(failure(429, 'TooManyRequests', `too many connections: this peer has memory and file descriptors for ${
    connectionsMax()}; try again later, or try another peer`));
}

type Serve = (exchange: Exchange, upgrade?: UpgradeExchange | null) => void;

const asKubelet = (node: string, serve: Serve): Serve => (exchange, upgrade) => {
  const [path = ''] = exchange.target.split('?');
  if (!isKubeletPath(path)) return exchange.answer(failure(404, 'NotFound', 'the kubelet has no such page'));
  serve(Object.assign(exchange, { target: `/api/v1/nodes/${node}${path}` }), upgrade);
};

/** HTTP/2, HTTP/1.1 and its upgrades, all as exchanges. */
function secureServer(options: TlsOptions, serve: Serve): Http2SecureServer {
  const secure = createSecureServer({
    allowHTTP1: true, requestCert: true, rejectUnauthorized: false,
    ca: options.ca, cert: options.serving.cert, key: options.serving.key, minVersion: 'TLSv1.2',
    // HTTP/2 counts at least 32 bytes for each header.
    maxHeaderListPairs: limits.requestHeaderBytesMax / 32,
    settings: {
      maxConcurrentStreams: 1_000, initialWindowSize: limits.streamWindowBytes,
      maxHeaderListSize: limits.requestHeaderBytesMax,
    },
  }, (request, response) => {
    serve(http1Exchange(request as object as IncomingMessage, response as object as ServerResponse));
  });
  // The listener above makes Node put its compatibility layer on every stream; HTTP/1.1 does without.
  secure.removeAllListeners('stream');
  // Behind the flags come the headers as they were sent; Node's types don't say so.
  secure.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, ...more: readonly unknown[]) => {
    // It is told of in a later turn than it came: its connection may have broken since.
    if (stream.session?.destroyed !== false) return;
    serve(http2Exchange(stream, headers, more[1] as readonly string[]));
  });
  // Node's HTTP/1.1 asks this of a server; HTTP/2's does not declare it.
  Object.assign(secure, {
    shouldUpgradeCallback: isUpgrade, keepAliveTimeout: limits.clientIdleMs,
    maxHeaderSize: limits.requestHeaderBytesMax, maxHeadersCount: 0,
    // Node's five minutes are too few for an image's layer. Other bodies have a limit of their own, in bodies.ts.
    requestTimeout: imageStoreLimits.transferMsMax,
  });
  secure.on('upgrade', (request: IncomingMessage, socket: TLSSocket, head: Buffer) => {
    const exchange = upgradeExchange(request, socket, head);
    serve(exchange, exchange);
  });
  return secure;
}

const anonymous: UserInfo = { name: 'system:anonymous', groups: ['system:unauthenticated'] };

/** Source: RFC 6750, section 2.1; apiserver authentication/request/bearertoken. */
function bearerToken(header: string | undefined): string | null {
  if (header === undefined) return null;
  const [scheme = '', token = ''] = header.trim().split(' ', 2);
  return scheme.toLowerCase() === 'bearer' && token !== '' ? token : null;
}
