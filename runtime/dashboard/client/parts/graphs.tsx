// The graphs of a project or a node over up to a week, with its deployments and failures marked.

import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { usageHistoryLimits } from '../../../../cluster/limits/usage-history.ts';
import { isPeriod } from '../../../../cluster/protocol/usage-history.ts';
import type { UsageHistory } from '../../../../cluster/protocol/usage-history.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { clockTime } from '../data/format.ts';
import { endsIn, fillingsIn, fitted, graphsOf, pathOf, seriesIn, stretchesOf } from '../data/graphs.ts';
import type { Graph } from '../data/graphs.ts';
import { usePoll } from '../data/poll.ts';
import { setQuery } from '../data/route.ts';
import type { Route } from '../data/route.ts';
import type { Tone } from '../data/view.ts';
import { describe } from './history.tsx';
import { Card } from './layout.tsx';
import { Banner, Empty, Loaded } from './notices.tsx';

interface Mark {
  readonly atMs: number;
  readonly tone: Tone;
  readonly text: string;
}

const periodLabels = { hours: 'Last 3 hours', day: 'Last day', week: 'Last week' };
const marksListedMax = 30;

/** `of` is the query that names a project's namespace or a node. */
export function Graphs({ path, of, route }: { path: string; of: Record<string, string>; route: Route }): VNode {
  const asked = route.query['period'] ?? '';
  const period = isPeriod(asked) ? asked : 'day';
  const polled = usePoll(dashboardPath(path, { ...of, period }), getJson<UsageHistory>, usageHistoryLimits.readingMs);
  const picker = (
    <select aria-label="Period" value={period} onChange={(event) => setQuery({ period: event.currentTarget.value })}>
      {Object.entries(periodLabels).map(([value, label]) => (
        <option key={value} value={value}>
          {label}
        </option>
      ))}
    </select>
  );
  return (
    <Card title="History" tools={picker}>
      <Loaded from={polled}>{(history) => <AllGraphs whole={history} />}</Loaded>
    </Card>
  );
}

function AllGraphs({ whole }: { whole: UsageHistory }): VNode {
  // The page around it is drawn again every second.
  return useMemo(() => {
    const history = fitted(whole);
    const { missingNodes, toMs } = history;
    const marks = marksOf(history);
    const names = seriesIn(history);
    return (
      <div class="stack">
        {missingNodes.length > 0 && (
          <Banner tone="warn" title="Some samples are missing">
            Each node keeps its own, and there are none from {missingNodes.join(', ')}.
          </Banner>
        )}
        {names.length === 0 && <Empty title="No samples in this period">Nodes take one every minute.</Empty>}
        {names.map((name) => (
          <section key={name}>
            {name !== 'node' && <h3>{name.replace('service/', '').replace('volume/', 'Volume ')}</h3>}
            <div class="graphs">
              {graphsOf(history, name).map((graph) => (
                <Chart key={graph.title} graph={graph} history={history} marks={marks} />
              ))}
            </div>
          </section>
        ))}
        {names.length > 0 && (
          <small>
            Grey stretches weren’t measured. A dashed line is a limit, and vertical lines are the events below.
            {!names.includes('node') && ' A service’s memory is that of its largest replica, without page cache.'}
          </small>
        )}
        <ol class="history">
          {marks
            .slice(-marksListedMax)
            .toReversed()
            .map(({ atMs, tone, text }, index) => (
              <li key={index}>
                <time>{clockTime(atMs, toMs - 1)}</time>
                <i class={`mark ${tone}`} />
                <span>{text}</span>
              </li>
            ))}
        </ol>
        {marks.length > marksListedMax && <small>{marks.length - marksListedMax} earlier events are only drawn.</small>}
      </div>
    );
  }, [whole]);
}

function marksOf(history: UsageHistory): Mark[] {
  const entries = history.marks.map((entry): Mark => {
    const [tone, text] = describe(entry);
    return { atMs: entry.atMs, tone, text };
  });
  const sampled = [...endsIn(history), ...fillingsIn(history)].map(({ atMs, text }): Mark => ({
    atMs,
    tone: 'warn',
    text: `${text} (within ${history.stepMs / 60_000} min of this time)`,
  }));
  return [...entries, ...sampled].sort((a, b) => a.atMs - b.atMs);
}

const dayAndTime = new Intl.DateTimeFormat(undefined, {
  weekday: 'short',
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23',
});

function Chart({ graph, history, marks }: { graph: Graph; history: UsageHistory; marks: readonly Mark[] }): VNode {
  const { title, values, limit, isFault, format } = graph;
  const { fromMs, toMs, stepMs } = history;
  const [pointed, setPointed] = useState<number | null>(null);
  const peak = Math.max(...values.map((value) => value ?? 0));
  const highestLimit = Math.max(0, ...(limit ?? []).map((value) => value ?? 0));
  // A limit far above the use would flatten a leak's line. But without its limit, a nearly empty disk would look full.
  const showsLimit = title === 'Disk' || highestLimit <= 4 * peak;
  const top = 1.05 * (Math.max(peak, showsLimit ? highestLimit : 0) || 1);
  const timeOf = (step: number): string => dayAndTime.formatRange(fromMs + step * stepMs, fromMs + (step + 1) * stepMs);
  function readout(): string {
    const step = pointed ?? values.indexOf(peak);
    const value = values[step] ?? null;
    if (pointed === null && peak === 0) return 'none';
    if (value === null) return `not measured, ${timeOf(step)}`;
    const bound = limit?.[step] ? ` of ${format(limit[step])}` : '';
    return `${pointed === null ? 'peak ' : ''}${format(value)}${bound}, ${timeOf(step)}`;
  }
  function point({ clientX, currentTarget }: PointerEvent): void {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    setPointed(Math.min(values.length - 1, Math.max(0, Math.floor(((clientX - left) / width) * values.length))));
  }
  return (
    <figure class={`graph ${isFault && peak > 0 ? 'bad' : 'info'}`}>
      <figcaption>
        <strong>{title}</strong> <small>{readout()}</small>
      </figcaption>
      <svg
        viewBox={`0 0 ${values.length} 100`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title}: ${readout()}`}
        onPointerMove={point}
        onPointerDown={point}
        onPointerLeave={() => setPointed(null)}
      >
        {stretchesOf(values, 'gap').map(({ from, to }) => (
          <rect key={from} class="gap" x={from} width={to - from} height={100} />
        ))}
        <path class="area" d={pathOf(values, top, 'area')} />
        <path class="line" d={pathOf(values, top, 'line')} />
        {limit !== null && <path class="limit" d={pathOf(limit, top, 'line')} />}
        {marks.map(({ atMs, tone, text }, index) => (
          <path key={index} class={`event ${tone}`} d={`M${(atMs - fromMs) / stepMs} 0V100`}>
            <title>{text}</title>
          </path>
        ))}
      </svg>
      <small class="axis">
        {[fromMs, (fromMs + toMs) / 2, toMs].map((atMs) => (
          <time key={atMs}>{dayAndTime.format(atMs)}</time>
        ))}
      </small>
    </figure>
  );
}
