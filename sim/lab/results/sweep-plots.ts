// Plots of a sweep: a metric against the setting, and two metrics against each other.

import { scaleLinear, scaleLog, scalePoint } from 'd3-scale';
import { html } from '../../scenario/output/html.ts';
import type { Markup } from '../../scenario/output/html.ts';
import { metrics } from '../model/metrics.ts';
import { caseTitle } from './compare.ts';
import type { Comparison } from './compare.ts';
import { layersNote, layersOf, layerWidth, underlay } from './lines.ts';
import { colourOf, extent, logNote, plotWidth, scaleFor, svg, top, widthOf, xAxis, yAxis } from './plots.ts';
import type { LogScale, Plot, Scale } from './plots.ts';
import type { Estimate } from './statistics.ts';
import { metricTitle } from './text.ts';

type Points = ReadonlyMap<string, { readonly policy: string; readonly value: string; readonly number: number | null }>;

/** In pixels. */
interface Dot {
  readonly series: string;
  readonly x: number;
  readonly y: number;
  readonly bars: string;
}

const left = 76,
  right = left + plotWidth,
  bottom = top + 320,
  margin = 24,
  labelHeight = 14;
const key = 'Means with 95% confidence intervals.';

const ends = ({ mean, interval }: Estimate): readonly number[] => interval ?? [mean, mean];
const scaleOf = ({ policies, metric }: Comparison, range: number[], logScale: LogScale): Scale =>
  scaleFor(
    policies.flatMap((own) => [own.mean, ...ends(own)]),
    range,
    logScale.includes(metric),
  );

export function sweepPlot(
  comparison: Comparison,
  setting: string,
  points: Points,
  notes: readonly string[],
  logScale: LogScale = [],
): Plot {
  const values = new Map([...points.values()].map(({ value, number }) => [value, number]));
  const numbers = [...values.values()].filter((number) => number !== null),
    [low, high] = extent([numbers[0] ?? 0, ...numbers]);
  const range = [left + margin, right - margin],
    isNumeric = numbers.length === values.size,
    isLog = isNumeric && low > 0 && high > 20 * low;
  const fitted = (isLog ? scaleLog() : scaleLinear()).domain([low, high]).range(range);
  const byNumber = logScale.includes('sweep') ? scaleFor(numbers, range, true) : fitted,
    byName = scalePoint(values.keys(), range);
  const x = (value: string): number => (isNumeric ? byNumber(values.get(value) ?? 0) : (byName(value) ?? 0));
  const y = scaleOf(comparison, [bottom, top], logScale);
  const dots = comparison.policies.map((own): Dot => {
    const { policy = '', value = '' } = points.get(own.policy) ?? {};
    return { series: policy, x: x(value), y: y(own.mean), bars: `M${x(value)},${ends(own).map(y).join('V')}` };
  });
  let usedUntil = -Infinity;
  const ticks = [...values.keys()]
    .sort((a, b) => x(a) - x(b))
    .map((value) => {
      const half = widthOf([value]) / 2,
        fits = x(value) - half > usedUntil;
      if (fits) usedUntil = x(value) + half;
      return html`<path d="M${x(value)},${top}V${bottom}" stroke="#e3e3e3"/>
      <text x="${x(value)}" y="${bottom + 18}" text-anchor="middle">${fits ? value : ''}</text>`;
    });
  const frame = {
    title: metricTitle(comparison),
    xLabel: `${setting}${isLog ? ' (logarithmic scale)' : ''}`,
    notes: [key, ...logNote(logScale, comparison.metric), ...(isNumeric ? logNote(logScale, 'sweep') : []), ...notes],
  };
  return draw(
    comparison,
    frame,
    dots.toSorted((a, b) => a.x - b.x),
    [...yAxis(y, left, right), ...ticks],
  );
}

/** Without a sweep, each policy is one point. */
export function tradeoffPlot(
  across: Comparison,
  up: Comparison,
  points: Points | undefined,
  notes: readonly string[],
  logScale: LogScale = [],
): Plot {
  const x = scaleOf(across, [left, right], logScale),
    y = scaleOf(up, [bottom, top], logScale);
  const labels: { x: number; y: number; text: string; from: string }[] = [];
  const dots = across.policies.map((own, at): Dot => {
    const other = up.policies[at] ?? own,
      { policy = own.policy, value = '' } = points?.get(own.policy) ?? {};
    const dot = { x: x(own.mean), y: y(other.mean) },
      label = { x: dot.x + 24, y: dot.y + 4, text: value, from: `M${dot.x},${dot.y}` };
    const overlaps = (placed: typeof label): boolean =>
      Math.abs(placed.y - label.y) < labelHeight && Math.abs(placed.x - label.x) < widthOf([placed.text, value]);
    while (labels.some(overlaps)) label.y -= labelHeight;
    labels.push(label);
    const [from, to] = ends(own).map(x);
    return { series: policy, ...dot, bars: `M${dot.x},${ends(other).map(y).join('V')}M${from},${dot.y}H${to}` };
  });
  const title = `${metrics[up.metric].title} (${metrics[up.metric].unit}) against ${metrics[across.metric].title.toLowerCase()}`;
  const texts = labels
    .filter(({ text }) => text !== '')
    .map(
      (label) => html`
    <path d="${label.from}L${label.x - 2},${label.y - 4}" stroke="#888"/>
    <text x="${label.x}" y="${label.y}" font-size="12">${label.text}</text>`,
    );
  return draw(
    up,
    { title, xLabel: metricTitle(across), notes: [key, ...logNote(logScale, across.metric, up.metric), ...notes] },
    dots,
    [...yAxis(y, left, right), ...xAxis(x, bottom), ...texts],
  );
}

function draw(
  comparison: Comparison,
  { title, xLabel, notes }: { title: string; xLabel: string; notes: readonly string[] },
  dots: readonly Dot[],
  axes: readonly Markup[],
): Plot {
  const series = [...Map.groupBy(dots, (dot) => dot.series)],
    legendX = right + 48;
  const pixels = series.map(([, own]) => own);
  const lineLayers = layersOf(pixels, 2);
  const dotLayers = layersOf(pixels, 1);
  const radiusOf = (index: number, at: number): number => 3.5 + (layerWidth / 2) * (dotLayers[index]?.[at] ?? 0);
  const lines = series.map(
    ([name, own], index) => html`
    ${underlay(own, lineLayers[index] ?? [], colourOf(index))}
    <g stroke="${colourOf(index)}" fill="${colourOf(index)}">
      <path d="M${own.map(({ x, y }) => `${x},${y}`).join('L')}" fill="none" stroke-width="2"/>
      <path d="${own.map(({ bars }) => bars).join('')}" opacity=".5"/>
      ${[...own, { x: legendX, y: top + 8 + 22 * index }].map(({ x, y }, at) => html`<circle cx="${x}" cy="${y}" r="${radiusOf(index, at)}"/>`)}
    </g>
    <text x="${legendX + 12}" y="${top + 12 + 22 * index}">${name}</text>`,
  );
  const label = html`<text x="${(left + right) / 2}" y="${bottom + 40}" text-anchor="middle">${xLabel}</text>`;
  return svg(
    {
      title,
      subtitle: caseTitle(comparison),
      notes: [...notes, ...layersNote(dotLayers)],
      legend: series.map(([name], index) => [name, colourOf(index)]),
      width: legendX + 28 + widthOf(series.map(([name]) => name)),
      bottom: Math.max(bottom + 46, top + 22 * series.length),
    },
    [axes, label, lines],
  );
}
