// Sends one request to one server, once.

import type { IncomingMessage } from 'node:http';
import { messageOf } from '../../sdk/environment.ts';
import type { HttpRequest } from '../../sdk/environment.ts';
import { sdkLimits } from '../../sdk/limits.ts';
import type { Endpoint } from './kubeconfig.ts';
import { NoAnswer } from './no-answer.ts';
import { openRequest } from './open-request.ts';

export interface ExchangeOptions {
  /** How long a server may take to accept the connection. */
  readonly connectMs?: number;
  /** How long a connected server may send nothing. 0 means no limit. */
  readonly silenceMs?: number;
  /** How long one attempt may take, including the answer's body. By default there is no limit. */
  readonly attemptMs?: number;
  /**
   * Set to false to open a new connection for each request, if a pooled one may lead to a machine that has rebooted.
   */
  readonly isPooled?: boolean;
  readonly signal?: AbortSignal;
}

/** Resolves once the answer's head has arrived. Rejects with `NoAnswer` if it doesn't. */
export function exchange(
  endpoint: Endpoint,
  server: string,
  { method, path, body, contentType }: HttpRequest,
  options: ExchangeOptions,
): Promise<IncomingMessage> {
  const { requestTimeoutMs } = sdkLimits;
  const { connectMs = requestTimeoutMs, silenceMs = requestTimeoutMs, isPooled = true, signal } = options;
  return new Promise((resolve, reject) => {
    const outgoing = openRequest(endpoint, server, path, {
      method,
      signal,
      headers: {
        accept: 'application/json',
        ...(contentType && { 'content-type': contentType }),
        // Node sets no length for a DELETE, so the server would take its body for the next request.
        ...(body !== undefined && { 'content-length': Buffer.byteLength(body) }),
      },
      ...(silenceMs > 0 && { timeout: silenceMs }),
      ...(!isPooled && { agent: false }),
    });
    const giveUp = (): void => void outgoing.destroy(new Error('timed out'));
    const timer = setTimeout(giveUp, connectMs).unref();
    if (options.attemptMs !== undefined) {
      const deadline = setTimeout(giveUp, options.attemptMs).unref();
      outgoing.on('close', () => clearTimeout(deadline));
    }
    let isConnected = false;
    function connected(): void {
      isConnected = true;
      clearTimeout(timer);
    }
    outgoing.on('socket', (socket) => {
      // A pooled or proxied socket is already connected, and emits no connect event.
      if (socket.connecting) socket.once(server.startsWith('https:') ? 'secureConnect' : 'connect', connected);
      else connected();
    });
    if (silenceMs > 0) outgoing.on('timeout', giveUp);
    outgoing.on('error', (error: NodeJS.ErrnoException) =>
      reject(new NoAnswer(messageOf(error), isConnected, error.code === 'ECONNREFUSED')),
    );
    outgoing.on('response', resolve).end(body);
  });
}
