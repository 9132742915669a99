// The clients of a scenario as table rows, sentences and charts.

import { line } from 'd3-shape';
import { displayName, percent } from '../runner/result.ts';
import type { ClientResult, ScenarioResult, TrafficResult } from '../runner/result.ts';
import { chart } from './chart.ts';
import { html } from './html.ts';
import type { Markup } from './html.ts';

const latency = (ms: number | null): string => (ms === null ? '-' : ms < 1000 ? `${ms} ms` : `${ms / 1000} s`);

export const clientRows = ({ clients }: TrafficResult, style = (title: string) => title): string[][] => [
  ['Client', 'Requests', 'Success', 'p50', 'p90', 'p99', 'Attempts', 'Wasted', 'Recovery'].map(style),
  ...clients.map((each) => [
    each.name,
    each.requests.toLocaleString('en-US'),
    percent(each.success),
    ...[each.p50Ms, each.p90Ms, each.p99Ms].map(latency),
    `${each.attemptsPerRequest.toFixed(2)}×`,
    percent(each.wasted),
    each.recoverySeconds === null ? 'never' : `${Number(each.recoverySeconds.toFixed(1))} s`,
  ]),
];

export const outageLines = ({ clients }: TrafficResult): string[] =>
  clients.flatMap(({ name, staysDown, triggerEndedAt }) =>
    staysDown === null
      ? []
      : staysDown.loop !== null && triggerEndedAt > 0
        ? `${name} stays down after the trigger at ${triggerEndedAt} s: ${staysDown.message}`
        : `${name} is failing at the end: ${staysDown.message}`,
  );

interface Series {
  readonly label: string;
  readonly colour: string;
  readonly points: readonly (readonly [number, number])[];
  readonly dashed?: boolean;
}

export function trafficCharts({ clients, applications }: TrafficResult, result: ScenarioResult): Markup {
  const ofClient = ({ name, success, timeline }: ClientResult): Markup =>
    rateChart(html`<b>${name}</b> <span class="muted">client · ${percent(success)} succeed</span>`, name, result, [
      { label: 'attempts', colour: 'bad', points: timeline.map(({ at, attempts }) => [at, attempts]) },
      { label: 'successes', colour: 'good', points: timeline.map(({ at, succeeded }) => [at, succeeded]) },
      { label: 'requests', colour: 'muted', dashed: true, points: timeline.map(({ at, requests }) => [at, requests]) },
    ]);
  const ofApplication = (application: TrafficResult['applications'][number]): Markup => {
    const { timeline, kind } = application;
    const name = displayName(application);
    const most = timeline.reduce((max, { arrivals }) => Math.max(max, arrivals), 0);
    // Spare capacity far above the load would flatten the other line.
    const shown = timeline.filter(({ capacity }) => capacity < most * 5).length === timeline.length;
    return rateChart(html`<b>${name}</b> <span class="muted">${kind}</span>`, name, result, [
      { label: 'arrivals', colour: 'ready', points: timeline.map(({ at, arrivals }) => [at, arrivals]) },
      ...(shown
        ? [
            {
              label: 'capacity',
              colour: 'muted',
              dashed: true,
              points: timeline.map(({ at, capacity }) => [at, capacity] as const),
            },
          ]
        : []),
    ]);
  };
  return html`<h2>Requests a second</h2>${clients.map(ofClient)}${applications.map(ofApplication)}`;
}

function rateChart(caption: Markup, name: string, result: ScenarioResult, series: readonly Series[]): Markup {
  const most = series.flatMap(({ points }) => points).reduce((max, [, value]) => Math.max(max, value), 1);
  const legend = series.map(
    ({ label, colour, dashed }) => html` &ensp; <span class="${colour}">${dashed ? '┅' : '━'} ${label}</span>`,
  );
  return html`<figure><figcaption>${caption}${legend}</figcaption>${chart(
    `Requests a second of ${name}`,
    most,
    result,
    (x, y) =>
      series.map(({ colour, points, dashed }) => {
        const path =
          line<readonly [number, number]>(
            ([at]) => x(at),
            ([, value]) => y(value),
          ).digits(1)(points) ?? '';
        return html`<path d="${path}" fill="none" stroke="var(--${colour})" stroke-width="${dashed ? 1 : 2}" stroke-dasharray="${dashed ? '4 4' : 'none'}"/>`;
      }),
  )}</figure>`;
}
