// Carries the requests of the library and the commands to a real cluster. When a server fails, a request goes on to the
// next one if it was never sent, or if it is safe to repeat.

import { text } from 'node:stream/consumers';
import { messageOf } from '../../sdk/environment.ts';
import type { HttpRequest, HttpResponse, Transport } from '../../sdk/environment.ts';
import { sdkLimits } from '../../sdk/limits.ts';
import { computer } from './computer.ts';
import type { ExchangeOptions, Response } from './exchange.ts';
import type { Endpoint } from './kubeconfig.ts';
import { isIdempotent, NoAnswer, rethrowAsUnsent } from './repeats.ts';

export interface TransportOptions extends ExchangeOptions {
  /**
   * Whether to retry idempotent writes as well as reads. The client library leaves this off, because a user's patch may
   * append to a list.
   */
  readonly repeatsWrites?: boolean;
  readonly guard?: WriteGuard | undefined;
}

/** How long a member has to accept the connection before the next one is tried. */
export const failoverMs = 3_000;

/** Sends a request to one server, once. */
export type Attempt = (request: HttpRequest) => Promise<Answer>;

/** How the holder of a project's lock keeps its writes in order. */
export interface WriteGuard {
  /** Runs before each attempt at a request, and prevents it by rejecting. */
  prepare(request: HttpRequest): Promise<void>;
  /** Makes each attempt at a write. */
  write(request: HttpRequest, attempt: Attempt): Promise<Answer>;
}

export interface Answer extends HttpResponse {
  /** The `Warning` header, or an empty string. A peer without a quorum uses it to say that its data may be stale. */
  readonly warning: string;
}

export function createHttpTransport(endpoint: Endpoint, options: TransportOptions = {}): Transport {
  async function follow(path: string, onText: (text: string) => void, signal: AbortSignal): Promise<void> {
    const response = await openStream(endpoint, path, { ...options, silenceMs: 0, signal });
    for await (const chunk of response.setEncoding('utf8')) {
      if (response.statusCode !== 200 || signal.aborted) return;
      onText(chunk);
    }
  }

  return {
    request: (request) => sendRequest(endpoint, request, { attemptMs: sdkLimits.requestTimeoutMs, ...options }),
    stream(path, onText, onEnd) {
      const cancellation = new AbortController();
      const end = (): void => {
        if (!cancellation.signal.aborted) onEnd();
      };
      follow(path, onText, cancellation.signal).then(end, end);
      return () => cancellation.abort();
    },
  };
}

export async function sendRequest(
  endpoint: Endpoint,
  request: HttpRequest,
  options: TransportOptions,
): Promise<Answer> {
  if (request.method !== 'GET') await checkLevel(endpoint, request, options);
  return tryServers(endpoint, request, options, (send) => {
    const attempt: Attempt = (each) => send(each).then(answerOf);
    return options.guard === undefined || request.method === 'GET'
      ? attempt(request)
      : options.guard.write(request, attempt);
  });
}

/** Rejects if the cluster is too old for this write. Calling it early saves the first write a round trip. */
export async function checkLevel(endpoint: Endpoint, write: HttpRequest, options: TransportOptions): Promise<void> {
  const read = (path: string): Promise<Answer> =>
    sendRequest(endpoint, { method: 'GET', path }, { ...options, guard: undefined });
  await endpoint.checkLevel?.(write, read).catch(rethrowAsUnsent);
}

const answerOf = async (response: Response): Promise<Answer> => ({
  status: response.statusCode ?? 0,
  warning: response.headers.warning ?? '',
  body: await text(response).catch((error: unknown) => Promise.reject(new NoAnswer(messageOf(error), true))),
});

/** Sends a GET, and leaves the body for the caller to read. */
export function openStream(endpoint: Endpoint, path: string, options: TransportOptions): Promise<Response> {
  const request = { method: 'GET', path } as const;
  return tryServers(endpoint, request, options, (send) => send(request));
}

/**
 * The order in which to try each endpoint's servers. A server that fails moves to the end, so that later requests don't
 * wait for it again.
 */
const serverOrders = new WeakMap<Endpoint, Set<string>>();

async function tryServers<T>(
  endpoint: Endpoint,
  request: HttpRequest,
  options: TransportOptions,
  ask: (send: (request: HttpRequest) => Promise<Response>) => Promise<T>,
): Promise<T> {
  const order = serverOrders.get(endpoint) ?? new Set(endpoint.servers);
  serverOrders.set(endpoint, order);
  function moveToEnd(server: string): void {
    order.delete(server);
    order.add(server);
  }
  const isRead = request.method === 'GET';
  const mayRepeat = options.repeatsWrites === true ? isIdempotent(request) : isRead;
  const failures = new Map<string, string>();
  let wasSent = false;
  let isRefused = false;
  // A machine that is off doesn't even refuse the connection, so each gets a short try first.
  const tries = Array.from(order, (server) => ({ server, isHasty: order.size > 1 && options.connectMs === undefined }));
  for (const { server, isHasty } of tries) {
    const limits = isHasty ? { ...options, connectMs: failoverMs } : options;
    await options.guard?.prepare(request);
    try {
      return await ask(async (sent) => {
        const response = await computer().exchange(endpoint, server, sent, limits);
        if (response.statusCode === 503) moveToEnd(server);
        return response;
      });
    } catch (error) {
      if (!(error instanceof NoAnswer)) throw error;
      moveToEnd(server);
      options.signal?.throwIfAborted();
      const failure = `${new URL(server).host}: ${error.message}`;
      wasSent ||= error.wasSent;
      isRefused ||= error.isRefused;
      if (wasSent && !mayRepeat) throw new NoAnswer(`${failure}; the request may have taken effect`, true);
      failures.set(server, failure);
      // It may only be slow.
      if (isHasty && !error.wasSent && !error.isRefused) tries.push({ server, isHasty: false });
    }
  }
  throw new NoAnswer(`no peer answers: ${[...failures.values()].join('; ')}`, wasSent, isRefused);
}
