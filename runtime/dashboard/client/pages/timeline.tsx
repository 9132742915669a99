// Elections, failures and recoveries, as a chart with a lane for each node and as a list.

import type { VNode } from 'preact';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import { byName, clockTime } from '../data/format.ts';
import { setQuery } from '../data/route.ts';
import { spansOf } from '../data/spans.ts';
import type { Span } from '../data/spans.ts';
import type { PageProps } from '../data/view.ts';
import { History } from '../parts/history.tsx';
import { Card, Heading } from '../parts/layout.tsx';
import { Empty, Forbidden } from '../parts/notices.tsx';
import { NodeLink } from '../parts/pods.tsx';

const periods = [
  ['', 'Everything'],
  ['5', 'Last 5 minutes'],
  ['60', 'Last hour'],
  ['1440', 'Last day'],
];
const labels = {
  elected: 'Leader',
  suspect: 'Suspect',
  'not-ready': 'Not ready',
  dead: 'Unreachable',
  'quorum-lost': 'No quorum',
};

export function TimelinePage({ view: { cluster, peer, nowMs }, route }: PageProps): VNode {
  if (cluster === null) return <Forbidden>To see the timeline, you need a role that can list nodes.</Forbidden>;
  const { minutes = '' } = route.query;
  const periodMs = Number(minutes) > 0 ? Number(minutes) * 60_000 : Infinity;
  const fromMs = Math.max(cluster.timeline[0]?.atMs ?? nowMs, nowMs - periodMs);
  const entries = cluster.timeline.filter(({ atMs }) => atMs >= fromMs);
  // Releases go back further than the peer's memory.
  const lanesFromMs = Math.max(fromMs, cluster.timeline.find(({ text }) => text === undefined)?.atMs ?? nowMs);
  const spans = spansOf(cluster.timeline, nowMs).filter(({ toMs }) => toMs >= fromMs);
  const picker = (
    <select aria-label="Period" value={minutes} onChange={(event) => setQuery({ minutes: event.currentTarget.value })}>
      {periods.map(([value, label]) => (
        <option key={value} value={value}>
          {label}
        </option>
      ))}
    </select>
  );
  return (
    <>
      <Heading title="Timeline" tools={picker}>
        Deployments, and the elections, failures and recoveries that {peer} has seen since it started.
      </Heading>
      <Card title="Leaders and outages">
        <Lanes spans={spans} fromMs={lanesFromMs} nowMs={nowMs} />
      </Card>
      <Card title="Changes">
        {entries.length === 0 ? (
          <Empty title="Nothing happened in this period" />
        ) : (
          <History entries={entries} nowMs={nowMs} />
        )}
      </Card>
    </>
  );
}

function Lanes({ spans, fromMs, nowMs }: { spans: readonly Span[]; fromMs: number; nowMs: number }): VNode {
  const lanes = [...Map.groupBy(spans, ({ node }) => node)].map(([name, own]) => ({ name, own })).sort(byName);
  const percent = (ms: number): string => `${(100 * Math.max(0, ms)) / Math.max(1, nowMs - fromMs)}%`;
  return (
    <div class="lanes">
      {lanes.map(({ name, own }) => (
        <div key={name} class="lane">
          {name === '' ? <span>Cluster</span> : <NodeLink name={name} />}
          <div class="track">
            {own.map((span, index) => (
              <i
                key={index}
                class={`span ${span.kind}`}
                role="img"
                title={`${labels[span.kind]} from ${clockTime(span.fromMs, nowMs)} for ${durationText(span.toMs - span.fromMs)}`}
                style={{ left: percent(span.fromMs - fromMs), right: percent(nowMs - span.toMs) }}
              />
            ))}
          </div>
        </div>
      ))}
      <div class="lane">
        <small class="axis">
          {[fromMs, (fromMs + nowMs) / 2, nowMs].map((atMs, index) => (
            <time key={index}>{clockTime(atMs, nowMs)}</time>
          ))}
        </small>
      </div>
      <p class="legend">
        {Object.entries(labels).map(([kind, label]) => (
          <span key={kind} class="status">
            <i class={`span ${kind}`} />
            {label}
          </span>
        ))}
      </p>
    </div>
  );
}
