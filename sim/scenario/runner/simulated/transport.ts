// Carries clients' requests to a simulated peer.

import type { HttpRequest, Transport } from '../../../../sdk/environment.ts';
import { sdkLimits } from '../../../../sdk/limits.ts';
import type { Ears } from '../../../world/ports/clients.ts';
import type { Machine } from '../../../world/machine.ts';
import type { World } from '../../../world/world.ts';
import type { Loop } from '../loop.ts';

const encoder = new TextEncoder();

/** `choose` picks the peer for each request, like a load balancer; undefined if none can be reached. */
export function createTransport(world: World, loop: Loop, choose: () => Machine | undefined): Transport {
  function send({ method, path: url, body, contentType }: HttpRequest, ears: Ears): () => void {
    const peer = choose();
    if (peer === undefined) return loop.after(1, () => ears.broken('connection refused'));
    const { pathname: path, search } = new URL(url, 'https://peer');
    const headers = {
      accept: 'application/json',
      ...(contentType === undefined ? {} : { 'content-type': contentType }),
    };
    const bytes = body === undefined ? null : encoder.encode(body);
    return world.request(peer.number, { method, path, query: search.slice(1), headers, body: bytes }, ears).close;
  }

  const waking =
    <T>(handle: (value: T) => void) =>
    (value: T): void => {
      loop.wake();
      handle(value);
    };

  return {
    request: (request) =>
      new Promise((resolve, reject) => {
        const fail = (reason: string): void => reject(new Error(reason));
        const close = send(request, { answer: waking(resolve), broken: waking(fail) });
        loop.after(sdkLimits.requestTimeoutMs, () => {
          close();
          fail('the request timed out');
        });
      }),
    stream(path, onText, onEnd) {
      const end = (): void => waking<void>(onEnd)();
      return send({ method: 'GET', path }, { chunk: waking(onText), answer: end, broken: end, end });
    },
  };
}
