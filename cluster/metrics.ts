// Figures in Prometheus' text format: families of samples, each under labels that tell it from the others.
//
// What always holds: families and samples come out in the order in which they are given; a family without
// samples is left out, for nothing is known of it here.
// Source: Prometheus, "Exposition formats"; OpenMetrics' rules for names.

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number | Distribution;
  /** When it was measured, in whole Unix milliseconds, if that wasn't during the scrape. */
  readonly atMs?: number;
}

export interface Family {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly samples: readonly Sample[];
}

/** How often something took how long, in seconds: by the bounds that it did not exceed. */
export interface Distribution {
  /** Ascending; what exceeds the last one is in `count` alone. */
  readonly bounds: readonly number[];
  readonly counts: number[];
  sum: number;
  count: number;
}

export const metricsType = 'text/plain; version=0.0.4; charset=utf-8';

export const newDistribution = (bounds: readonly number[]): Distribution =>
  ({ bounds, counts: bounds.map(() => 0), sum: 0, count: 0 });

export function observe(into: Distribution, value: number): void {
  const at = into.bounds.findIndex((bound) => value <= bound);
  if (at >= 0) into.counts[at] = (into.counts[at] ?? 0) + 1;
  into.sum += value;
  into.count += 1;
}

/** A family of one sample without labels. */
export const single = (name: string, type: Family['type'], help: string, value: number): Family =>
  ({ name, type, help, samples: [{ labels: {}, value }] });

export function metricsText(families: readonly Family[]): string {
  return families.filter(({ samples }) => samples.length > 0).map(({ name, type, help, samples }) => {
    const lines = samples.flatMap(({ labels, value, atMs }) => typeof value === 'number'
      ? [`${name}${shown(labels)} ${value}${atMs === undefined ? '' : ` ${atMs}`}`] : distributed(name, labels, value));
    return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('\n')}\n`;
  }).join('');
}

/** Each bucket counts those below it, too. */
function distributed(name: string, labels: Labels, { bounds, counts, sum, count }: Distribution): string[] {
  let below = 0;
  const buckets = bounds.map((bound, at) => {
    below += counts[at] ?? 0;
    return `${name}_bucket${shown({ ...labels, le: String(bound) })} ${below}`;
  });
  return [
    ...buckets, `${name}_bucket${shown({ ...labels, le: '+Inf' })} ${count}`,
    `${name}_sum${shown(labels)} ${sum}`, `${name}_count${shown(labels)} ${count}`,
  ];
}

function shown(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

const escaped = (value: string): string =>
  value.replace(/[\\"\n]/g, (found) => (found === '\n' ? '\\n' : `\\${found}`));
