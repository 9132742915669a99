// An environment that can be cut off, as if the process that used it had exited: its timers and streams are
// cancelled, and its requests never settle, so no `catch` or `finally` of the user's code runs afterwards.

import type { Cancel, Environment, HttpRequest, HttpResponse } from './environment.ts';

/** The longest delay of a Node timer. */
const delayMsMax = 2 ** 31 - 1;

export function revocable(environment: Environment): Environment & { revoke(): void } {
  const { transport, clock } = environment;
  const pending = new Set<Cancel>();
  let revoked = false;

  function track(begin: (done: () => void) => Cancel, onDone: () => void): Cancel {
    if (revoked) return () => {};
    const cancel = begin(() => {
      if (pending.delete(cancel)) onDone();
    });
    pending.add(cancel);
    return () => {
      if (pending.delete(cancel)) cancel();
    };
  }

  const hangIfRevoked = (): Promise<never> | undefined => (revoked ? new Promise(() => {}) : undefined);
  const request = (call: HttpRequest): Promise<HttpResponse> =>
    hangIfRevoked() ?? transport.request(call).finally(hangIfRevoked);

  return {
    ...environment,
    transport: {
      request,
      stream: (path, onText, onEnd) => track((done) => transport.stream(path, onText, done), onEnd),
    },
    clock: {
      now: () => clock.now(),
      // At least 1 ms, so that a loop of timers can't stop simulated time.
      after: (ms, work) => track((done) => clock.after(ms >= 1 ? Math.min(ms, delayMsMax) : 1, done), work),
    },
    revoke() {
      revoked = true;
      for (const cancel of pending) cancel();
      pending.clear();
    },
  };
}
