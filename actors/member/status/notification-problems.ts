// A webhook or a heartbeat URL that the leader can't reach.

import {
  notificationRecordKey,
  notifySecretKey,
  notifySettingsIn,
  receivers,
} from '../../../cluster/objects/notifications.ts';
import type { NotificationRecord } from '../../../cluster/objects/notifications.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';

export function notificationProblems(state: State): Problem[] {
  const secret = get(state, notifySecretKey);
  const sent = get<NotificationRecord>(state, notificationRecordKey)?.sent;
  if (secret === null || sent?.audience !== notifySettingsIn(secret).audience) return [];
  return receivers.flatMap((receiver): Problem[] => {
    const failure = sent.failures[receiver];
    const message =
      `The leader's calls to the ${receiver} fail: ${failure}. ` +
      'Check that every member can reach it, or set another URL with `shoal notify`.';
    return failure === null ? [] : [{ reason: 'NotificationFailed', subject: receiver, message }];
  });
}
