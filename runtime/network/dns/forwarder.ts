// Relays queries to the host's resolvers. Messages pass through unchanged but for their ID, so every record type
// works. Each exchange uses a random ID and a new source port, which makes a forged response hard to place.

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { on, once } from 'node:events';
import { connect, isIPv6 } from 'node:net';
import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { createResponseCache } from './cache.ts';
import { createFairShare } from './fair-share.ts';
import { frame, readFrames } from './framing.ts';
import { codeOf, codes, isResponseTo, questionName, withId } from './messages.ts';
import type { Transport } from './messages.ts';

/** Resolves to null if no server answered, or the client has too many queries waiting. */
export type Forwarder = (query: Buffer, transport: Transport, client?: string) => Promise<Buffer | null>;

export interface ForwarderTimes {
  readonly upstreamTimeoutMs: number;
  readonly upstreamDeadlineMs: number;
}

interface Upstream {
  readonly host: string;
  readonly port: number;
  readonly signal: AbortSignal;
}

const isAnswer = (response: Buffer): boolean =>
  codeOf(response) !== codes.SERVFAIL && codeOf(response) !== codes.REFUSED;

export function createForwarder(
  servers: (name: string) => readonly string[],
  port: number,
  times: ForwarderTimes = dnsLimits,
): Forwarder {
  const cache = createResponseCache(() => performance.now());
  /** Identical queries share one exchange. */
  const exchanges = new Map<string, Promise<Buffer | null>>();
  const sockets = createFairShare(dnsLimits.upstreamSocketsMax),
    waiting = createFairShare(dnsLimits.pendingMax);
  /** Servers that another one has overtaken are asked last, so a dead one delays only one query. */
  const slow = new Set<string>();

  /** Asks the next server when one fails or is slow. The earlier ones may still answer until the deadline. */
  function askInTurn(query: Buffer, transport: Transport, client: string): Promise<Buffer | null> {
    const unasked = servers(questionName(query)).toSorted((a, b) => Number(slow.has(a)) - Number(slow.has(b)));
    const { promise, resolve } = Promise.withResolvers<Buffer | null>(),
      ending = new AbortController();
    const asked = new Set<string>();
    let failure: Buffer | null = null,
      next: NodeJS.Timeout | undefined;
    const deadline = setTimeout(() => finish(failure), times.upstreamDeadlineMs).unref();

    function finish(response: Buffer | null): void {
      clearTimeout(deadline);
      clearTimeout(next);
      ending.abort();
      resolve(response);
    }

    function askNext(): void {
      clearTimeout(next);
      const host = unasked.shift(),
        release = host === undefined ? null : sockets.take(client);
      if (host === undefined || release === null) return asked.size === 0 ? finish(failure) : undefined;
      asked.add(host);
      next = setTimeout(askNext, times.upstreamTimeoutMs).unref();
      const message = withId(query, randomInt(0x10000)),
        upstream = { host, port, signal: ending.signal };
      const asking =
        transport === 'udp' ? askOverUdp(message, upstream, times.upstreamTimeoutMs) : askOverTcp(message, upstream);
      void asking
        .catch(() => null)
        .then((response) => {
          release();
          if (!ending.signal.aborted) received(host, response);
        });
    }

    function received(host: string, response: Buffer | null): void {
      asked.delete(host);
      if (slow.size > dnsLimits.slowServersMax) slow.clear();
      if (response === null) slow.add(host);
      if (response === null || !isAnswer(response)) {
        failure ??= response;
        return askNext();
      }
      for (const other of asked) slow.add(other);
      slow.delete(host);
      finish(response);
    }

    askNext();
    return promise;
  }

  async function exchange(key: string, query: Buffer, transport: Transport, client: string): Promise<Buffer | null> {
    const release = waiting.take(client);
    if (release === null) return null;
    let response = exchanges.get(key);
    if (response === undefined) {
      response = askInTurn(query, transport, client).then((result) => {
        exchanges.delete(key);
        if (result !== null) cache.set(key, result);
        return result;
      });
      exchanges.set(key, response);
    }
    return response.finally(release);
  }

  return async (query, transport, client = '') => {
    const key = transport + query.toString('latin1', 2);
    const response = cache.get(key) ?? (await exchange(key, query, transport, client));
    return response === null ? null : withId(response, query.readUInt16BE(0));
  };
}

/** Repeats the query, because a client's own retry joins this exchange and doesn't reach the server. */
async function askOverUdp(query: Buffer, { host, port, signal }: Upstream, repeatMs: number): Promise<Buffer | null> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  let repeat: NodeJS.Timeout | undefined;
  try {
    socket.connect(port, host);
    await once(socket, 'connect', { signal });
    socket.send(query);
    repeat = setInterval(() => socket.send(query), repeatMs);
    for await (const [response] of on(socket, 'message', { signal }) as AsyncIterable<[Buffer]>) {
      if (isResponseTo(query, response)) return response;
    }
    return null;
  } finally {
    clearInterval(repeat);
    // Aborting has removed the listener, and an ICMP error may still be on its way.
    socket.on('error', () => undefined).close();
  }
}

async function askOverTcp(query: Buffer, upstream: Upstream): Promise<Buffer | null> {
  const socket = connect(upstream);
  socket.write(frame(query));
  // Leaving the loop destroys the socket.
  for await (const response of readFrames(socket)) {
    if (isResponseTo(query, response)) return response;
  }
  return null;
}
