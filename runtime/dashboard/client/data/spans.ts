// Turns the timeline's entries into periods: who led when, who was unreachable, and when there was no quorum.

import type { TimelineEntry } from '../../../../cluster/protocol/dashboard.ts';

export interface Span {
  /** Empty for the quorum. */
  readonly node: string;
  readonly kind: 'elected' | 'suspect' | 'dead' | 'quorum-lost';
  readonly fromMs: number;
  toMs: number;
}

export function spansOf(entries: readonly TimelineEntry[], nowMs: number): Span[] {
  const spans: Span[] = [];
  const open = new Map<string, Span>();
  for (const { kind, node, atMs } of entries) {
    if (['started', 'joined', 'promoted', 'demoted', 'recovered'].includes(kind)) continue;
    const subject = kind === 'elected' || kind === 'leader-lost' ? 'leader' : `health of ${node}`;
    const ended = open.get(subject);
    if (ended !== undefined) ended.toMs = atMs;
    open.delete(subject);
    if (kind === 'elected' || kind === 'suspect' || kind === 'dead' || kind === 'quorum-lost') {
      const span = { node, kind, fromMs: atMs, toMs: nowMs };
      spans.push(span);
      open.set(subject, span);
    }
  }
  return spans;
}
