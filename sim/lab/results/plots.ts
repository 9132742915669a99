// Stand-alone SVG plots, drawn with D3's scales and shapes.

import { scaleLinear, scaleLog } from 'd3-scale';
import type { ScaleContinuousNumeric } from 'd3-scale';
import { area, line } from 'd3-shape';
import { html } from '../../scenario/output/html.ts';
import type { Content, Markup } from '../../scenario/output/html.ts';
import type { Curve, MetricName } from '../model/metrics.ts';
import { lengthOf, replicaHoursLabel, valuesOn } from '../model/queue-curve.ts';
import { caseTitle } from './compare.ts';
import type { Comparison, RunResult } from './compare.ts';
import { layersNote, layersOf, underlay } from './lines.ts';
import { boundedEstimate, estimate } from './statistics.ts';
import { figure, metricTitle, verdictText } from './text.ts';

export interface Plot {
  readonly svg: string;
  /** Each label with its colour. A page repeats them where the plot is too small to read. */
  readonly legend: readonly (readonly [string, string])[];
}

export type Scale = ScaleContinuousNumeric<number, number>;

/** The axes that a study wants logarithmic. */
export type LogScale = readonly (MetricName | 'sweep' | 'curve')[];

export const plotWidth = 560,
  top = 64;
const rowHeight = 34,
  characterWidth = 7.5;
/** The Okabe-Ito colours, which colour-blind readers can tell apart. */
const colours = ['#0072b2', '#d55e00', '#009e73', '#cc79a7', '#e69f00', '#56b4e9', '#000000'];
const dashes = ['none', '7 4', '2 3'];

export const colourOf = (index: number): string => colours[index % colours.length] ?? '';
export const widthOf = (texts: readonly string[]): number =>
  characterWidth * Math.max(...texts.map(({ length }) => length));

/** One row for each policy: its seeds, its mean and the interval of the mean. `logged` gets a last row, if it has the metric. */
export function comparisonPlot(
  comparison: Comparison,
  runs: readonly RunResult[],
  notes: readonly string[],
  logScale: LogScale = [],
  logged: readonly RunResult[] = [],
): Plot {
  const { metric } = comparison;
  const valuesOf = (policy: string): number[] =>
    [...runs, ...logged].flatMap((run) => (run.policy === policy ? (run.metrics[metric] ?? []) : []));
  const reference = logged.find(({ metrics }) => metric in metrics)?.policy;
  const policies = [
    ...comparison.policies,
    ...(reference === undefined ? [] : [{ policy: reference, ...boundedEstimate(valuesOf(reference), Infinity) }]),
  ];
  const values = policies.flatMap(({ policy, interval }) => [...valuesOf(policy), ...(interval ?? [])]);
  const [low, high] = extent(values);
  const left = 40 + widthOf(policies.map(({ policy }) => policy)),
    bottom = top + rowHeight * policies.length;
  const isLog = low > 0 && high > 20 * low;
  const x = scaleFor(values, [left, left + plotWidth], isLog || logScale.includes(metric));
  const rows = policies.map(({ policy, mean, interval }, index) => {
    const y = top + rowHeight * (index + 0.5),
      [from, to] = interval ?? [mean, mean];
    return html`
      <text x="${left - 16}" y="${y + 4}" text-anchor="end">${policy}</text>
      <text x="${left + plotWidth + 16}" y="${y + 4}">${figure(mean)}</text>
      <g fill="${colourOf(index)}">
        ${valuesOf(policy).map((value) => html`<circle cx="${x(value)}" cy="${y + 10}" r="2" opacity=".4"/>`)}
        <path d="M${x(from)},${y - 5}v10m0,-5H${x(to)}m0,-5v10" stroke="${colourOf(index)}" stroke-width="1.5"/>
        <circle cx="${x(mean)}" cy="${y}" r="4"/>
      </g>`;
  });
  const key = `Means with 95% confidence intervals; small dots are single seeds.${isLog ? ' Logarithmic scale.' : ''}`;
  return svg(
    {
      title: metricTitle(comparison),
      subtitle: caseTitle(comparison),
      width: left + plotWidth + 110,
      bottom: bottom + 24,
      legend: policies.map(({ policy }, index) => [policy, colourOf(index)]),
      notes: [key, ...logNote(logScale, metric), verdictText(comparison), ...notes],
    },
    [xAxis(x, bottom), rows],
  );
}

