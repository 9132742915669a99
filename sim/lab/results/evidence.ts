// Weighs what a study's runs met. An interval misses the true mean far more often than it claims if a few outages cause
// most of the cost, or if a rare and costly one didn't occur.

import { plural } from '../../scenario/output/table.ts';
import { sum } from '../../../cluster/sum.ts';
import { labLimits } from '../model/limits.ts';
import { isOfTasks, metrics as definitions } from '../model/metrics.ts';
import type { MetricName } from '../model/metrics.ts';
import type { RunResult } from './compare.ts';
import { effectiveCount, meanOf, withoutWindfalls } from './statistics.ts';
import type { Pair } from './verdict.ts';

/** The usual least sample for a normal approximation. */
export const outagesMin = 30;
const haltsMin = 10;
/** A time divided by n random failures is too long by about 1/n on average. */
const gangFailuresMin = 20;
/** Seeds that choose among a handful of cases, as with `random zone`, mostly repeat each other. */
const distinctShareMin = 0.5;
const fewCasesMax = 10;

/** The costs that the runs charge to single outages, by the metrics that they make up. */
const chargedAs: Partial<Record<MetricName, MetricName>> = {
  unavailability: 'unavailability',
  recovery: 'unavailability',
  downtime: 'downtime',
  priorityDowntime: 'downtime',
  podsMoved: 'podsMoved',
  needlessEvictions: 'needlessEvictions',
  preemptions: 'preemptions',
  quorumLost: 'quorumLost',
};

/** A run gives one sample of these, however many outages it has. */
const ofEndState: ReadonlySet<MetricName> = new Set(['servicesUp', 'applicationsServed', 'survived']);

const ofClusterTime: ReadonlySet<MetricName> = new Set([
  'timeUseful',
  'timeLost',
  'timeCheckpoints',
  'timeRestarts',
  'timeWaiting',
  'timeIdle',
  'timeSlow',
]);

/** The cost that shows whether an outage touched this metric. Undefined if no outage is traced to it. */
function harmCostOf(metric: MetricName): MetricName | undefined {
  if (isOfTasks(metric) || ofClusterTime.has(metric)) return 'workLost';
  if (ofEndState.has(metric) || chargedAs[metric] === 'downtime') return 'downtime';
  return metric in chargedAs ? 'unavailability' : undefined;
}

/** Whether the outages harmed only the policy that is behind. They may hit the other rarely, and hard. */
function sparedLeader({ metric, runs, baselineRuns, differences }: Omit<Pair, 'policy' | 'baseline'>): boolean {
  const harm = harmCostOf(metric);
  if (harm === undefined) return false;
  const wasHarmed = (own: readonly RunResult[]): boolean => own.some(({ evidence }) => evidence?.costs[harm]);
  const leads = meanOf(differences) > 0 === (definitions[metric].better === 'higher');
  return wasHarmed(runs) !== leads && wasHarmed(baselineRuns) === leads;
}

/** How many equally telling outages lie behind a difference. Infinity if it owes nothing to the luck of outages. */
export function outagesBehind(pair: Omit<Pair, 'policy' | 'baseline'>): number {
  const { metric, runs, baselineRuns, differences } = pair;
  const both = [...runs, ...baselineRuns];
  const charged = chargedAs[metric];
  if (!both.some(({ evidence }) => evidence?.isRandom)) {
    // The seed may still decide which pods a fixed outage hits.
    const varies = differences.some((each) => each !== differences[0]);
    const restsOnOutages = (charged !== undefined || ofEndState.has(metric)) && both.some(({ evidence }) => evidence);
    if (!varies || !restsOnOutages) return sparedLeader(pair) ? differences.length : Infinity;
  }
  function combined(name: MetricName, combine: (own: number, other: number) => number): number[] {
    const costs: number[] = [];
    for (const [seed, { evidence }] of runs.entries()) {
      const own = evidence?.costs[name] ?? [];
      const other = baselineRuns[seed]?.evidence?.costs[name] ?? [];
      for (let at = 0; at < Math.max(own.length, other.length); at++) costs.push(combine(own[at] ?? 0, other[at] ?? 0));
    }
    return costs;
  }
  // One more outage that cost the loser dearly is no reason to doubt the result. It does make a lone mean uncertain.
  const sign = baselineRuns.length > 0 ? Math.sign(meanOf(differences)) : 0;
  const telling = (values: readonly number[]): number =>
    Math.max(effectiveCount(values), effectiveCount(withoutWindfalls(values, sign)));
  if (ofEndState.has(metric)) return Math.round(telling(differences));
  // One outage delays many tasks in ways that can't be traced, so every outage counts that hit a task.
  if (isOfTasks(metric) || ofClusterTime.has(metric)) return Math.round(effectiveCount(combined('workLost', Math.max)));
  const traced = charged === undefined ? 0 : telling(combined(charged, (own, other) => own - other));
  if (traced > 0) return Math.round(traced);
  const outages = Math.max(
    ...[runs, baselineRuns].map((own) => sum(own.map(({ evidence }) => evidence?.outages ?? 0))),
  );
  return Math.round((outages * telling(differences)) / differences.length);
}

