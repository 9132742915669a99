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
  const keys = new WeakMap<Socket, string>();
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
      let key = keys.get(socket);
      if (key === undefined) keys.set(socket, (key = keyOf(socket)));
      const connection = connections.get(key);
      if (connection === undefined) return () => {};
      connection.requests += 1;
      return () => {
        connection.requests -= 1;
        connection.timer.refresh();
      };
    },
  };
}

/** HTTP/2 hands out a proxy of its socket, so connections are told apart by address, not by identity. */
const keyOf = (socket: Socket): string => `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
