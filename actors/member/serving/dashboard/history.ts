// Gathers the nodes' samples for the graphs of a project or a node.

import { usageHistoryLimits } from '../../../../cluster/limits/usage-history.ts';
import type { TimelineEntry } from '../../../../cluster/protocol/dashboard.ts';
import { historyPagePrefix, merged, periods } from '../../../../cluster/protocol/usage-history.ts';
import type { Period, Point, UsageHistory } from '../../../../cluster/protocol/usage-history.ts';
import type { KubeletPages } from '../../../node-api/kubelet-pages.ts';

export interface HistoryQuery {
  readonly scope: string;
  readonly period: Period;
  /** The most important first. */
  readonly nodes: readonly string[];
  readonly nowWallMs: number;
  readonly marks: readonly TimelineEntry[];
  maySee(series: string): boolean;
}

/** The entries of the timeline that may explain a change in a graph. */
export const isOutage = ({ kind }: TimelineEntry): boolean =>
  ['dead', 'alive', 'not-ready', 'ready', 'quorum-lost', 'quorum-restored'].includes(kind);

export function gatherHistory(
  pages: Pick<KubeletPages, 'get'>,
  { scope, period, nodes, nowWallMs, marks, maySee }: HistoryQuery,
  done: (history: UsageHistory) => void,
): void {
  const { lengthMs, stepMs } = periods[period];
  const toMs = Math.ceil(nowWallMs / stepMs) * stepMs;
  const fromMs = toMs - lengthMs;
  const isWithin = ({ atMs }: { readonly atMs: number }): boolean => atMs >= fromMs && atMs <= toMs;
  const asked = nodes.slice(0, usageHistoryLimits.nodesMax);
  const missingNodes = nodes.slice(asked.length);
  let points: Point[] = [];
  let waiting = asked.length;

  function finish(): void {
    const visible = points.map((point) => ({
      ...point,
      series: Object.fromEntries(Object.entries(point.series).filter(([name]) => maySee(name))),
    }));
    const shownMarks = marks.filter(isWithin).sort((a, b) => a.atMs - b.atMs);
    done({ fromMs, toMs, stepMs, points: visible, missingNodes: missingNodes.sort(), marks: shownMarks });
  }

  if (waiting === 0) return finish();
  for (const node of asked)
    pages.get(node, `${historyPagePrefix}${scope}/${period}`, ({ status, body }) => {
      const sum = status === 200 ? withAnswer(points, body, stepMs) : null;
      if (sum === null) missingNodes.push(node);
      else points = sum.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
      waiting -= 1;
      if (waiting === 0) finish();
    });
}

/** Null if the answer is malformed. A worker isn't trusted. */
function withAnswer(points: readonly Point[], text: string, stepMs: number): Point[] | null {
  try {
    return merged([...points, ...(JSON.parse(text) as Point[])], stepMs, 'several nodes');
  } catch {
    return null;
  }
}
