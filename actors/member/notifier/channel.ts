// Makes one call to a receiver at a time, and backs off while they fail.

import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import type { Receiver } from '../../../cluster/objects/records/notifications.ts';
import { retryAfterMs } from '../../../cluster/protocol/retry-after.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { PeerServices } from '../../core/services.ts';
import { callReceiver } from './calls.ts';
import type { Content } from './formats.ts';

export interface Channel {
  /**
   * Does nothing while it is busy or backing off. The caller tries again at its next review, unless `isRefused` says
   * that the receiver may take other messages but not this one.
   */
  call(
    url: string,
    body: Content | null,
    done: (failure: string | null, isRefused: boolean, hasAnswered: boolean) => void,
  ): void;
}

/** Statuses that blame the message. */
const refusals = [400, 406, 413, 415, 422];
/** Statuses that blame the URL or the receiver. Any other error, such as 403 from a firewall or 500, can mean either. */
const outages = [401, 404, 405, 407, 408, 410, 429, 502, 503, 504];

export function createChannel(services: PeerServices, receiver: Receiver): Channel {
  const { retryMsMin, retryMsMax, retryAfterMsMax, attemptsPerMessageMax } = notificationLimits;
  let failuresInRow = 0;
  let readyAtMs = 0;
  return {
    call(url, body, done) {
      if (services.nowMs() < readyAtMs) return;
      readyAtMs = Infinity;
      callReceiver(services, url, body, (failure, status = 0, retryAfter = '') => {
        const isLastAttempt = status >= 400 && !outages.includes(status) && failuresInRow + 1 >= attemptsPerMessageMax;
        const isRefused = body !== null && (refusals.includes(status) || isLastAttempt);
        failuresInRow = failure === null || isRefused ? 0 : failuresInRow + 1;
        const askedMs = retryAfterMs(retryAfter, services.wallMs(), retryAfterMsMax);
        readyAtMs =
          failuresInRow === 0
            ? 0
            : services.nowMs() + Math.max(askedMs, backoffMs(failuresInRow, retryMsMin, retryMsMax));
        if (failuresInRow === 1) services.trace('notifier', 'failed', { receiver, failure });
        done(failure, isRefused, status !== 0);
      });
    },
  };
}
