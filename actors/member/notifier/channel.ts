// Makes one call to a receiver at a time, and backs off while they fail.

import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import type { Receiver } from '../../../cluster/objects/notifications.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { PeerServices } from '../../core/services.ts';
import { callReceiver } from './calls.ts';

export interface Channel {
  /** Does nothing while it is busy or backing off. The caller tries again at its next review. */
  call(url: string, body: object | null, done: (failure: string | null) => void): void;
}

export function createChannel(services: PeerServices, receiver: Receiver): Channel {
  const { retryMsMin, retryMsMax } = notificationLimits;
  let failuresInRow = 0;
  let readyAtMs = 0;
  return {
    call(url, body, done) {
      if (services.nowMs() < readyAtMs) return;
      readyAtMs = Infinity;
      callReceiver(services, url, body, (failure) => {
        failuresInRow = failure === null ? 0 : failuresInRow + 1;
        readyAtMs = failure === null ? 0 : services.nowMs() + backoffMs(failuresInRow, retryMsMin, retryMsMax);
        if (failuresInRow === 1) services.trace('notifier', 'failed', { receiver, failure });
        done(failure);
      });
    },
  };
}
