// Plots the nodes over time, with their tasks and outages: one panel for each policy.

import { scaleLinear } from 'd3-scale';
import { html } from '../../scenario/output/html.ts';
import type { Markup } from '../../scenario/output/html.ts';
import { cellCodes, chartColumns, shades } from '../model/node-chart.ts';
import type { NodeChart } from '../model/node-chart.ts';
import { sizeClassName } from '../model/outcomes.ts';
import { unpack } from '../model/packed.ts';
import { lengthOf } from '../model/queue-curve.ts';
import { caseTitle } from './compare.ts';
import type { RunResult } from './compare.ts';
import { longestCurve, svg, top, widthOf, xAxis } from './plots.ts';
import type { Plot } from './plots.ts';

const panelsMax = 8;
const cellWidth = 3;
const panelHeightMax = 200;
const lineHeight = 20;
const sizeColours = ['#56b4e9', '#0072b2', '#009e73', '#e69f00', '#cc79a7', '#7b3294', '#8c510a', '#444444'];

/** `runs` are those of one case. Null if none of them has a chart. */
export function nodesPlot(runs: readonly RunResult[]): Plot | null {
  const first = runs.find(({ nodeChart }) => nodeChart !== undefined);
  if (first === undefined) return null;
  const charted = runs.filter(({ seed }) => seed === first.seed);
  const longest = longestCurve(charted);
  // A run that stops when it is done fills only its share of the axis.
  const all = charted.flatMap(({ policy, nodeChart, curve }) =>
    nodeChart ? { policy, share: lengthOf(curve) / lengthOf(longest), ...nodeChart } : [],
  );
  const charts = panelsOf(all);
  const left = 24 + Math.ceil(widthOf(charts.flatMap(({ nodes }) => nodes)));
  const right = left + cellWidth * chartColumns;
  let bottom = top;
  const panels = charts.map((chart) => {
    const { policy, nodes, clusterSize } = chart;
    const rowHeight = Math.min(lineHeight, Math.floor(panelHeightMax / nodes.length));
    const y = bottom + 28;
    bottom = y + rowHeight * nodes.length;
    const labels = [...nodes.entries()]
      .filter(([row]) => row % Math.ceil(lineHeight / rowHeight) === 0)
      .map(
        ([row, name]) =>
          html`<text x="${left - 8}" y="${y + rowHeight * (row + 0.5) + 4}" text-anchor="end">${name}</text>`,
      );
    const part = nodes.length < clusterSize ? ` (${nodes.length} of ${clusterSize} nodes)` : '';
    return html`<text x="${left}" y="${y - 8}" font-weight="bold">${policy}${part}</text>${labels}
      <g transform="translate(${left},${y}) scale(${cellWidth * chart.share},${rowHeight})" shape-rendering="crispEdges">${stripes(chart)}</g>`;
  });
  const codes = [...new Set(charts.flatMap(({ cells }) => [...unpack(cells)]))].sort((a, b) => a - b);
  const colours = [...new Map(codes.map(styleOf).map(({ label, colour }) => [label, colour]))];
  const legend = colours.map(
    ([label, colour], at) => html`
    <rect x="${right + 24}" y="${top + 28 + lineHeight * at}" width="14" height="14" fill="${colour}"/>
    <text x="${right + 44}" y="${top + 40 + lineHeight * at}">${label}</text>`,
  );
  const { xLabel, points } = longest;
  const axis = xAxis(scaleLinear([0, points.at(-1)?.[0] ?? 1], [left, right]), bottom);
  const caption = html`<text x="${(left + right) / 2}" y="${bottom + 40}" text-anchor="middle">${xLabel}</text>`;
  const notes = [`Each node's largest task at ${chartColumns} moments. An outage is drawn at least one moment wide.`];
  if (charts.length < all.length) notes.push(`Only ${charts.length} of the ${all.length} variants are shown.`);
  const frame = {
    title: 'Nodes over time',
    subtitle: `${caseTitle(first)}, seed ${first.seed}`,
    width: right + 180,
    bottom: Math.max(bottom + 46, top + 28 + lineHeight * legend.length),
    notes,
    legend: colours,
  };
  return svg(frame, [axis, caption, panels, legend]);
}

/** Every policy gets a panel. If a sweep has too many variants, each is shown at the same few values, from end to end. */
function panelsOf<T extends { readonly policy: string }>(all: readonly T[]): T[] {
  const byPolicy = [...Map.groupBy(all, ({ policy }) => policy.split('@')[0]).values()];
  const share = Math.max(1, Math.floor(panelsMax / byPolicy.length));
  return byPolicy.flatMap((variants) => {
    const length = Math.min(share, variants.length);
    const stride = (variants.length - 1) / Math.max(1, length - 1);
    return Array.from({ length }, (_, at) => variants[Math.round(variants.length - 1 - at * stride)] as T).reverse();
  });
}

/** One path for each kind of cell. Equal neighbours in a row share a stroke. */
function stripes({ nodes, cells }: NodeChart): Markup[] {
  const codes = unpack(cells);
  const paths = new Map<number, string>();
  for (const row of nodes.keys()) {
    const line = codes.subarray(row * chartColumns, (row + 1) * chartColumns);
    let from = 0;
    for (const [at, code] of line.entries()) {
      if (line[at + 1] === code) continue;
      paths.set(code, `${paths.get(code) ?? ''}M${from},${row + 0.5}H${at + 1}`);
      from = at + 1;
    }
  }
  return [...paths].map(([code, path]) => {
    const { colour, opacity = 1 } = styleOf(code);
    return html`<path d="${path}" stroke="${colour}" opacity="${opacity}"/>`;
  });
}

function styleOf(code: number): { label: string; colour: string; opacity?: number } {
  if (code === cellCodes.idle) return { label: 'idle', colour: '#f3f3f3' };
  if (code === cellCodes.down) return { label: 'down', colour: '#b00000' };
  if (code === cellCodes.drained) return { label: 'drained', colour: '#f0e442' };
  if (code === cellCodes.slow) return { label: 'slow, no task', colour: '#ffc9a3' };
  if (code === cellCodes.slowTask) return { label: 'slow, with a task', colour: '#ff5a00' };
  if (code === cellCodes.service) return { label: 'other pods', colour: '#bbbbbb' };
  const sizeClass = Math.floor((code - cellCodes.firstTask) / shades);
  return {
    label: sizeClass === 0 ? '1 pod' : `${sizeClassName(sizeClass)} pods`,
    colour: sizeColours[sizeClass] ?? '#000000',
    opacity: 1 - 0.15 * (code % shades),
  };
}
