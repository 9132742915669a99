// Closes connections that carry no request, so that vanished or silent clients can't use up the connection limit.
// A connection with an open request, such as a quiet watch, stays; TCP keepalive notices if its client is gone.

import type { Socket } from 'node:net';

export interface IdleConnections {
  add(socket: Socket): void;
  /** Marks a request on this connection. Call the result when the request ends. */
  use(socket: Socket): () => void;
}

export function createIdleConnections(idleMs: number): IdleConnections {
  const connections = new Map<string, { requests: number; readonly timer: NodeJS.Timeout }>();
  return {
    add(socket) {
      const key = keyOf(socket);
      const timer = setTimeout(() => {
        if (connection.requests === 0) socket.destroy();
      }, idleMs).unref();
      const connection = { requests: 0, timer };
      connections.set(key, connection);
      socket.setKeepAlive(true, idleMs);
      socket.once('close', () => {
        clearTimeout(timer);
        if (connections.get(key) === connection) connections.delete(key);
      });
    },
    use(socket) {
      const connection = connections.get(keyOf(socket));
      if (connection === undefined) return () => {};
      connection.requests += 1;
      return () => {
        connection.requests -= 1;
        connection.timer.refresh();
      };
    },
  };
}

const keys = new WeakMap<Socket, string>();

/** HTTP/2 hands out a proxy of its socket, so connections are told apart by address, not by identity. */
export function keyOf(socket: Socket): string {
  let key = keys.get(socket);
  if (key !== undefined) return key;
  keys.set(socket, (key = `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`));
  return key;
}