interface Point {
  readonly x: number;
  readonly mean: number;
  readonly low: number;
  readonly high: number;
}

/** The runs of one case: a line for each policy's mean, and a band for its interval. */
export function curvePlot(runs: readonly RunResult[], notes: readonly string[], logScale: LogScale = []): Plot {
  const first = runs[0] as RunResult;
  const longest = longestCurve(runs);
  const { xLabel, yLabel, points: grid } = longest;
  const series = [...Map.groupBy(runs, ({ policy }) => policy)].map(([policy, own]) => {
    const seeds = own.map(({ curve }) => valuesOn(longest, curve));
    const points = grid.map(([x], at): Point => {
      const { mean, interval } = estimate(seeds.map((values) => values[at] ?? 0));
      return { x, mean, low: Math.max(0, interval?.[0] ?? mean), high: interval?.[1] ?? mean };
    });
    return { policy, points };
  });
  const bottom = top + Math.max(320, 22 * series.length);
  const all = series.flatMap(({ points }) => points);
  const y = scaleFor(
    all.flatMap(({ low, mean, high }) => [low, mean, high]),
    [bottom, top],
    logScale.includes('curve'),
  );
  const left = 76;
  const right = left + plotWidth;
  const x = scaleLinear(extent(all.map((point) => point.x)), [left, right]);
  const band = area<Point>(
    (point) => x(point.x),
    ({ low }) => y(low),
    ({ high }) => y(high),
  );
  const meanLine = line<Point>(
    (point) => x(point.x),
    ({ mean }) => y(mean),
  );
  const legend = series.toSorted((a, b) => (b.points.at(-1)?.mean ?? 0) - (a.points.at(-1)?.mean ?? 0));
  const pixels = series.map(({ points }) => points.map((point) => ({ x: x(point.x), y: y(point.mean) })));
  const layers = layersOf(pixels, 2);
  const lines = series.map((each, index) => {
    const legendY = top + 8 + 22 * legend.indexOf(each);
    return html`
      <path d="${band(each.points) ?? ''}" fill="${colourOf(index)}" opacity=".12"/>
      ${underlay(pixels[index] ?? [], layers[index] ?? [], colourOf(index))}
      <path d="${meanLine(each.points) ?? ''}M${right + 16},${legendY}h26" fill="none" stroke="${colourOf(index)}"
        stroke-width="2" stroke-dasharray="${dashes[index % dashes.length] ?? ''}"/>
      <text x="${right + 48}" y="${legendY + 4}">${each.policy}</text>`;
  });
  const label = html`<text x="${(left + right) / 2}" y="${bottom + 40}" text-anchor="middle">${xLabel}</text>`;
  return svg(
    {
      title: yLabel,
      subtitle: caseTitle(first),
      width: right + 64 + widthOf(series.map(({ policy }) => policy)),
      bottom: bottom + 46,
      legend: series.map(({ policy }, index) => [policy, colourOf(index)]),
      notes: [
        'Means over seeds with 95% confidence bands.',
        ...(yLabel === replicaHoursLabel
          ? ['This is not downtime: a lost replica counts even while its service stays up.']
          : []),
        ...logNote(logScale, 'curve'),
        ...layersNote(layers),
        ...notes,
      ],
    },
    [yAxis(y, left, right), xAxis(x, bottom), label, lines],
  );
}

export const longestCurve = (runs: readonly RunResult[]): Curve =>
  runs.map(({ curve }) => curve).reduce((a, b) => (lengthOf(b) > lengthOf(a) ? b : a));

