// A short request and its reply, each one JSON frame on a stream of their own.

import { once } from 'node:events';
import { connectionLimits } from '../../../cluster/limits/connections.ts';
import { createFrameReader, joinFrames } from './frames.ts';
import type { Connection, Stream } from './types.ts';

/** Returns null if the other end is dead, slow, or of a release without this protocol. */
export async function exchange(
  connection: Connection,
  protocol: string,
  request: object,
  timeoutMs: number,
): Promise<unknown> {
  const signal = AbortSignal.timeout(timeoutMs);
  let stream: Stream | undefined;
  try {
    stream = await connection.newStream(protocol, { signal });
    write(stream, request);
    const reply = await read(stream, signal);
    await stream.close({ signal });
    return reply;
  } catch {
    stream?.abort(new Error('no reply'));
    return null;
  }
}

export function write(stream: Stream, message: object): void {
  stream.send(joinFrames([Buffer.from(JSON.stringify(message))]));
}

export async function read(stream: Stream, signal: AbortSignal): Promise<unknown> {
  signal.throwIfAborted();
  const frame = Promise.withResolvers<Uint8Array>();
  const reader = createFrameReader(connectionLimits.instanceMessageBytesMax, frame.resolve);
  void once(signal, 'abort').then(() => frame.reject(signal.reason));
  stream.addEventListener('message', ({ data }) => {
    if (!reader.take(data.subarray())) frame.reject(new Error('message too long'));
  });
  return JSON.parse(Buffer.from(await frame.promise).toString());
}
