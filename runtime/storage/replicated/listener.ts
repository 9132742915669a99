// Opens the socket that a store listens on. QEMU 7.2 leaves Nagle's algorithm on, which delays replies by 40 ms, but
// connections inherit TCP_NODELAY from a listening socket that is handed to it.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';

/** Node has no public way to set an option on a listening socket, or to get its descriptor. */
interface Internals {
  readonly _handle: { readonly fd: number; setNoDelay(on: boolean): void };
}

/** Calls `handOver` with the first free port of the range, and closes this process's descriptor when that returns. */
export async function withListener(host: string, handOver: (port: number, descriptor: number) => void): Promise<void> {
  const { portFirst, portLast } = volumeEngineLimits;
  for (let port = portFirst; port <= portLast; port += 1) {
    const server = createServer((socket) => socket.destroy()).listen(port, host);
    try {
      await once(server, 'listening');
      const { _handle: handle } = server as unknown as Internals;
      handle.setNoDelay(true);
      return handOver(port, handle.fd);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    } finally {
      server.close();
    }
  }
  throw new Error(
    `all TCP ports from ${portFirst} to ${portLast} are in use on ${host}, and each copy of a volume needs one`,
  );
}
