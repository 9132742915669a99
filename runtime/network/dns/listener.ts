// The UDP and TCP sockets of the DNS server.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import type { Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { createFairShare } from './fair-share.ts';
import { frame, readFrames } from './framing.ts';
import type { Transport } from './messages.ts';

export interface ListenerOptions {
  readonly host: string;
  readonly port: number;
  /** Resolves to null if the message gets no response. */
  readonly respond: (message: Buffer, transport: Transport, client: string) => Promise<Buffer | null>;
  readonly log: (line: string) => void;
  /** Closes all sockets. */
  readonly signal: AbortSignal;
}

export function startListening(options: ListenerOptions): void {
  void keepListening('UDP', serveUdp, options);
  void keepListening('TCP', serveTcp, options);
}

/** Serves until the signal aborts or the socket fails. */
type Serve = (options: ListenerOptions, listening: () => void) => Promise<void>;

async function keepListening(protocol: string, serve: Serve, options: ListenerOptions): Promise<void> {
  const { host, port, log, signal } = options;
  const where = `${host}:${port} (${protocol})`;
  let reported: string | undefined;
  while (!signal.aborted) {
    try {
      await serve(options, () => log(`DNS on ${where}`));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (!signal.aborted && code !== reported) {
        const advice = code === 'EADDRINUSE' ? '; make the other DNS server on this host skip that address' : '';
        log(`warning: can't serve DNS on ${where}: ${code}${advice}; retrying`);
      }
      reported = code;
    }
    await setTimeout(dnsLimits.bindRetryMs, undefined, { ref: false });
  }
}

const serveUdp: Serve = async ({ host, port, respond, signal }, listening) => {
  // With reuseAddr, this socket can coexist with a resolver of the host that listens on all addresses.
  const socket = createSocket({ type: 'udp4', reuseAddr: true });
  socket.on('message', (message, client) => {
    respond(message, 'udp', client.address)
      .then((response) => {
        if (response !== null) socket.send(response, client.port, client.address);
      })
      .catch(() => {
        /* The socket closed meanwhile, or the client has no valid port. */
      });
  });
  socket.bind(port, host, listening);
  await once(socket, 'close', { signal }).finally(() => socket.close());
};

const serveTcp: Serve = async ({ host, port, respond, signal }, listening) => {
  const connections = new Set<Socket>(),
    share = createFairShare(dnsLimits.connectionsMax);
  async function* responses(source: AsyncIterable<Buffer>, client: string): AsyncGenerator<Buffer> {
    for await (const message of readFrames(source)) {
      const response = await respond(message, 'tcp', client);
      if (response !== null) yield frame(response);
      // A client that pipelines thousands of queries must not hold up the event loop.
      await setImmediate();
    }
  }
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    const client = socket.remoteAddress ?? '',
      release = share.take(client);
    if (release === null) return void socket.destroy();
    connections.add(socket);
    socket.once('close', () => {
      connections.delete(socket);
      release();
    });
    socket.setTimeout(dnsLimits.connectionIdleMs, () => socket.destroy());
    pipeline(responses(socket.iterator({ destroyOnReturn: false }), client), socket).catch(() => socket.destroy());
  });
  server.listen(port, host, listening);
  await once(server, 'close', { signal }).finally(() => {
    server.close();
    for (const socket of connections) socket.destroy();
  });
};
