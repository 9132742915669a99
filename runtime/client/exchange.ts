// Sends one request to one server, once.

import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import type { Readable } from 'node:stream';
import { messageOf } from '../../sdk/environment.ts';
import type { HttpRequest } from '../../sdk/environment.ts';
import { sdkLimits } from '../../sdk/limits.ts';
import type { Endpoint } from './kubeconfig.ts';
import { NoAnswer } from './no-answer.ts';
import { identityHeaders, openRequest, urlOf } from './open-request.ts';
import { takeSeat } from './shared-connection.ts';
import { exchangeShared } from './shared-exchange.ts';

/** An answer's head, and its body as it arrives. */
export interface Response extends Readable {
  readonly statusCode?: number | undefined;
  readonly headers: IncomingHttpHeaders;
}

export interface ExchangeOptions {
  /** How long a server may take to accept the connection. */
  readonly connectMs?: number;
  /** How long a connected server may send nothing. 0 means no limit. */
  readonly silenceMs?: number;
  /** How long one attempt may take, including the answer's body. By default there is no limit. */
  readonly attemptMs?: number;
  /**
   * Set to false to open a new connection for each request, if a pooled one may lead to a machine that has rebooted.
   */
  readonly isPooled?: boolean;
  /** Shares one connection with the other requests that set this, if the server offers HTTP/2. */
  readonly isShared?: boolean;
  readonly signal?: AbortSignal;
}

/** Resolves once the answer's head has arrived. Rejects with `NoAnswer` if it doesn't. */
export async function exchange(
  endpoint: Endpoint,
  server: string,
  request: HttpRequest,
  options: ExchangeOptions,
): Promise<Response> {
  const shared = options.isShared === true ? await exchangeOverHttp2(endpoint, server, request, options) : null;
  return shared ?? exchangeOverHttp1(endpoint, server, request, options);
}

const { requestTimeoutMs } = sdkLimits;

const contentHeaders = ({ body, contentType }: HttpRequest): OutgoingHttpHeaders => ({
  accept: 'application/json',
  ...(contentType && { 'content-type': contentType }),
  // Node sets no length for a DELETE, so the server would take its body for the next request.
  ...(body !== undefined && { 'content-length': Buffer.byteLength(body) }),
});

/** Null if the request wasn't sent, because it needs HTTP/1.1. */
async function exchangeOverHttp2(
  endpoint: Endpoint,
  server: string,
  request: HttpRequest,
  { connectMs = requestTimeoutMs, silenceMs = requestTimeoutMs, attemptMs, signal }: ExchangeOptions,
): Promise<Response | null> {
  const url = urlOf(server, request.path);
  const credentials = endpoint.credentials();
  const seat = takeSeat(url, credentials);
  if (seat === null) return null;
  const headers = {
    ':method': request.method,
    ':path': `${url.pathname}${url.search}`,
    ...contentHeaders(request),
    ...identityHeaders(url, credentials),
  };
  const response = await exchangeShared(seat, { headers, body: request.body, connectMs, silenceMs, attemptMs, signal });
  if (response?.statusCode === 401) endpoint.rejected?.();
  return response;
}

function exchangeOverHttp1(
  endpoint: Endpoint,
  server: string,
  request: HttpRequest,
  options: ExchangeOptions,
): Promise<Response> {
  const { method, path, body } = request;
  const { connectMs = requestTimeoutMs, silenceMs = requestTimeoutMs, isPooled = true, signal } = options;
  return new Promise((resolve, reject) => {
    const outgoing = openRequest(endpoint, server, path, {
      method,
      signal,
      headers: contentHeaders(request),
      ...(silenceMs > 0 && { timeout: silenceMs }),
      ...(!isPooled && { agent: false }),
    });
    const giveUp = (): void => void outgoing.destroy(new Error('timed out'));
    const timer = setTimeout(giveUp, connectMs).unref();
    if (options.attemptMs !== undefined) {
      const deadline = setTimeout(giveUp, options.attemptMs).unref();
      outgoing.on('close', () => clearTimeout(deadline));
    }
    let isConnected = false;
    function connected(): void {
      isConnected = true;
      clearTimeout(timer);
    }
    outgoing.on('socket', (socket) => {
      // A pooled or proxied socket is already connected, and emits no connect event.
      if (socket.connecting) socket.once(server.startsWith('https:') ? 'secureConnect' : 'connect', connected);
      else connected();
    });
    if (silenceMs > 0) outgoing.on('timeout', giveUp);
    outgoing.on('error', (error: NodeJS.ErrnoException) =>
      reject(new NoAnswer(messageOf(error), isConnected, error.code === 'ECONNREFUSED')),
    );
    outgoing.on('response', resolve).end(body);
  });
}
