// The outbound port over node:https: calls to webhooks and aggregated APIs, by HTTP/1.1 as Kubernetes makes
// them, so that calls spread over the endpoints of a Service.
//
// What always holds: each call is told once how it ended, in its time, and never from inside `call`; a
// connection is kept only for a server that showed the same name under the same authorities, to the same
// caller; of an answer no more is held than its bound, and of one that streams no more than what a socket
// buffers. What was sent over a kept connection that turns out closed is sent once more, if that can't harm.

import { Agent, request as httpsRequest } from 'node:https';
import type { RequestOptions } from 'node:https';
import type { ClientRequest, IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { isIPv6 } from 'node:net';
import type { Socket } from 'node:net';
import { limits } from '../../cluster/limits.ts';
import type {
  OutboundEvent, OutboundFailure, OutboundPort, OutboundRequest, OutboundResult,
} from '../../cluster/ports.ts';
import { openConnection } from '../host/http/connect.ts';
import { isClusterName, proxyFor, proxyForUrl } from '../host/http/proxy-settings.ts';
import type { Environment } from '../host/http/proxy-settings.ts';
import { startRequest, userAgent } from '../host/http/request.ts';

export interface Outbound extends OutboundPort {
  /** Ends all calls; nothing more comes of them. */
  close(): void;
}

interface Call {
  readonly id: string;
  readonly request: OutboundRequest;
  readonly timer: NodeJS.Timeout;
  /** Bytes of a streamed answer that may still be told; null: it is told whole. */
  credit: number | null;
  sent: ClientRequest | null;
  /** A streamed answer, once its head has come. */
  answer: IncomingMessage | null;
  repeated: boolean;
  /** Set while a connection is being opened for this call. */
  connecting: AbortController | null;
}

type CallOptions = RequestOptions & { readonly call: Call };

/** `env` names the host's proxy. */
export function createOutbound(deliver: (event: OutboundEvent) => void, env: Environment = process.env): Outbound {
  const pooled = new Agent({
    keepAlive: true, maxFreeSockets: limits.calloutConnectionsKeptMax, scheduling: 'lifo',
    timeout: limits.calloutConnectionKeptMs,
  });
  const unpooled = new Agent();
  for (const agent of [pooled, unpooled]) {
    agent.createConnection = (options, done) => {
      const { call } = options as CallOptions;
      call.connecting = new AbortController();
      connect(call.request, env, call.connecting.signal).finally(() => { call.connecting = null; })
        .then((socket) => done?.(null, socket), (error: Error) => done?.(error, undefined as never));
      return undefined;
    };
  }
  const open = new Map<string, Call>();

  function settle(call: Call, result: OutboundResult): void {
    if (!open.delete(call.id)) return;
    clearTimeout(call.timer);
    const { id, credit } = call;
    deliver(credit === null ? { type: 'outbound-done', id, result }
      : { type: 'outbound-end', id, failure: result.ok ? null : result.failure });
  }

  function fail(call: Call, reason: OutboundFailure['reason'], detail = ''): void {
    settle(call, { ok: false, failure: { reason, detail, address: call.request.address } });
    abort(call);
  }

  function send(call: Call): void {
    if (!open.has(call.id)) return;
    try {
      call.sent = call.request.cleartext === true ? plainRequest(call.request, env)
        : httpsRequest(optionsOf(call, mayRepeat(call) ? pooled : unpooled));
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      return fail(call, 'broken', why);
    }
    call.sent.on('error', (error: NodeJS.ErrnoException) => failed(call, error));
    call.sent.on('response', (response) => {
      response.on('error', (error: NodeJS.ErrnoException) => failed(call, error));
      response.on('close', () => { if (!response.complete) fail(call, 'broken', 'unexpected EOF'); });
      if (call.credit === null) receive(call, response);
      else begin(call, response);
    });
    const { body } = call.request;
    call.sent.end(body ?? undefined);
  }

  function failed(call: Call, error: NodeJS.ErrnoException): void {
    const stale = call.sent?.reusedSocket === true && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
    if (stale && !call.repeated && mayRepeat(call)) {
      call.repeated = true;
      return send(call);
    }
    const { reason, detail } = reasonOf(error, call.request);
    fail(call, reason, detail);
  }

  function receive(call: Call, response: IncomingMessage): void {
    const chunks: Buffer[] = [];
    let bytes = 0;
    response.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > limits.calloutAnswerBytesMax) fail(call, 'too-large');
      else chunks.push(chunk);
    });
    response.on('end', () => settle(call, {
      ok: true, status: response.statusCode ?? 0, headers: headersOf(response),
      body: new Uint8Array(Buffer.concat(chunks)),
    }));
  }

  function begin(call: Call, response: IncomingMessage): void {
    if (!open.has(call.id)) return;
    clearTimeout(call.timer);
    // Nothing may be said for long; who is gone without a word is found out.
    response.socket.setKeepAlive(true, limits.calloutConnectionKeptMs);
    call.answer = response;
    const status = response.statusCode ?? 0, headers = headersOf(response);
    deliver({ type: 'outbound-head', id: call.id, status, headers });
    response.on('readable', () => pour(call));
    response.on('end', () => settle(call, { ok: true, status, headers, body: new Uint8Array() }));
  }

  /** As much as may be told: what is left lying holds up the server. */
  function pour(call: Call): void {
    const { id, answer } = call;
    while (answer !== null && open.has(id)) {
      // Reading nothing makes the stream go on, or say that it is over.
      const data = answer.read(Math.min(call.credit ?? 0, answer.readableLength)) as Buffer | null;
      if (data === null) return;
      call.credit = (call.credit ?? 0) - data.length;
      deliver({ type: 'outbound-chunk', id, data: new Uint8Array(data) });
    }
  }

  function start(id: string, request: OutboundRequest, credit: number | null): void {
    const call: Call = {
      id, request, credit, sent: null, answer: null, repeated: false, connecting: null,
      timer: setTimeout(() => fail(call, 'timeout'), Math.max(1, request.timeoutMs)),
    };
    open.set(id, call);
    setImmediate(send, call);
  }

  return {
    call: (id, request) => start(id, request, null),
    stream: start,
    grant(id, bytes) {
      const call = open.get(id);
      if (call === undefined) return;
      call.credit = (call.credit ?? 0) + bytes;
      setImmediate(pour, call);
    },
    cancel(id) {
      const call = open.get(id);
      if (call === undefined) return;
      open.delete(id);
      clearTimeout(call.timer);
      abort(call);
    },
    close() {
      for (const call of [...open.values()]) {
        open.delete(call.id);
        clearTimeout(call.timer);
        abort(call);
      }
      pooled.destroy();
    },
  };
}

