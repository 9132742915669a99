// Carries a flow over a SPDY connection to containerd's streaming server. That server also speaks WebSocket, but in a
// version that can't signal the end of input.

import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import type { Socket } from 'node:net';
import type { FlowEnd } from '../../../cluster/flow.ts';
import { limits } from '../../../cluster/limits.ts';
import { containerdLimits } from '../../../cluster/limits/containerd.ts';
import { createFrameReader, dataHead, ping, synStream } from '../../streams/spdy/frames.ts';
import type { Frame } from '../../streams/spdy/frames.ts';
import { headerBlock } from '../../streams/spdy/headers.ts';
import type { OpenFlow } from '../../streams/flows/dial.ts';
import { give } from '../../streams/flows/pipe.ts';
import { outletOf } from '../../streams/flows/table.ts';
import type { Opening } from '../../streams/flows/table.ts';

export interface StreamRequest {
  readonly url: string;
  readonly protocol: string;
  /** The types of the streams to open. */
  readonly streams: readonly string[];
  readonly headers?: Readonly<Record<string, string>>;
}

export interface StreamFlow extends OpenFlow {
  /** Resolves once the server has ended stdout and stderr. */
  readonly outputEnded: Promise<unknown>;
  /** Ends the flow without waiting for the server's status. */
  hangUp(): void;
  /** Reports nothing more, but keeps the connection. */
  mute(): void;
}

/** `endOf` gets what the server wrote to the error stream. */
export async function streamFlow(
  opening: Opening,
  request: StreamRequest,
  endOf: (status: string) => FlowEnd,
): Promise<StreamFlow> {
  const { streams, headers } = request;
  const socket = await upgrade(request);
  const outlet = outletOf(opening, socket);
  const reader = createFrameReader();
  // A client's streams have odd ids.
  const idOf = (type: string): number => 2 * streams.indexOf(type) + 1;
  const typeOf = (id: number): string | undefined => streams[(id - 1) / 2];
  const outputs = new Map(
    ['stdout', 'stderr']
      .filter((type) => streams.includes(type))
      .map((type) => [idOf(type), Promise.withResolvers<void>()]),
  );
  let input = streams.find((type) => type === 'stdin' || type === 'data');
  let status = Buffer.alloc(0);
  let unanswered = streams.length;
  const accepted = Promise.withResolvers<void>();

  function receive(frame: Frame): void {
    if (frame.type === 'syn-reply' && --unanswered === 0) accepted.resolve();
    if (frame.type === 'ping') socket.write(ping(frame.id));
    if (frame.type !== 'data' && frame.type !== 'rst-stream') return;
    const type = typeOf(frame.stream);
    if (frame.type === 'data') {
      if (type !== 'error') outlet.push(type === 'stderr' ? 'stderr' : 'stdout', frame.data);
      else if (status.length < containerdLimits.streamStatusBytesMax) status = Buffer.concat([status, frame.data]);
      if (frame.fin) outputs.get(frame.stream)?.resolve();
    }
    // The server ends the error stream after all output.
    if (type === 'error' && (frame.type === 'rst-stream' || frame.fin)) socket.destroy();
  }

  const onClose = (): void => outlet.end(endOf(status.toString()));
  socket
    .on('close', onClose)
    .on('error', () => undefined)
    .on('data', (chunk: Buffer) => {
      reader.push(chunk);
      for (let frame = reader.next(); frame !== null; frame = reader.next()) {
        if (frame.type === 'error') return void socket.destroy();
        receive(frame);
      }
    });
  socket.write(
    Buffer.concat(
      streams.map((streamtype, index) =>
        synStream(idOf(streamtype), headerBlock({ ...headers, streamtype }, index === 0)),
      ),
    ),
  );
  // If the connection closed before the server has answered, writes to these streams would block the container's output.
  socket.once('close', () => accepted.resolve());
  await accepted.promise;

  return {
    outputEnded: Promise.all([...outputs.values()].map(({ promise }) => promise)),
    mute() {
      outlet.close();
      socket.resume();
    },
    hangUp: () => void socket.destroy(),
    input(given) {
      if (given.type === 'resize') {
        const size = Buffer.from(JSON.stringify({ Width: given.columns, Height: given.rows }));
        if (streams.includes('resize'))
          socket.write(Buffer.concat([dataHead(idOf('resize'), size.length, false), size]));
      } else if (given.type === 'data') {
        if (input !== undefined) socket.write(dataHead(idOf(input), given.data.length, false));
        give(opening.flow, input === undefined ? null : socket, given.data, opening.deliver);
      } else if (input !== undefined) {
        socket.write(dataHead(idOf(input), 0, true));
        input = undefined;
      }
    },
    credit: (bytes) => outlet.credit(bytes),
    close() {
      outlet.close();
      socket.destroy();
    },
  };
}

async function upgrade({ url, protocol }: StreamRequest): Promise<Socket> {
  if (!url.startsWith('http:'))
    throw new Error('TLS streams are not supported; turn off enable_tls_streaming in containerd');
  const request = httpRequest(url, {
    method: 'POST',
    agent: false,
    timeout: limits.runtimeCallTimeoutMs,
    headers: { Connection: 'Upgrade', Upgrade: 'SPDY/3.1', 'X-Stream-Protocol-Version': protocol },
  });
  request.on('timeout', () => request.destroy(new Error("containerd's streaming server does not answer")));
  request.on('response', ({ statusCode }) =>
    request.destroy(new Error(`containerd refused the stream (HTTP ${statusCode})`)),
  );
  const [, socket, head] = (await once(request.end(), 'upgrade')) as [unknown, Socket, Buffer];
  socket.unshift(head);
  return socket.setTimeout(0).setNoDelay();
}
