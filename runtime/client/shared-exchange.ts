// Sends one request over the connection that a command's requests share.

import { constants } from 'node:http2';
import type { ClientHttp2Session, ClientHttp2Stream, OutgoingHttpHeaders } from 'node:http2';
import { PassThrough } from 'node:stream';
import { messageOf } from '../../sdk/environment.ts';
import type { Response } from './exchange.ts';
import { NoAnswer } from './no-answer.ts';
import type { Seat } from './shared-connection.ts';

export interface SharedRequest {
  /** With `:method` and `:path`. */
  readonly headers: OutgoingHttpHeaders;
  readonly body: string | undefined;
  readonly connectMs: number;
  /** 0 means no limit. */
  readonly silenceMs: number;
  readonly attemptMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Like `exchange`. Resolves with null, and has no effect, if the connection turns out to take no more HTTP/2 requests. */
export async function exchangeShared(seat: Seat, request: SharedRequest): Promise<Response | null> {
  const { connectMs, silenceMs, attemptMs } = request;
  const timeout = new AbortController();
  const signal = AbortSignal.any([timeout.signal, ...(request.signal ? [request.signal] : [])]);
  function giveUp(): void {
    // The machine may have gone without closing the connection.
    seat.distrust();
    timeout.abort(new Error('timed out'));
  }
  const deadline = attemptMs === undefined ? undefined : setTimeout(giveUp, attemptMs).unref();
  const connecting = setTimeout(giveUp, connectMs).unref();
  let stream: ClientHttp2Stream | null = null;
  function end(): void {
    clearTimeout(deadline);
    seat.leave();
  }
  try {
    stream = send(await connected(seat, signal), request);
  } catch (error) {
    throw new NoAnswer(messageOf(error), false, (error as NodeJS.ErrnoException).code === 'ECONNREFUSED');
  } finally {
    clearTimeout(connecting);
    if (stream === null) end();
  }
  if (stream === null) return null;
  if (silenceMs > 0) stream.setTimeout(silenceMs, giveUp);
  const { session } = stream;
  return responseOf(stream.once('close', end), signal).catch((error: unknown) => {
    // The request has crossed the server's GOAWAY, and another connection will take it.
    if (error instanceof NoAnswer && !error.wasSent && session?.closed === true) return null;
    throw error;
  });
}

function connected({ session }: Seat, signal: AbortSignal): Promise<ClientHttp2Session | null> {
  return new Promise((resolve, reject) => {
    session.then(resolve, reject);
    signal.throwIfAborted();
    signal.addEventListener('abort', () => reject(signal.reason), { once: true });
  });
}

function send(session: ClientHttp2Session | null, { headers, body }: SharedRequest): ClientHttp2Stream | null {
  if (session === null || session.closed || session.destroyed) return null;
  const stream = session.request(headers, { endStream: body === undefined });
  return body === undefined ? stream : stream.end(body);
}

function responseOf(stream: ClientHttp2Stream, signal: AbortSignal): Promise<Response> {
  return new Promise((resolve, reject) => {
    const body = new PassThrough();
    let failure: Error | undefined;
    function cancel(): void {
      failure ??= signal.reason as Error | undefined;
      stream.close(constants.NGHTTP2_CANCEL);
      // Closing waits for the reset to be written, which a dead connection never does.
      stream.destroy();
    }
    signal.addEventListener('abort', cancel, { once: true });
    stream.on('error', (error) => (failure ??= error));
    stream.once('response', (headers) => {
      resolve(Object.assign(body, { statusCode: headers[':status'], headers }));
      // Node also ends a stream that was reset, so only its closing tells whether the body is whole.
      stream.pipe(body, { end: false });
    });
    // As with HTTP/1.1, an error is kept for a reader that comes later.
    body.on('error', () => undefined).once('close', () => stream.destroyed || cancel());
    stream.once('close', () => {
      signal.removeEventListener('abort', cancel);
      const error = failure ?? new Error('the connection was lost');
      // This has no effect once the response has begun.
      reject(new NoAnswer(messageOf(error), stream.rstCode !== constants.NGHTTP2_REFUSED_STREAM));
      if (failure !== undefined || stream.rstCode !== constants.NGHTTP2_NO_ERROR) return void body.destroy(error);
      // If the connection has closed, the stream may still hold up to a window of data that a slow reader hasn't taken.
      stream.unpipe(body);
      for (let rest: unknown = stream.read(); rest !== null; rest = stream.read()) body.write(rest);
      body.end();
    });
  });
}
