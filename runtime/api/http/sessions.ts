// Flow control and liveness of an HTTP/2 session.

import type { ServerHttp2Session } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { limits } from '../../../cluster/limits.ts';

export function tendSession(
  session: ServerHttp2Session,
  isAuthenticated: (socket: TLSSocket) => boolean,
  pingIntervalMs: number,
): void {
  // Only authenticated clients may have megabytes in flight.
  session.on('stream', function widen() {
    if (session.destroyed || !isAuthenticated(session.socket as TLSSocket)) return;
    session.off('stream', widen);
    session.setLocalWindowSize(limits.connectionWindowBytes);
  });

  // Node can miss the reset of a connection in mid-upload, and would then keep its streams open for ever.
  let answered = true;
  const timer = setInterval(() => {
    if (session.destroyed || !answered) {
      clearInterval(timer);
      session.destroy();
      return;
    }
    answered = false;
    session.ping((error) => {
      answered = error === null;
    });
  }, pingIntervalMs).unref();
  session.once('close', () => clearInterval(timer));
}
