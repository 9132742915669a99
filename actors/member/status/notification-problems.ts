// A webhook or a heartbeat URL that the leader can't reach, messages that the webhook has refused, and the pause after a restore.

import {
  arePaused,
  notificationRecordKey,
  notifySecretKey,
  notifySettingsIn,
  receivers,
  refusedReason,
} from '../../../cluster/objects/records/notifications.ts';
import type { NotificationRecord } from '../../../cluster/objects/records/notifications.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';

export function notificationProblems(state: State): Problem[] {
  const secret = get(state, notifySecretKey);
  if (arePaused(secret)) {
    const message =
      'No alerts or heartbeats are sent, because notifications are paused since the restore. ' +
      'Run `shoal notify --resume`, or `shoal notify --off` if this cluster is only a test.';
    return [{ reason: 'NotificationsPaused', subject: 'cluster', message }];
  }
  const sent = get<NotificationRecord>(state, notificationRecordKey)?.sent;
  if (secret === null || sent?.audience !== notifySettingsIn(secret).webhookGeneration) return [];
  const failing = receivers.flatMap((receiver): Problem[] => {
    const failure = sent.failures[receiver];
    const message =
      `The leader's calls to the ${receiver} fail: ${failure}. ` +
      'Check that every member can reach it, or set another URL with `shoal notify`.';
    return failure === null ? [] : [{ reason: 'NotificationFailed', subject: receiver, message }];
  });
  const [refused] = (sent.setAside ?? []).filter(({ notice }) => notice.reason !== refusedReason);
  if (refused === undefined) return failing;
  // It quotes nothing that users choose, because that may be what the webhook refuses.
  const message =
    `The webhook refused a message about a problem with the reason ${refused.notice.reason}: ${refused.failure}. ` +
    "See `shoal status` for the problems, and the receiver's log for the cause. Other messages are still sent.";
  return [...failing, { reason: refusedReason, subject: 'webhook', message }];
}
