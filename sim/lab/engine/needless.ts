// An eviction is needless if the node's outage passed by itself within a given time.

import { lowerBound } from '../../../cluster/state/order.ts';
import type { Outage } from '../model/types.ts';

/** Overlapping outages of a node count as one. */
export function needlessTest(outages: readonly Outage[], briefMs: number): (node: string, atMs: number) => boolean {
  const spans = new Map<string, { fromMs: number; untilMs: number }[]>();
  for (const { node, fromMs, untilMs } of outages.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const own = spans.get(node) ?? [],
      last = own.at(-1);
    if (last !== undefined && fromMs <= last.untilMs) last.untilMs = Math.max(last.untilMs, untilMs);
    else own.push({ fromMs, untilMs });
    spans.set(node, own);
  }
  return (node, atMs) => {
    const own = spans.get(node) ?? [],
      span = own[lowerBound(own, ({ fromMs }) => (fromMs <= atMs ? -1 : 1)) - 1];
    return span !== undefined && span.untilMs - span.fromMs <= briefMs;
  };
}
