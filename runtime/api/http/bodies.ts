// Requests on their way in, with their bodies. Whoever sends one may have shown a certificate, or a token
// that nobody has looked at yet.
//
// What always holds: a body is at most `requestBodyBytesMax`; all that are not whole yet, and large ones until
// they are answered, are bounded together, more tightly for connections on which nobody has proved who they are; one that does not end in
// time is given up; of a client that goes away in the middle nothing is kept and nothing is told; requests
// that arrive all at once are handed on over several turns of the event loop.

import { isProxyPath } from '../../../cluster/protocol/forward.ts';
import { isBlobUpload } from '../../../cluster/protocol/image-store.ts';
import { failure } from '../../../cluster/protocol/status.ts';
import type { ApiResponse } from '../../../cluster/protocol/request.ts';
import { limits } from '../../../cluster/limits.ts';
import type { Exchange } from './exchange.ts';
import { createTurns } from './turns.ts';

/** The whole body, or the answer to give instead. */
type Done = (body: Uint8Array | null, error: ApiResponse | null) => void;

export interface Bodies { read(exchange: Exchange, isKnown: boolean, done: Done): void }

export function createBodies(bytesMax: number = limits.bodiesBytesMax): Bodies {
  const known = { bytes: 0, max: bytesMax };
  const unknown = { bytes: 0, max: Math.min(bytesMax, limits.unprovenBodiesBytesMax) };
  // Reads have a queue of their own, so that they never wait behind a row of large writes.
  const reads = createTurns(), writes = createTurns();

  function read(exchange: Exchange, isKnown: boolean, done: Done): void {
    const all = isKnown ? known : unknown, isRead = exchange.method === 'GET' || exchange.method === 'HEAD';
    let parts: Buffer[] = [], bytes = 0, settled = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const release = (): readonly Buffer[] => {
      const held = parts;
      settled = true;
      parts = [];
      all.bytes -= bytes;
      clearTimeout(timer);
      return held;
    };
    const refuse = (response: ApiResponse): void => {
      release();
      done(null, response);
    };
    const whole = (): void => {
      clearTimeout(timer);
      (isRead ? reads : writes).take(() => {
        if (settled) return;
        const held = release();
        if (bytes >= limits.largeBodyBytesMin) {
          all.bytes += bytes;
          exchange.onClose(() => { all.bytes -= bytes; });
        }
        done(held.length > 1 ? Buffer.concat(held) : held[0] ?? null, null);
      });
    };
    exchange.onClose(() => { if (!settled) release(); });
    if (isRead) return whole();
    // The body stays unread until the request is authorized, and then streams to the backend or to disk.
    if (isProxyPath(exchange.target) || isBlobUpload(exchange.target)) return whole();
    timer = setTimeout(() => refuse(tooSlow()), limits.bodyMsMax);
    exchange.onBody((part) => {
      if (settled) return;
      bytes += part.length;
      all.bytes += part.length;
      if (bytes > limits.requestBodyBytesMax) refuse(tooLarge());
      // Small bodies, such as statuses and Leases, get through while large ones are refused.
      else if (all.bytes > all.max * (bytes < limits.largeBodyBytesMin ? 1.25 : 1)) refuse(tooMany());
      else parts.push(part);
    }, whole);
  }

  return { read };
}

const tooLarge = (): ApiResponse => failure(413, 'RequestEntityTooLarge',
  `Request entity too large: limit is ${limits.requestBodyBytesMax}`);
const tooMany = (): ApiResponse => failure(429, 'TooManyRequests',
  'this peer is receiving too many request bodies; please try again later');
const tooSlow = (): ApiResponse =>
  failure(408, 'Timeout', `the request body did not end within ${limits.bodyMsMax / 1_000} s`);
