// Turns the nodes' samples into the lines of graphs. A step without a value breaks its line.

import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import type { Point, Sample, UsageHistory } from '../../../../cluster/protocol/usage-history.ts';
import { cores } from './format.ts';

/** By step, from the period's start. Null where nothing was measured. */
export type Values = readonly (number | null)[];

export interface Graph {
  readonly title: string;
  readonly values: Values;
  /** Drawn as a dashed line. */
  readonly limit: Values | null;
  /** Any value above 0 is bad news. */
  readonly isFault: boolean;
  format(value: number): string;
}

/** Its time is the start of its step. */
export interface SampledEvent {
  readonly atMs: number;
  readonly text: string;
}

type Measure = (sample: Sample, point: Point) => number | undefined;

const rate = (value: number | undefined, { observedMs }: Point, unitMs: number): number | undefined =>
  value === undefined || observedMs <= 0 ? undefined : (value / observedMs) * unitMs;
const perMinute = (value: number): string => `${value < 10 ? Number(value.toFixed(1)) : Math.round(value)}/min`;

const kinds: readonly { title: string; value: Measure; limit?: Measure; isFault?: true; format: Graph['format'] }[] = [
  { title: 'CPU', value: ({ cpuMs }, point) => rate(cpuMs, point, 1000), format: cores },
  { title: 'Memory', value: (each) => each.memoryBytes, limit: (each) => each.memoryLimitBytes, format: bytesText },
  { title: 'Disk', value: (each) => each.diskBytes, limit: (each) => each.diskLimitBytes, format: bytesText },
  { title: 'Restarts', value: (each) => each.restarts, isFault: true, format: String },
  { title: 'Requests', value: ({ requests }, point) => rate(requests, point, 60_000), format: perMinute },
  {
    title: 'Errors (5xx)',
    value: ({ errors }, point) => rate(errors, point, 60_000),
    isFault: true,
    format: perMinute,
  },
];

const stepsMin = 12;

/** Begins the period just before its first sample or mark, so that a young project's lines aren't squeezed. */
export function fitted(history: UsageHistory): UsageHistory {
  const { points, marks, fromMs, toMs, stepMs, missingNodes } = history;
  if (missingNodes.length > 0) return history;
  const firstMs = Math.min(points[0]?.atMs ?? toMs, marks[0]?.atMs ?? toMs);
  const steps = Math.max(stepsMin, Math.ceil((toMs - firstMs) / stepMs) + 1);
  return { ...history, fromMs: Math.max(fromMs, toMs - steps * stepMs) };
}

/** Services come before volumes. */
export const seriesIn = ({ points }: UsageHistory): string[] =>
  [...new Set(points.flatMap(({ series }) => Object.keys(series)))].sort();

/** The graphs that have any value. */
export function graphsOf({ points, fromMs, toMs, stepMs }: UsageHistory, name: string): Graph[] {
  const byTime = new Map(points.map((point) => [point.atMs, point]));
  function valuesOf(measure: Measure): Values {
    return Array.from({ length: (toMs - fromMs) / stepMs }, (_, step) => {
      const point = byTime.get(fromMs + step * stepMs);
      const sample = point?.series[name];
      return (point && sample && measure(sample, point)) ?? null;
    });
  }
  const hasAny = (values: Values): boolean => values.some((value) => value !== null);
  return kinds.flatMap(({ title, value, limit, isFault = false, format }) => {
    const values = valuesOf(value);
    const limits = limit === undefined ? [] : valuesOf(limit);
    return hasAny(values) ? { title, values, limit: hasAny(limits) ? limits : null, isFault, format } : [];
  });
}

/** The stretches of steps that have values, or of those that have none. `to` is exclusive. */
export function stretchesOf(values: Values, kind: 'measured' | 'gap'): { from: number; to: number }[] {
  const stretches: { from: number; to: number }[] = [];
  for (const [step, value] of values.entries()) {
    if ((value === null) !== (kind === 'gap')) continue;
    const last = stretches.at(-1);
    if (last?.to === step) last.to += 1;
    else stretches.push({ from: step, to: step + 1 });
  }
  return stretches;
}

/** An SVG path in a box that is one unit wide for each step, and 100 high. `top` is the value at its upper edge. */
export function pathOf(values: Values, top: number, shape: 'line' | 'area'): string {
  const heightOf = (value: number | null): string => (100 - (100 * (value ?? 0)) / top).toFixed(1);
  return stretchesOf(values, 'measured')
    .map(({ from, to }) => {
      const steps = values.slice(from, to).map((value) => `V${heightOf(value)}h1`);
      return shape === 'area'
        ? `M${from} 100${steps.join('')}V100z`
        : `M${from} ${heightOf(values[from] ?? 0)}${steps.join('')}`;
    })
    .join('');
}

/** Why containers ended. The same cause in steps that follow each other is one entry. */
export function endsIn({ points, stepMs }: UsageHistory): SampledEvent[] {
  const runs: { name: string; cause: string; atMs: number; lastMs: number; count: number }[] = [];
  for (const { atMs, series } of points)
    for (const [name, { cause, restarts = 0 }] of Object.entries(series)) {
      if (cause === undefined) continue;
      const last = runs.findLast((run) => run.name === name);
      // A crash loop pauses for up to five minutes, so it may skip a step.
      if (last?.cause === cause && atMs - last.lastMs <= 2 * stepMs)
        Object.assign(last, { lastMs: atMs, count: last.count + restarts });
      else runs.push({ name, cause, atMs, lastMs: atMs, count: restarts });
    }
  return runs.map(({ name, cause, atMs, count }) => ({
    atMs,
    text: `${name.replace('service/', '')} ended${count > 1 ? ` ${count} times in a row` : ''}: ${cause}`,
  }));
}

/** A file system refuses writes a little before its last block. */
const fullShare = 0.98;

/** When a volume or a node's disk filled up. A local volume may work beyond its size, so only the change counts. */
export function fillingsIn({ points }: UsageHistory): SampledEvent[] {
  const wasFull = new Map<string, boolean>();
  const events: SampledEvent[] = [];
  for (const { atMs, series } of points)
    for (const [name, { diskBytes, diskLimitBytes }] of Object.entries(series)) {
      if (diskBytes === undefined || !diskLimitBytes) continue;
      const isFull = diskBytes >= fullShare * diskLimitBytes;
      const text =
        name === 'node' ? 'The disk filled up' : `${name.replace('volume/', 'The volume ')} reached its size`;
      if (isFull && wasFull.get(name) === false) events.push({ atMs, text });
      wasFull.set(name, isFull);
    }
  return events;
}
