// Plots an application's ready replicas over time, with faults and quorum outages marked.

import { area, curveStepAfter, line } from 'd3-shape';
import type { Sample } from '../runner/result.ts';
import { chart } from './chart.ts';
import type { ChartContext } from './chart.ts';
import { html } from './html.ts';
import type { Markup } from './html.ts';

export type { ChartContext };

export const chartLegend = html`<p class="muted"><span class="ready">━ ready</span> &ensp; ┅ desired &ensp;
  <span class="bad">■ missing</span> &ensp; <span class="warn">┃ fault</span> &ensp; ▬ no quorum</p>`;

export function replicaChart(
  name: string,
  timeline: readonly Sample[],
  context: ChartContext,
  restarts: readonly number[] = [],
): Markup {
  const samples = [...timeline, ...timeline.slice(-1).map((last) => ({ ...last, at: context.durationSeconds }))];
  const most = samples.reduce((max, { ready, desired }) => Math.max(max, ready, desired), 1);
  return chart(`Ready replicas of ${name}`, most, context, (x, y) => {
    const steps = (key: 'ready' | 'desired'): string =>
      line<Sample>(
        ({ at }) => x(at),
        (sample) => y(sample[key]),
      ).curve(curveStepAfter)(samples) ?? '';
    const missing =
      area<Sample>()
        .x(({ at }) => x(at))
        .y0(({ ready }) => y(ready))
        .y1((each) => y(Math.max(each.ready, each.desired)))
        .curve(curveStepAfter)(samples) ?? '';
    return html`<path d="${missing}" fill="var(--bad)" opacity=".3"/>
    <path d="${steps('desired')}" fill="none" stroke="var(--muted)" stroke-dasharray="4 4"/>
    <path d="${steps('ready')}" fill="none" stroke="var(--ready)" stroke-width="2.5"/>
    ${timeline.map(
      ({ at, ready, desired }) => html`<circle cx="${x(at)}" cy="${y(ready)}" r="6" fill="transparent">
      <title>${at} s: ${ready} of ${desired} ready</title></circle>`,
    )}${restarts.map(
      (at) =>
        html`<path d="M${x(at)},${y(0) - 9}l5,9h-10z" fill="var(--bad)"><title>a restart at ${at} s</title></path>`,
    )}`;
  });
}
