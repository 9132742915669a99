// libp2p's TCP transport with a separate timeout for connecting. An unreachable address fails quickly, while a busy
// peer that has accepted the connection gets time for the handshake. With one short timeout for both, a crowd of
// callers would keep abandoning handshakes that the peer has already paid for.

import { tcp } from '@libp2p/tcp';
import { limits } from '../../../cluster/limits.ts';
import { connectionLimits } from '../../../cluster/limits/connections.ts';

export function transport(): ReturnType<typeof tcp> {
  return (components) => {
    const inner = tcp({ backlog: connectionLimits.openMax })(components);
    const dial = inner.dial.bind(inner);
    inner.dial = (address, options) => {
      const connecting = new AbortController();
      const timer = setTimeout(() => connecting.abort(), limits.dialTimeoutMs);
      const upgrader = Object.create(options.upgrader) as typeof options.upgrader;
      upgrader.upgradeOutbound = (connection, upgrade) => {
        clearTimeout(timer);
        return options.upgrader.upgradeOutbound(connection, upgrade);
      };
      const signal = AbortSignal.any([options.signal, connecting.signal]);
      return dial(address, { ...options, upgrader, signal })
        .catch((error: unknown) => {
          throw connecting.signal.aborted ? new Error('connect ETIMEDOUT') : error;
        })
        .finally(() => clearTimeout(timer));
    };
    return inner;
  };
}