/** A logarithmic scale puts zero at its lower end. */
export function scaleFor(values: readonly number[], range: readonly number[], isLog: boolean): Scale {
  if (!isLog) return scaleLinear(extent(values), range).nice();
  const positive = values.filter((value) => value > 0);
  const [low, high] = extent(positive.length > 0 ? positive : [1]);
  const lowest = low || high / 4;
  return scaleLog([positive.length < values.length ? lowest / 2 : lowest, high], range)
    .nice()
    .clamp(true);
}

export const logNote = (logScale: LogScale, ...axes: LogScale): string[] =>
  axes
    .filter((axis) => logScale.includes(axis))
    .map((axis) => `The ${axis} axis is logarithmic, with 0 at its lower end.`);

/** The margin beside a vertical axis holds this many characters. */
const tickLengthMax = 9;

function verticalLabel(y: Scale, tick: number): string {
  // A logarithmic scale gives its minor ticks no label.
  if (y.tickFormat(8)(tick) === '') return '';
  const inFull = (value: number): string => ('base' in y ? tickText(value) : y.tickFormat(8)(value));
  if (y.ticks(8).every((each) => inFull(each).length <= tickLengthMax)) return inFull(tick);
  const notation = tick > 0 && tick < 0.001 ? 'scientific' : 'compact';
  return tick.toLocaleString('en-US', { notation, maximumSignificantDigits: 6 });
}

const tickText = (tick: number): string => tick.toLocaleString('en-US', { maximumSignificantDigits: 10 });

export function extent(values: readonly number[]): [number, number] {
  const low = values.reduce((a, b) => Math.min(a, b)),
    high = values.reduce((a, b) => Math.max(a, b));
  return high - low > 1e-9 * Math.abs(high) ? [low, high] : [0, 2 * high || 1];
}

export const yAxis = (y: Scale, left: number, right: number): Markup[] =>
  y.ticks(8).map(
    (tick) => html`
    <path d="M${left},${y(tick)}H${right}" stroke="#e3e3e3"/>
    <text x="${left - 8}" y="${y(tick) + 4}" text-anchor="end">${verticalLabel(y, tick)}</text>`,
  );

export function xAxis(x: Scale, bottom: number): Markup[] {
  // A logarithmic scale gives its minor ticks no label.
  const label = (tick: number): string => (x.tickFormat(2)(tick) === '' ? '' : tickText(tick));
  return x.ticks(6).map(
    (tick) => html`
    <path d="M${x(tick)},${top}V${bottom}" stroke="#e3e3e3"/>
    <text x="${x(tick)}" y="${bottom + 18}" text-anchor="middle">${label(tick)}</text>`,
  );
}

interface Frame extends Pick<Plot, 'legend'> {
  readonly title: string;
  readonly subtitle: string;
  readonly notes: readonly string[];
  readonly width: number;
  readonly bottom: number;
}

export function svg({ title, subtitle, bottom, legend, ...frame }: Frame, body: Content): Plot {
  const notes = frame.notes.flatMap((note) => note.match(/\S.{0,99}(?=\s|$)|\S+/g) ?? []);
  const width = Math.ceil(Math.max(frame.width, widthOf([subtitle, ...notes]))),
    height = bottom + 18 * notes.length + 20;
  const { markup } =
    html`<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}"
    role="img" font-family="sans-serif" font-size="13" fill="#222">
  <title>${title}</title>
  <rect width="100%" height="100%" fill="#fff"/>
  <text x="16" y="26" font-size="16" font-weight="bold">${title}</text>
  <text x="16" y="46" fill="#555">${subtitle}</text>
  ${body}
  ${notes.map((note, at) => html`<text x="16" y="${bottom + 24 + 18 * at}" font-size="12" fill="#555">${note}</text>`)}
</svg>
`;
  return { svg: markup, legend };
}