async function connect(request: OutboundRequest, env: Environment, signal: AbortSignal): Promise<Socket> {
  const { address, serverName, caBundle, identity, unverified } = request;
  const ca = caBundle === null ? undefined : Buffer.from(caBundle, 'base64');
  // The endpoints of a Service are called directly.
  const proxy = isClusterName(serverName) ? null : proxyFor(address, env);
  const tls = { ...identity, ca, servername: serverName, insecure: unverified };
  return openConnection({ address, proxy, tls }, signal);
}

function plainRequest(request: OutboundRequest, env: Environment): ClientRequest {
  const { method, address: { host, port }, path } = request;
  const url = new URL(`http://${isIPv6(host) ? `[${host}]` : host}:${port}${path}`);
  return startRequest(url, { method, headers: headersFor(request), proxy: proxyForUrl(url, env), tls: {} });
}

const headersFor = ({ headers, authority, body }: OutboundRequest): OutgoingHttpHeaders => ({
  'user-agent': userAgent, ...headers, host: authority,
  ...body === null ? {} : { 'content-length': Buffer.byteLength(body) },
});

function abort({ connecting, sent }: Call): void {
  connecting?.abort();
  sent?.destroy();
}

/**
 * A kept connection may turn out closed once the request was written, and nobody knows if it was read. The
 * reviews of webhooks may be sent again; of what is passed on for a client only reads, others get a
 * connection of their own.
 */
const mayRepeat = ({ credit, request: { method } }: Call): boolean =>
  credit === null || method === 'GET' || method === 'HEAD';

/** The agent uses the TLS options only to tell which calls may share a connection. */
function optionsOf(call: Call, agent: Agent): CallOptions {
  const { request } = call;
  const { address, serverName, caBundle, unverified, identity } = request;
  return {
    call, agent, method: request.method, host: address.host, port: address.port, path: request.path,
    servername: serverName,
    ...caBundle === null ? {} : { ca: caBundle },
    ...unverified === true ? { rejectUnauthorized: false } : {},
    ...identity,
    headers: headersFor(request),
  };
}

function headersOf({ headers }: IncomingMessage): Record<string, string> {
  const found: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) found[name] = Array.isArray(value) ? value.join(', ') : value;
  }
  return found;
}

type Reason = Pick<OutboundFailure, 'reason' | 'detail'>;

const untrusted = (detail: string): Reason => ({ reason: 'untrusted', detail });

function reasonOf(error: NodeJS.ErrnoException, { serverName }: OutboundRequest): Reason {
  const { code = '', message } = error;
  switch (code) {
    case 'ECONNREFUSED': return { reason: 'refused', detail: '' };
    case 'EHOSTUNREACH': case 'ENETUNREACH': case 'EHOSTDOWN': case 'EADDRNOTAVAIL': case 'ETIMEDOUT':
      return { reason: 'unreachable', detail: '' };
    case 'ENOTFOUND': case 'EAI_AGAIN': return { reason: 'unknown-host', detail: '' };
    case 'CERT_HAS_EXPIRED': case 'CERT_NOT_YET_VALID':
      return untrusted('certificate has expired or is not yet valid');
    case 'INVALID_PURPOSE': return untrusted('certificate specifies an incompatible key usage');
    case 'ERR_TLS_CERT_ALTNAME_INVALID': return untrusted(`certificate is not valid for ${serverName}`);
    case 'UNABLE_TO_VERIFY_LEAF_SIGNATURE': case 'DEPTH_ZERO_SELF_SIGNED_CERT': case 'CERT_UNTRUSTED':
    case 'SELF_SIGNED_CERT_IN_CHAIN': case 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY':
    case 'UNABLE_TO_GET_ISSUER_CERT': case 'CERT_SIGNATURE_FAILURE': case 'INVALID_CA':
      return untrusted('certificate signed by unknown authority');
    case 'ECONNRESET': case 'EPIPE': return { reason: 'broken', detail: 'connection reset by peer' };
    default: return { reason: 'broken', detail: message };
  }
}
