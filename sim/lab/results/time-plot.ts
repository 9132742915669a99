// Shows where the cluster's time went under each policy, as stacked bars and as a table.

import { scaleLinear } from 'd3-scale';
import { html } from '../../scenario/output/html.ts';
import { table } from './blocks.ts';
import type { Table } from './blocks.ts';
import { caseTitle } from './compare.ts';
import type { RunResult } from './compare.ts';
import { plotWidth, svg, top, widthOf, xAxis } from './plots.ts';
import type { Plot } from './plots.ts';
import { meanOf } from './statistics.ts';

const allParts = [
  { metric: 'timeUseful', label: 'useful work', colour: '#009e73' },
  { metric: 'timeLost', label: 'lost work', colour: '#d55e00' },
  { metric: 'timeSlow', label: 'slowness', colour: '#7b3294' },
  { metric: 'timeCheckpoints', label: 'checkpoints', colour: '#0072b2' },
  { metric: 'timeRestarts', label: 'restarts', colour: '#e69f00' },
  { metric: 'timeWaiting', label: 'waiting', colour: '#cc79a7' },
  { metric: 'timeIdle', label: 'idle or down', colour: '#bbbbbb' },
] as const;

const title = "The cluster's time (%)";
const rowHeight = 22;

export const splitsTime = (runs: readonly RunResult[]): boolean => runs.some(({ metrics }) => 'timeUseful' in metrics);

const partsOf = (runs: readonly RunResult[]): (typeof allParts)[number][] =>
  allParts.filter(({ metric }) => runs.some(({ metrics }) => metric in metrics));

/** Each policy's mean of each part. */
const sharesOf = (runs: readonly RunResult[]): { policy: string; shares: number[] }[] =>
  [
    ...Map.groupBy(
      runs.filter((run) => splitsTime([run])),
      ({ policy }) => policy,
    ),
  ].map(([policy, own]) => ({
    policy,
    shares: partsOf(runs).map(({ metric }) => meanOf(own.map(({ metrics }) => metrics[metric] ?? 0))),
  }));

export function timeTable(runs: readonly RunResult[]): Table {
  const header = ['POLICY', ...partsOf(runs).map(({ label }) => label.toUpperCase())];
  const rows = sharesOf(runs).map(({ policy, shares }) => [policy, ...shares.map((share) => share.toFixed(2))]);
  return table(title, [header, ...rows]);
}

/** `runs` are those of one case. */
export function timePlot(runs: readonly RunResult[], notes: readonly string[]): Plot {
  const parts = partsOf(runs);
  const rows = sharesOf(runs);
  const left = 40 + widthOf(rows.map(({ policy }) => policy));
  const right = left + plotWidth;
  const bottom = top + rowHeight * Math.max(rows.length, parts.length);
  const height = (bottom - top) / rows.length;
  const x = scaleLinear([0, 100], [left, right]);
  const bars = rows.map(({ policy, shares }, index) => {
    const y = top + height * index;
    let sum = 0;
    const boxes = parts.map(({ label, colour }, at) => {
      const share = shares[at] ?? 0;
      const from = x(sum);
      sum += share;
      return html`<rect x="${from}" y="${y + 2}" width="${x(sum) - from}" height="${height - 4}" fill="${colour}"><title>${label}: ${share.toFixed(2)}%</title></rect>`;
    });
    return html`<text x="${left - 16}" y="${y + height / 2 + 4}" text-anchor="end">${policy}</text>${boxes}`;
  });
  const legend = parts.map(
    ({ label, colour }, at) => html`
    <rect x="${right + 24}" y="${top + rowHeight * at + 4}" width="14" height="14" fill="${colour}"/>
    <text x="${right + 44}" y="${top + rowHeight * at + 16}">${label}</text>`,
  );
  const key = 'Means over seeds. Waiting is the time for which a gang holds nodes while it lacks a pod.';
  const subtitle = caseTitle(runs[0] as RunResult);
  const frame = { title, subtitle, width: right + 150, bottom: bottom + 24, notes: [key, ...notes] };
  return svg({ ...frame, legend: parts.map(({ label, colour }) => [label, colour]) }, [xAxis(x, bottom), bars, legend]);
}
