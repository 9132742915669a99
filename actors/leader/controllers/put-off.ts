// The keys of one controller whose writes wait for the end of a backlog. Most of those would report a state that is
// about to pass, so waiting saves them altogether.
//
// Keys come back at a bounded rate, oldest first. With one deadline for all, those of a large cluster would come back
// together, and take the leader's whole time until the next deadline.

import { limits } from '../../../cluster/limits.ts';
import type { PeerServices } from '../../core/services.ts';

export interface PutOff {
  /** Whether the key must wait. If so, it is woken when its turn comes. */
  holds(key: string): boolean;
  /** The key has nothing left that could wait. */
  forget(key: string): void;
  stop(): void;
}

export function createPutOff(
  services: Pick<PeerServices, 'clock' | 'nowMs' | 'isBacklogged'>,
  wake: (keys: readonly string[]) => void,
): PutOff {
  /** Since when each key has waited, oldest first. */
  const waiting = new Map<string, number>();
  /** Keys that were woken, and have yet to ask again. */
  const invited = new Set<string>();
  let timer: unknown = null;

  function tick(): void {
    const isBusy = services.isBacklogged?.(limits.putOffCalmMs) === true;
    const keys: string[] = [];
    for (const [key, sinceMs] of waiting) {
      if (keys.length >= (isBusy ? limits.putOffPerBusyTick : limits.putOffPerCalmTick)) break;
      if (isBusy && services.nowMs() - sinceMs < limits.putOffMs) break;
      keys.push(key);
      waiting.delete(key);
      invited.add(key);
    }
    timer = waiting.size === 0 ? null : services.clock.setTimeout(tick, limits.putOffTickMs);
    if (keys.length > 0) wake(keys);
  }

  function forget(key: string): void {
    waiting.delete(key);
    invited.delete(key);
  }

  return {
    forget,
    holds(key) {
      if (invited.has(key) || services.isBacklogged?.() !== true || waiting.size >= limits.controllerQueueMax) {
        forget(key);
        return false;
      }
      if (!waiting.has(key)) waiting.set(key, services.nowMs());
      timer ??= services.clock.setTimeout(tick, limits.putOffTickMs);
      return true;
    },
    stop() {
      if (timer !== null) services.clock.clearTimeout(timer);
    },
  };
}
