// The queue between a peer's ports and its actors.

import type { PeerEvent } from '../../cluster/ports.ts';

export interface Inbox {
  deliver(event: PeerEvent): void;
  open(to: (event: PeerEvent) => void): void;
  shut(): void;
}

/** Holds events back until the peer exists, then hands them over one at a time. */
export function createInbox(): Inbox {
  const waiting: PeerEvent[] = [];
  let target: ((event: PeerEvent) => void) | null = null,
    shut = false,
    busy = false;
  const deliver = (event: PeerEvent): void => {
    if (shut) return;
    waiting.push(event);
    if (target !== null && !busy) work(target);
  };
  const work = (to: (event: PeerEvent) => void): void => {
    busy = true;
    try {
      for (let next = waiting.shift(); next !== undefined && !shut; next = waiting.shift()) to(next);
    } catch (error) {
      // A broken invariant ends the process, whatever the library does with it that called us.
      shut = true;
      setImmediate(() => {
        throw error;
      });
    }
    busy = false;
  };
  return {
    deliver,
    open(to) {
      target = to;
      work(to);
    },
    shut() {
      shut = true;
    },
  };
}
