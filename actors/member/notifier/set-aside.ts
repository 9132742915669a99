// Decides what becomes of notices that the webhook has refused. They make way for later ones, and are offered again one
// by one when nothing else waits. Meanwhile a problem of its own tells the owner.

import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import { refusedReason } from '../../../cluster/objects/records/notifications.ts';
import type { Notice, Sent } from '../../../cluster/objects/records/notifications.ts';
import { idOf } from './changes.ts';

const { problemsPerMessageMax, refusedEndsMax, refusedRetryMs } = notificationLimits;

export function afterRefusal(sent: Sent, failure: string): Sent {
  const notices = sent.outbox?.problems ?? [];
  const refused = notices
    .map((notice) => {
      const earlier = sent.setAside?.find((each) => idOf(each.notice) === idOf(notice))?.count ?? 0;
      return { notice, failure, count: notices.length > 1 ? 0 : earlier + 1 };
    })
    .filter(({ notice, count }) => notice.state === 'firing' || count < refusedEndsMax);
  const setAside = [...(superseded(sent, notices).setAside ?? []), ...refused].slice(-problemsPerMessageMax);
  return { ...sent, outbox: null, setAside };
}

export const afterAcceptance = (sent: Sent): Sent => ({
  ...superseded(sent, sent.outbox?.problems ?? []),
  outbox: null,
});

/** Forgets older notices of the same problems, so that a start never arrives after its end. */
export function superseded(sent: Sent, notices: readonly Notice[]): Sent {
  if (sent.setAside === undefined) return sent;
  const ids = new Set(notices.map(idOf));
  return { ...sent, setAside: sent.setAside.filter(({ notice }) => !ids.has(idOf(notice))) };
}

/** One notice can spoil a whole summary, so a summary's notices don't wait. */
export function nextRetry({ setAside = [] }: Sent, sinceRefusalMs: number): Notice | null {
  return setAside.find(({ count }) => count === 0 || sinceRefusalMs >= refusedRetryMs)?.notice ?? null;
}

/** Whether a message was refused and the webhook has not yet accepted the news of that. */
export function isOwnerUninformed({ setAside = [], open }: Sent): boolean {
  const news = setAside.filter(({ notice }) => notice.reason === refusedReason);
  return setAside.length > news.length && (news.length > 0 || !open.some(({ reason }) => reason === refusedReason));
}
