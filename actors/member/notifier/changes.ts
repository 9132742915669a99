// Decides what the webhook hears next, from the problems that exist and those that it knows of.

import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import type { Notice, OpenProblem } from '../../../cluster/objects/records/notifications.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { incidentOf } from '../../../cluster/protocol/incidents.ts';

const { settleMs, singlesMax, stormMs, problemsPerReasonMax } = notificationLimits;

export interface Finding extends Omit<OpenProblem, 'since'> {
  readonly message: string;
}

export type { Notice };

export interface Change extends Notice {
  /** By the monotonic clock. */
  readonly seenAtMs: number;
  readonly isSettled?: boolean;
}

export interface Sending {
  readonly atMs: number;
  readonly isStorm: boolean;
}

export interface Batch {
  readonly changes: readonly Change[];
  readonly isStorm: boolean;
}

export const idOf = ({ reason, subject }: Omit<OpenProblem, 'since'>): string => `${reason} ${subject}`;

/**
 * What the webhook has yet to hear. A change that is undone before it has settled is forgotten. A settled start
 * stays, so that a problem which came and went while the webhook was down is still reported.
 */
export function pendingChanges(
  before: readonly Change[],
  open: readonly OpenProblem[],
  problems: readonly Finding[],
  now: { readonly ms: number; readonly wallMs: number },
): Change[] {
  const earlier = new Map(before.map((change) => [idOf(change), change]));
  const present = new Set(problems.map(idOf));
  const known = new Set(open.map(idOf));
  const ends = open
    .filter((problem) => !present.has(idOf(problem)))
    .map((problem): Change => earlier.get(idOf(problem)) ?? { ...problem, state: 'resolved', seenAtMs: now.ms });
  const missed = before.filter((change) => change.state === 'firing' && change.isSettled && !present.has(idOf(change)));
  const counts = new Map([...Map.groupBy(open, ({ reason }) => reason)].map(([reason, all]) => [reason, all.length]));
  const starts = [...missed, ...problems].flatMap(({ reason, subject, message = '', causedBy }): Change[] => {
    const id = idOf({ reason, subject });
    const count = counts.get(reason) ?? 0;
    if (known.has(id) || count >= problemsPerReasonMax) return [];
    known.add(id);
    counts.set(reason, count + 1);
    const { since = rfc3339(now.wallMs), seenAtMs = now.ms } = earlier.get(id) ?? {};
    return [{ reason, subject, message, state: 'firing', since, seenAtMs, ...(causedBy && { causedBy }) }];
  });
  return [...starts, ...ends].map((change) => ({ ...change, isSettled: now.ms - change.seenAtMs >= settleMs }));
}

/** One settled change, those about one lost node, or in a storm all of them. Null if nothing is to be sent now. */
export function nextMessage(changes: readonly Change[], recent: readonly Sending[], nowMs: number): Batch | null {
  const lately = recent.filter(({ atMs }) => nowMs - atMs < stormMs);
  if (lately.some(({ isStorm }) => isStorm)) return null;
  const incidents = [...Map.groupBy(changes, incidentOf).values()];
  const isStorm = incidents.length + lately.length > singlesMax;
  const ready = (isStorm ? [changes] : incidents).find((together) => areReady(together, nowMs));
  return ready === undefined ? null : { changes: ready.filter(({ isSettled }) => isSettled), isStorm };
}

/** Once one of the changes has settled, the rest get one more period. */
function areReady(changes: readonly Change[], nowMs: number): boolean {
  const settled = changes.filter(({ isSettled }) => isSettled);
  const isOverdue = settled.some(({ seenAtMs }) => nowMs - seenAtMs >= 2 * settleMs);
  return isOverdue || (settled.length > 0 && settled.length === changes.length);
}

export function openAfter(open: readonly OpenProblem[], sent: readonly Notice[]): OpenProblem[] {
  const ids = new Set(sent.map(idOf));
  const started = sent.filter(({ state }) => state === 'firing');
  return [
    ...open.filter((problem) => !ids.has(idOf(problem))),
    ...started.map(({ reason, subject, since, causedBy }) => ({
      reason,
      subject,
      since,
      ...(causedBy && { causedBy }),
    })),
  ];
}
