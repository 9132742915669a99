// Turns the timeline's entries into periods: who led when, who was unreachable or not ready, and when there was no quorum.

import type { TimelineEntry } from '../../../../cluster/protocol/dashboard.ts';

export interface Span {
  /** Empty for the quorum. */
  readonly node: string;
  readonly kind: 'elected' | 'suspect' | 'not-ready' | 'dead' | 'quorum-lost';
  readonly fromMs: number;
  toMs: number;
}

export function spansOf(entries: readonly TimelineEntry[], nowMs: number): Span[] {
  const spans: Span[] = [];
  const open = new Map<string, Span>();
  for (const { kind, node, atMs } of entries) {
    if (['started', 'joined', 'promoted', 'demoted', 'recovered', 'release', 'release-failed'].includes(kind)) continue;
    const subject = subjectOf(kind, node);
    for (const each of kind === 'left' ? [subject, subjectOf('ready', node)] : [subject]) {
      const ended = open.get(each);
      if (ended !== undefined) ended.toMs = atMs;
      open.delete(each);
    }
    if (kind === 'elected' || kind === 'suspect' || kind === 'not-ready' || kind === 'dead' || kind === 'quorum-lost') {
      const span = { node, kind, fromMs: atMs, toMs: nowMs };
      spans.push(span);
      open.set(subject, span);
    }
  }
  return spans;
}

/** An entry ends the open span of its subject. */
function subjectOf(kind: TimelineEntry['kind'], node: string): string {
  if (kind === 'elected' || kind === 'leader-lost') return 'leader';
  return kind === 'not-ready' || kind === 'ready' ? `readiness of ${node}` : `health of ${node}`;
}