/** `policies` holds each policy's runs of one case. */
export function warningsFor(policies: readonly (readonly RunResult[])[], metric: MetricName): string[] {
  const runs = policies.flat();
  const warnings = outageWarnings(policies, metric);
  const withoutQuorum = runs.filter(({ metrics }) => (metrics.quorumLost ?? 0) > 0).length;
  if (withoutQuorum > 0) {
    warnings.push(
      `The quorum was lost in ${withoutQuorum} of ${plural(runs.length, 'run')}, and no pod was placed or evicted meanwhile. ` +
        'See quorumLost in runs.csv, and the setting "voters".',
    );
  }
  if (metric === 'timeBetweenFailures') warnings.push(...gangFailureWarnings(runs));
  return [...warnings, ...playedWarnings(runs)];
}

function playedWarnings(runs: readonly RunResult[]): string[] {
  const warnings: string[] = [];
  const shares = runs.flatMap(({ played }) => played?.traceShare ?? []);
  if (shares.length > 0 && meanOf(shares) < labLimits.traceShareMin) {
    warnings.push(
      `The file's outages span only ${Number((100 * meanOf(shares)).toPrecision(2))}% of the run, so most of the run has none of them. ` +
        'Shorten the duration, or give a CSV trace "repeat".',
    );
  }
  const seeds = new Set(runs.map(({ seed }) => seed)).size;
  // Without a digest, a run counts as a case of its own.
  const casesOf = (own: readonly RunResult[]): number => new Set(own.map((run) => run.played?.digest ?? run)).size;
  const cases = Math.max(...[...Map.groupBy(runs, ({ policy }) => policy).values()].map(casesOf));
  if (seeds > 1 && cases === 1) {
    warnings.push(
      `All ${seeds} seeds played the same workload and outages, so the intervals say nothing about others. ` +
        'Add random failures, or give a CSV trace "from: random".',
    );
  } else if (cases <= seeds * distinctShareMin && cases <= fewCasesMax) {
    warnings.push(
      `The ${seeds} seeds played only ${cases} different sets of outages, so the intervals say nothing about others. ` +
        'Add random failures.',
    );
  }
  return warnings;
}

function gangFailureWarnings(runs: readonly RunResult[]): string[] {
  const warnings: string[] = [];
  const countOf = ({ metrics }: RunResult): number => metrics.failuresLargest ?? Infinity;
  const poorest = runs.reduce((a, b) => (countOf(b) < countOf(a) ? b : a));
  if (countOf(poorest) < gangFailuresMin) {
    warnings.push(
      `The largest gangs met only ${plural(countOf(poorest), 'failure')} in a run of ${poorest.policy}, ` +
        'so timeBetweenFailures tends to be too long. Add time, not seeds.',
    );
  }
  return warnings;
}

function outageWarnings(policies: readonly (readonly RunResult[])[], metric: MetricName): string[] {
  const evidence = policies
    .map((runs) => runs.flatMap((run) => (run.evidence?.isRandom ? run.evidence : [])))
    .filter(({ length }) => length > 0);
  if (evidence.length === 0) return [];
  const warnings: string[] = [];
  // With several policies, the verdict says this.
  const [runs = []] = policies;
  const values = runs.map(({ metrics }) => metrics[metric] ?? 0);
  if (policies.length === 1 && outagesBehind({ metric, runs, baselineRuns: [], differences: values }) < outagesMin) {
    warnings.push(
      `Fewer than ${outagesMin} outages lie behind ${metric}, so its interval may be far too narrow. Add seeds or time.`,
    );
  }
  const haltable = evidence.filter((runs) => runs.every((run) => run.halts !== null));
  const halts = Math.max(...haltable.map((runs) => sum(runs.map((run) => run.halts ?? 0))));
  if (haltable.length > 0 && halts < haltsMin) {
    warnings.push(
      'Two overlapping outages can stop all evictions here, which is rare and costly. ' +
        `The runs met that ${plural(halts, 'time')}, too few to know its share of the means.`,
    );
  }
  return warnings;
}
