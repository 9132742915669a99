// The use of services, volumes and nodes over time. Each node keeps the samples of what it has seen, outside the log, and
// the member that serves a graph adds them up.

import { usageHistoryLimits } from '../limits/usage-history.ts';
import type { TimelineEntry } from './dashboard.ts';

const hourMs = 3_600_000;
const { sampleMs } = usageHistoryLimits;

export const periods = {
  hours: { lengthMs: 3 * hourMs, stepMs: sampleMs },
  day: { lengthMs: 24 * hourMs, stepMs: sampleMs },
  week: { lengthMs: 7 * 24 * hourMs, stepMs: hourMs },
} as const;
export type Period = keyof typeof periods;
export const isPeriod = (text: string): text is Period => Object.hasOwn(periods, text);

/** Besides this one, a scope is a namespace's uid. A later namespace of the same name so starts afresh. */
export const nodeScope = 'node';
/** Followed by `SCOPE/PERIOD`. Peers ask each other for this page, and no API path leads to it. */
export const historyPagePrefix = '/history/';

/** These add up over time and over nodes. */
const counters = ['cpuMs', 'requests', 'errors', 'restarts'] as const;
/** Of these, the highest counts. For a service, `memoryBytes` is that of its largest replica. */
const gauges = ['memoryBytes', 'memoryLimitBytes', 'diskBytes', 'diskLimitBytes'] as const;
/** Files store a sample's numbers in this order, so add a new one at the end. */
export const measures = [...counters, ...gauges] as const;

/** What wasn't measured is absent, which differs from 0. `cause` says why a container last ended. */
export type Sample = { readonly [Name in (typeof measures)[number]]?: number | undefined } & {
  readonly cause?: string | undefined;
};

export interface Point {
  /** The start of its step. */
  readonly atMs: number;
  /** For how much of the step readings were taken. Rates are per this time. */
  readonly observedMs: number;
  /** By `service/NAME`, `volume/NAME` or `node`. */
  readonly series: Readonly<Record<string, Sample>>;
}

export interface UsageHistory {
  readonly fromMs: number;
  readonly toMs: number;
  readonly stepMs: number;
  /** Oldest first. A step without a point is a gap. */
  readonly points: readonly Point[];
  /** The nodes whose samples are lacking, because they didn't answer or weren't asked. */
  readonly missingNodes: readonly string[];
  /** Deployments, rollbacks and nodes' failures. */
  readonly marks: readonly TimelineEntry[];
}

export function combined(a: Sample | undefined, b: Sample): Sample {
  if (a === undefined) return b;
  const sample: { -readonly [Name in keyof Sample]: Sample[Name] } = { ...a };
  for (const name of counters) if (b[name] !== undefined) sample[name] = (a[name] ?? 0) + b[name];
  for (const name of gauges) if (b[name] !== undefined) sample[name] = Math.max(a[name] ?? 0, b[name]);
  if (b.cause !== undefined) sample.cause = b.cause;
  return sample;
}

export function addSample(
  scopes: Map<string, Record<string, Sample>>,
  scope: string,
  series: string,
  sample: Sample,
): void {
  const own = scopes.get(scope) ?? {};
  own[series] = combined(own[series], sample);
  scopes.set(scope, own);
}

/** One point for each step. The times that one node has observed add up, but those of several nodes overlap. */
export function merged(points: readonly Point[], stepMs: number, from: 'one node' | 'several nodes'): Point[] {
  return [...Map.groupBy(points, ({ atMs }) => Math.floor(atMs / stepMs) * stepMs)]
    .sort(([a], [b]) => a - b)
    .map(([atMs, parts]) => {
      const series = new Map<string, Sample>();
      for (const [name, sample] of parts.flatMap((part) => Object.entries(part.series)))
        series.set(name, combined(series.get(name), sample));
      const times = parts.map(({ observedMs }) => observedMs);
      const observedMs = from === 'one node' ? times.reduce((sum, ms) => sum + ms, 0) : Math.max(...times);
      return { atMs, observedMs, series: Object.fromEntries(series) };
    });
}
