// Hands an authorized request to the image store. Both directions stream with backpressure.

import { PassThrough } from 'node:stream';
import type { Readable } from 'node:stream';
import { imageStoreLimits } from '../../../cluster/limits/image-store.ts';
import type { ImageTransfer } from '../../../cluster/protocol/image-store.ts';
import type { TransferClient } from '../../engines/images/store/serve.ts';
import type { Exchange } from './exchange.ts';

export type ServeTransfer = (transfer: ImageTransfer, client: TransferClient) => Promise<void>;

/** `onStatus` reports the status that the client gets. */
export function transferClient(exchange: Exchange, onStatus: (status: number) => void): TransferClient {
  const gone = new AbortController(),
    { signal } = gone;
  exchange.onClose(() => gone.abort());
  return {
    signal,
    body: () => bodyOf(exchange, signal),
    answer(response) {
      if (signal.aborted) return;
      onStatus(response.status);
      exchange.answer(response);
    },
    async send(data) {
      let hasBegun = false;
      const begin = (): void => {
        if (!hasBegun) exchange.begin(200, { 'content-type': 'application/octet-stream' });
        hasBegun = true;
        onStatus(200);
      };
      try {
        for await (const chunk of data) {
          begin();
          await write(exchange, chunk, signal);
        }
        begin();
        exchange.end();
      } catch (error) {
        if (!hasBegun) throw error;
        exchange.destroy();
      }
    },
  };
}

/** Once the reader gives up, the rest is discarded, so that the client gets to read the answer. */
function bodyOf(exchange: Exchange, signal: AbortSignal): Readable {
  const body = new PassThrough({ signal }).on('error', () => undefined);
  exchange.onBody(
    (part) => {
      if (!body.destroyed && !body.write(part)) exchange.body?.pause();
    },
    () => body.end(),
  );
  for (const event of ['drain', 'close']) body.on(event, () => exchange.body?.resume());
  return body;
}

function write(exchange: Exchange, chunk: Buffer, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const giveUp = (): void => reject(new Error('the client stopped reading'));
  const timer = setTimeout(giveUp, imageStoreLimits.silenceMsMax);
  signal.addEventListener('abort', giveUp);
  exchange.write(chunk, resolve);
  return promise.finally(() => {
    clearTimeout(timer);
    signal.removeEventListener('abort', giveUp);
  });
}
