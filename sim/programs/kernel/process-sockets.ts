// The sockets of one process, and its calls on them.

import { programLimits } from '../limits.ts';
import type { Notices, SocketCalls } from '../protocol/messages.ts';
import type { Network } from './network.ts';
import type { Process } from './process.ts';
import { Socket } from './socket.ts';
import type { Endpoint } from './socket.ts';
import type { KernelWorld } from './surroundings.ts';

type SocketNotices =
  | 'connect'
  | 'send'
  | 'awaitRoom'
  | 'consumed'
  | 'hasUnread'
  | 'shutDown'
  | 'closeSocket'
  | 'keepAlive';

export interface ProcessSockets {
  readonly calls: SocketCalls & Pick<Notices, SocketNotices>;
  /** Call this before the process is killed, which drops the data that waits for it. */
  noteUnread(): void;
  /** Without power, the other ends hear nothing. */
  closeAll(hasPower: boolean): void;
}

export function createSockets(kernel: KernelWorld, network: Network, process: Process, end: Endpoint): ProcessSockets {
  const { watcher } = kernel;
  const sockets = new Map<number, Socket>();
  const listening = new Map<number, { close(): void }>();
  /** The requests of the sockets that are connecting. */
  const connecting = new Map<number, number>();
  const withUnread = new Set<number>();
  let lastAccepted = 0;

  /** Linux resets a connection that is closed with unread data, or before it was accepted. */
  const resetsOnClose = (id: number): boolean => withUnread.has(id) || process.hasInputFor(id);

  function newSocket(id: number): Socket {
    const socket: Socket = new Socket(kernel, end, {
      data(data) {
        watcher?.onActivity({ kind: 'receive', socket, data });
        process.post(['data', id, data]);
      },
      ended(code) {
        watcher?.onActivity({ kind: 'end', socket, code });
        process.post(['ended', id, code]);
      },
    });
    sockets.set(id, socket);
    return socket;
  }

  function finishConnecting(id: number, error: string | null): void {
    const request = connecting.get(id);
    connecting.delete(id);
    if (request !== undefined) process.post(['done', request, error]);
  }

  const calls: ProcessSockets['calls'] = {
    listen(id, ip, port) {
      function accept(client: { ip: string; port: number }): Socket | undefined {
        if (process.waitingEvents() >= programLimits.backlogMax) return undefined;
        lastAccepted -= 1;
        process.post(['accepted', id, lastAccepted, client.ip, client.port]);
        return newSocket(lastAccepted);
      }
      const listener = network.listen({ end, ip, accept }, port);
      listening.set(id, listener);
      return listener.port;
    },
    connect(id, ip, port, ownPort, request) {
      connecting.set(id, request);
      const socket = newSocket(id);
      const address = { ip, port };
      network.connect(socket, address, ownPort, (error) => {
        watcher?.onActivity({ kind: 'connect', socket, address, error });
        finishConnecting(id, error);
      });
    },
    send: (id, data) => sockets.get(id)?.send(data),
    awaitRoom(id, request) {
      const done = (error: string | null): void => process.post(['done', request, error]);
      const socket = sockets.get(id);
      if (socket === undefined) done('EPIPE');
      else socket.awaitRoom(done);
    },
    consumed: (id, bytes) => sockets.get(id)?.consumed(bytes),
    hasUnread(id, hasUnread) {
      if (hasUnread) withUnread.add(id);
      else withUnread.delete(id);
    },
    shutDown: (id) => sockets.get(id)?.shutDown(),
    keepAlive: (id, ...settings) => sockets.get(id)?.keepAlive(...settings),
    closeSocket(id, isReset) {
      finishConnecting(id, 'ECANCELED');
      listening.get(id)?.close();
      listening.delete(id);
      sockets.get(id)?.close(isReset || resetsOnClose(id));
      withUnread.delete(id);
      sockets.delete(id);
    },
  };

  return {
    calls,
    noteUnread() {
      for (const id of sockets.keys()) if (process.hasInputFor(id)) withUnread.add(id);
    },
    closeAll(hasPower) {
      for (const listener of listening.values()) listener.close();
      for (const [id, socket] of sockets) {
        if (hasPower) socket.close(resetsOnClose(id));
        else socket.vanish();
      }
    },
  };
}
