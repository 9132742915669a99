// The requests of a server whose answer, or the beginning of whose stream, comes in slices; and what is to
// follow those slices.
//
// What always holds: what is said behind the slices of a request waits for them, within the bound of a slow
// watcher; each request is told of as closed once its slices, and whatever waits behind them, are written.

import type { ApiResponse, Slices } from '../../../cluster/protocol/request.ts';
import type { RequestId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import type { Exchange } from './exchange.ts';
import { pull, takesGzip } from './slices.ts';
import type { Pull } from './slices.ts';

export interface Answers {
  /** Begins an answer in slices; false where there is no need to: it is to be sent in one piece. */
  respond(id: RequestId, exchange: Exchange, response: ApiResponse): boolean;
  /** The slices that a stream begins with; its head was sent. */
  begin(id: RequestId, exchange: Exchange, first: Slices): void;
  /** True where this has to wait, and does, for slices that come before it. */
  behind(id: RequestId, data: string | Uint8Array): boolean;
  /** True where the end comes behind slices. */
  end(id: RequestId): boolean;
  /** Bytes that wait behind slices. */
  waiting(id: RequestId): number;
  forget(id: RequestId): void;
}

type Parts = Slices<string | Uint8Array>;

interface Sliced {
  readonly pull: Pull;
  readonly waiting: (string | Uint8Array)[];
  bytes: number;
  ended: boolean;
}

export function createAnswers(
  closed: (id: RequestId) => void, tooSlow: (id: RequestId) => void,
): Answers {
  const sliced = new Map<RequestId, Sliced>();

  function start(id: RequestId, exchange: Exchange, slices: Parts, gzip: boolean, ended: boolean): void {
    const one: Sliced = {
      waiting: [], bytes: 0, ended,
      pull: pull(exchange, slices, gzip, () => {
        sliced.delete(id);
        for (const data of one.waiting) exchange.write(data);
        if (!one.ended) return;
        exchange.end();
        closed(id);
      }, ended ? limits : watchBounds),
    };
    sliced.set(id, one);
  }

  return {
    respond(id, exchange, { status, headers, body, rest }) {
      const gzip = body.length + (rest === undefined ? 0 : limits.gzipCharsMin) >= limits.gzipCharsMin
        && takesGzip(exchange.headers['accept-encoding']);
      if (rest === undefined && !gzip && body.length <= wholeCharsMax) return false;
      const vary = headers['vary'] === undefined ? 'Accept-Encoding' : `${headers['vary']}, Accept-Encoding`;
      const encoded = gzip ? { 'content-encoding': 'gzip', vary } : {};
      exchange.begin(status, { ...headers, ...encoded });
      if (exchange.method === 'HEAD') {
        rest?.return();
        exchange.end();
        // Not from inside a call into the port.
        setImmediate(() => closed(id));
      } else start(id, exchange, behindBody(body, rest), gzip, true);
      return true;
    },
    begin(id, exchange, first) { start(id, exchange, first, false, false); },
    behind(id, data) {
      const one = sliced.get(id);
      if (one === undefined) return false;
      one.waiting.push(data);
      one.bytes += data.length;
      if (one.bytes > limits.watchBufferBytesMax) tooSlow(id);
      return true;
    },
    end(id) {
      const one = sliced.get(id);
      if (one === undefined) return false;
      one.ended = true;
      return true;
    },
    waiting: (id) => sliced.get(id)?.bytes ?? 0,
    forget(id) {
      sliced.get(id)?.pull.stop();
      sliced.delete(id);
    },
  };
}

/** A busy controller may pause in the middle of a watch's initial events. Cut off, it would only start over. */
const watchBounds = { ...limits, answerSilenceMsMax: limits.answerMsMax };

/** A longer answer goes out as fast as it is taken, and is given up where nobody takes it. */
const wholeCharsMax = 64 * 1024;

function* behindBody(body: string, rest: Parts | undefined): Parts {
  for (let from = 0; from < body.length; from += wholeCharsMax) yield body.slice(from, from + wholeCharsMax);
  if (rest !== undefined) yield* rest;
}
