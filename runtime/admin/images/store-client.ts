// Requests to one peer's image store. Unlike the usual client, it streams bodies, and leaves failing over to its caller.

import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { imageStoreLimits } from '../../../cluster/limits/image-store.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { openRequest } from '../../client/open-request.ts';
import type { Chunks } from '../../engines/images/store/streams.ts';

/** Another peer, or the same one a moment later, may succeed. */
export class PeerFailure extends Error {
  /** 0 if the peer didn't answer. */
  status = 0;
}

/** `body` is sent as JSON unless it is a stream. */
export type Post = <T>(path: string, body?: object | Chunks) => Promise<T>;

export function storeClient(endpoint: Endpoint, server: string): Post {
  const { host } = new URL(server),
    { connectMs, silenceMsMax } = imageStoreLimits;
  return <T>(path: string, body: object | Chunks = {}) =>
    new Promise<T>((resolve, reject) => {
      const isStream = Symbol.asyncIterator in body;
      const headers = {
        accept: 'application/json',
        'content-type': isStream ? 'application/zstd' : 'application/json',
      };
      // `timeout` applies until the socket connects, and `setTimeout` from then on.
      const outgoing = openRequest(endpoint, server, path, {
        method: 'POST',
        headers,
        agent: false,
        timeout: connectMs,
      });
      const lost = ({ message }: Error): void => reject(new PeerFailure(`${host}: ${message}`));
      // With `Connection: close`, a peer that refuses an upload would hang up before its answer is read.
      outgoing.setHeader('connection', 'keep-alive');
      outgoing
        .setTimeout(silenceMsMax)
        .on('timeout', () => outgoing.destroy(new Error('timed out')))
        .on('error', lost);
      outgoing.on('response', (response) => {
        text(response)
          .then((answer) => resolve(decode(response.statusCode ?? 0, answer) as T), lost)
          .catch(reject)
          .finally(() => outgoing.destroy());
      });
      if (!isStream) return void outgoing.end(JSON.stringify(body));
      async function* ownErrorsFirst(): AsyncGenerator<Buffer> {
        try {
          yield* body as Chunks;
        } catch (error) {
          if (!outgoing.destroyed) reject(error);
          throw error;
        }
      }
      pipeline(ownErrorsFirst(), outgoing).catch(() => undefined);
    });
}

function decode(status: number, answer: string): unknown {
  if (status === 200) return JSON.parse(answer);
  if (status === 401)
    throw new Error('Unauthorized: this kubeconfig has expired or was revoked; copy a new one from a member');
  const message = messageIn(answer) ?? `HTTP status ${status}`;
  throw status >= 500 || status === 429 ? Object.assign(new PeerFailure(message), { status }) : new Error(message);
}

function messageIn(answer: string): string | undefined {
  try {
    return (JSON.parse(answer) as { message?: string }).message;
  } catch {
    return undefined;
  }
}
