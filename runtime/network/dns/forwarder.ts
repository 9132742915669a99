// Relays queries to the host's resolvers. Messages pass through unchanged but for their ID, so every record type
// works. Each exchange uses a random ID and a new source port, which makes a forged response hard to place.

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { on, once } from 'node:events';
import { connect, isIPv6 } from 'node:net';
import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { createResponseCache } from './cache.ts';
import { frame, readFrames } from './framing.ts';
import { codeOf, codes, isResponseTo, withId } from './messages.ts';
import type { Transport } from './messages.ts';

/** Resolves to null if no server answered or too many queries are waiting. */
export type Forwarder = (query: Buffer, transport: Transport) => Promise<Buffer | null>;

interface Upstream { readonly host: string; readonly port: number; readonly signal: AbortSignal }

export function createForwarder(servers: () => readonly string[], port: number): Forwarder {
  const cache = createResponseCache(() => performance.now());
  /** Identical queries share one exchange. */
  const exchanges = new Map<string, Promise<Buffer | null>>();
  let waiting = 0;
  /** The server that answered last is asked first, so a dead one delays only one query. */
  let preferred = '';

  async function askInTurn(key: string, query: Buffer, transport: Transport): Promise<Buffer | null> {
    const ask = transport === 'udp' ? askOverUdp : askOverTcp;
    let failure: Buffer | null = null;
    for (const host of servers().toSorted((a, b) => Number(b === preferred) - Number(a === preferred))) {
      const signal = AbortSignal.timeout(dnsLimits.upstreamTimeoutMs);
      const response = await ask(withId(query, randomInt(0x10000)), { host, port, signal }).catch(() => null);
      if (response === null || codeOf(response) === codes.SERVFAIL || codeOf(response) === codes.REFUSED) {
        failure ??= response;
        continue;
      }
      preferred = host;
      cache.set(key, response);
      return response;
    }
    return failure;
  }

  async function exchange(key: string, query: Buffer, transport: Transport): Promise<Buffer | null> {
    if (waiting >= dnsLimits.pendingMax) return null;
    let response = exchanges.get(key);
    if (response === undefined) {
      if (exchanges.size >= dnsLimits.upstreamSocketsMax) return null;
      response = askInTurn(key, query, transport).finally(() => exchanges.delete(key));
      exchanges.set(key, response);
    }
    waiting += 1;
    return response.finally(() => { waiting -= 1; });
  }

  return async (query, transport) => {
    const key = transport + query.toString('latin1', 2);
    const response = cache.get(key) ?? await exchange(key, query, transport);
    return response === null ? null : withId(response, query.readUInt16BE(0));
  };
}

async function askOverUdp(query: Buffer, { host, port, signal }: Upstream): Promise<Buffer | null> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  try {
    socket.connect(port, host);
    await once(socket, 'connect', { signal });
    socket.send(query);
    for await (const [response] of on(socket, 'message', { signal }) as AsyncIterable<[Buffer]>) {
      if (isResponseTo(query, response)) return response;
    }
    return null;
  } finally {
    socket.close();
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
