// Bounds the clients' connections, on all of a peer's addresses together, by its memory and its file descriptors.
//
// At the limit, a new connection replaces the one that has been unused for longest. If all are in use, it is let in only
// to be answered with 429. A crowd beyond that is disconnected before its handshakes.

import type { Socket } from 'node:net';
import { budgetLimits, shareOf } from '../../../cluster/limits/budget.ts';
import { descriptorsMax } from '../../host/descriptors.ts';
import { memoryBudget } from '../../host/memory-budget.ts';
import { keyOf } from './idle.ts';

export interface ConnectionBudget {
  /** Takes a TCP connection before its handshake. */
  add(socket: Socket): void;
  /** Marks a request, and returns what to call when it ends. Null if the connection is beyond the limit. */
  use(socket: Socket): (() => void) | null;
}

interface Connection {
  readonly socket: Socket;
  requests: number;
  usedAtMs: number;
}

export function createConnectionBudget(
  openMax: () => number = connectionsMax,
  nowMs: () => number = () => performance.now(),
): ConnectionBudget {
  const admitted = new Map<string, Connection>();
  /** Longest unused first. */
  const unused = new Set<Connection>();
  const refused = new Set<string>();

  function forget(connection: Connection): void {
    const key = keyOf(connection.socket);
    if (admitted.get(key) === connection) admitted.delete(key);
    unused.delete(connection);
  }

  function makeRoom(): boolean {
    for (const oldest of unused) {
      if (admitted.size < openMax() || nowMs() - oldest.usedAtMs < budgetLimits.connectionUnusedMsMin) break;
      forget(oldest);
      oldest.socket.destroy();
    }
    return admitted.size < openMax();
  }

  function refuse(socket: Socket, key: string): void {
    if (refused.size >= openMax() * budgetLimits.refusedConnectionsShare) return void socket.destroy();
    refused.add(key);
    const timer = setTimeout(() => socket.destroy(), budgetLimits.refusedConnectionMsMax).unref();
    socket.once('close', () => {
      clearTimeout(timer);
      refused.delete(key);
    });
  }

  return {
    add(socket) {
      const key = keyOf(socket);
      if (!makeRoom()) return refuse(socket, key);
      const connection = { socket, requests: 0, usedAtMs: nowMs() };
      admitted.set(key, connection);
      unused.add(connection);
      socket.once('close', () => forget(connection));
    },
    use(socket) {
      const key = keyOf(socket);
      const connection = admitted.get(key);
      if (connection === undefined) return refused.has(key) ? null : () => {};
      if (connection.requests++ === 0) unused.delete(connection);
      return () => {
        if (--connection.requests > 0 || admitted.get(key) !== connection) return;
        connection.usedAtMs = nowMs();
        unused.add(connection);
      };
    },
  };
}

export function connectionsMax(): number {
  const byMemory = shareOf('connections', memoryBudget()) / budgetLimits.connectionBytes;
  return Math.floor(Math.min(byMemory, descriptorsMax() * budgetLimits.clientDescriptorsShare));
}
