// Compares policies seed by seed. Every policy meets the same workload and failures for a seed, so differences
// are paired, which removes the variation between seeds.

import { isOfTasks, metricNames, metrics } from '../model/metrics.ts';
import type { Measurement, MetricName } from '../model/metrics.ts';
import { warningsFor } from './evidence.ts';
import { boundedEstimate, estimate, medianOf, percentilesOf } from './statistics.ts';
import type { Estimate, Percentiles } from './statistics.ts';
import { rulingsOn, verdictOn } from './verdict.ts';
import type { Pair, Ruling, Verdict } from './verdict.ts';

/** The conditions under which policies are compared. */
export interface Case {
  readonly cluster: string;
  readonly workload: string;
  readonly failures: string;
}

export interface Run extends Case {
  readonly policy: string;
  readonly seed: number;
  /** A hash of everything that decides the result. */
  readonly id: string;
  /** Execute it in the full simulator. */
  readonly full?: true;
}

export type RunResult = Run & Measurement;

export interface Comparison extends Case {
  readonly metric: MetricName;
  /** Those for which the metric is known. */
  readonly policies: readonly (Estimate & {
    readonly policy: string;
    readonly percentiles?: Percentiles;
    readonly median?: number;
  })[];
  /** `policy` minus `baseline`, for every pair. */
  readonly differences: readonly Difference[];
  /** One, or in a sweep of several policies one for each value. */
  readonly verdicts: readonly Verdict[];
  /** The winner, if there is only one verdict. */
  readonly winner: string | null;
  /** Reasons to doubt the intervals. */
  readonly warnings?: readonly string[];
}

export interface Difference extends Estimate, Ruling {
  readonly policy: string;
  readonly baseline: string;
}

/** One metric of one case. */
interface Sample {
  readonly metric: MetricName;
  readonly known: ReadonlyMap<string, readonly RunResult[]>;
  /** Each policy's swept value, if only policies with the same value are rivals. */
  readonly values: ReadonlyMap<string, string | undefined>;
  readonly pairs: readonly Pair[];
}

export const caseName = ({ cluster, workload, failures }: Case): string => `${cluster}_${workload}_${failures}`;

export const caseTitle = ({ cluster, workload, failures }: Case): string =>
  `cluster ${cluster}, workload ${workload}, failures ${failures}`;

/**
 * The comparisons of the `asked` metrics, in all cases, share one chance of error. Each other metric has its own, and so
 * have the pairs of a sweep that aren't rivals.
 */
export function compare(results: readonly RunResult[], asked: readonly MetricName[] = []): Comparison[] {
  const samples = [...Map.groupBy(results, caseName).values()].flatMap((runs) =>
    metricNames.flatMap((metric) => sampleOf(runs, metric) ?? []),
  );
  const families = new Map<string, Pair[]>();
  for (const { metric, values, pairs } of samples) {
    for (const pair of pairs) {
      const areRivals = values.get(pair.policy) === values.get(pair.baseline);
      families.getOrInsert(`${asked.includes(metric) ? 'asked' : metric} ${areRivals}`, []).push(pair);
    }
  }
  const rulings = new Map(families.values().flatMap(rulingsOn));
  return samples.map((sample) => comparisonOf(sample, rulings));
}

/** Null if the metric is known for no policy. It is unknown for one that lacks it in any seed. */
function sampleOf(runs: readonly RunResult[], metric: MetricName): Sample | null {
  const telling = new Set(runs.filter((run) => couldMeasure(run, metric)).map(({ seed }) => seed));
  const inOrder = runs.filter(({ seed }) => telling.has(seed)).sort((a, b) => a.seed - b.seed);
  const byPolicy = Map.groupBy(inOrder, ({ policy }) => policy);
  const known = [...byPolicy].filter(([, own]) => own.every((run) => run.metrics[metric] !== undefined));
  if (known.length === 0) return null;
  const pairs = known.flatMap(([baseline, baselineRuns], at) =>
    known.slice(at + 1).map(([policy, own]): Pair => {
      const differences = own.map((run, i) =>
        subtract(run.metrics[metric] ?? 0, baselineRuns[i]?.metrics[metric] ?? 0),
      );
      return { metric, policy, baseline, runs: own, baselineRuns, differences };
    }),
  );
  return { metric, known: new Map(known), values: sweptValues([...byPolicy.keys()]), pairs };
}

/** False only if the seed drew no task or outage to measure. A seed is never left out for its result. */
function couldMeasure({ metrics, taskSummary, evidence }: RunResult, metric: MetricName): boolean {
  if (metric in metrics) return true;
  if (isOfTasks(metric)) return taskSummary !== undefined;
  return metric !== 'recovery' || (evidence?.outages ?? 0) > 0;
}

/** A sweep names its variants POLICY@VALUE. It may change the failures or the load, which no policy should win by. */
function sweptValues(names: readonly string[]): Map<string, string | undefined> {
  const sweepsSeveral = new Set(names.map((name) => name.split('@')[0])).size > 1;
  return new Map(names.map((name) => [name, sweepsSeveral ? /@(.*)/s.exec(name)?.[1] : undefined]));
}

function comparisonOf({ metric, known, values, pairs }: Sample, rulings: ReadonlyMap<Pair, Ruling>): Comparison {
  const max = metrics[metric].unit === '%' ? 100 : Infinity;
  const policies = [...known].map(([policy, runs]) => {
    const own = runs.map((run) => run.metrics[metric] ?? 0);
    // If no random outage cost anything, the next one may, and nothing bounds how much.
    const metNoCost = own.every((value) => value === 0) && runs.some(({ evidence }) => evidence?.isRandom);
    const estimated = { ...boundedEstimate(own, max), ...(metNoCost && { interval: null }) };
    return { policy, ...estimated, percentiles: percentilesOf(own), median: medianOf(own) };
  });
  const differences = pairs.map((pair): Difference => {
    const { policy, baseline } = pair;
    return { policy, baseline, ...estimate(pair.differences), better: null, ...rulings.get(pair) };
  });
  const sign = metrics[metric].better === 'higher' ? -1 : 1;
  const ranked = policies.toSorted((a, b) => sign * (a.mean - b.mean)).map(({ policy }) => policy);
  const verdicts = [...Map.groupBy(values.keys(), (name) => values.get(name))].map(([value, rivals]): Verdict => {
    const verdict = verdictOn(
      ranked.filter((name) => rivals.includes(name)),
      rivals.filter((name) => !known.has(name)),
      differences.filter(({ policy, baseline }) => rivals.includes(policy) && rivals.includes(baseline)),
    );
    return { ...(value !== undefined && { value }), ...verdict };
  });
  const runs = [...known.values()];
  const { cluster, workload, failures } = runs.flat()[0] as RunResult;
  const winner = verdicts.length === 1 ? (verdicts[0]?.winner ?? null) : null;
  const warnings = warningsFor(runs, metric);
  return { cluster, workload, failures, metric, policies, differences, verdicts, winner, warnings };
}

/** Floating-point noise must not decide a winner. */
const subtract = (a: number, b: number): number => (Math.abs(a - b) <= 1e-10 * Math.abs(a) ? 0 : a - b);
