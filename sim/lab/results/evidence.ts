// Warns of results that rest on few outages. An interval only reflects what the runs met: it misses the true mean far
// more often than it claims if a few outages cause most of the cost, or if a rare and costly one didn't occur.

import { plural } from '../../scenario/output/table.ts';
import type { MetricName } from '../model/metrics.ts';
import type { RunResult } from './compare.ts';
import { meanOf } from './statistics.ts';
import { sum } from '../../../cluster/sum.ts';

/** With fewer, a kind of outage as common as 3 in 100 may be absent (the rule of three). */
const outagesMin = 100;
/** The usual least sample for a normal approximation. */
const effectiveOutagesMin = 30;
const haltsMin = 10;
/** A time divided by n random failures is too long by about 1/n on average. */
const gangFailuresMin = 20;
/** A file of outages that spans less of the run probably ends early, or has the wrong unit or origin. */
const traceShareMin = 0.5;
/** Seeds that choose among a handful of cases, as with `random zone`, mostly repeat each other. */
const distinctShareMin = 0.5;
const fewCasesMax = 10;

/** `policies` holds each policy's runs of one case. `leftOut` names the policies that lack the metric. */
export function warningsFor(
  policies: readonly (readonly RunResult[])[],
  metric: MetricName,
  leftOut: readonly string[],
): string[] {
  const runs = policies.flat();
  const warnings = outageWarnings(policies, metric);
  const withoutQuorum = runs.filter(({ metrics }) => (metrics.quorumLost ?? 0) > 0).length;
  if (withoutQuorum > 0) {
    warnings.push(
      `The quorum was lost in ${withoutQuorum} of ${plural(runs.length, 'run')}, and no pod was placed or evicted meanwhile. ` +
        'See quorumLost in runs.csv, and the setting "voters".',
    );
  }
  if (metric === 'timeBetweenFailures') warnings.push(...gangFailureWarnings(runs, leftOut));
  return [...warnings, ...playedWarnings(runs), ...modelWarnings(runs)];
}

function playedWarnings(runs: readonly RunResult[]): string[] {
  const warnings: string[] = [];
  const shares = runs.flatMap(({ played }) => played?.traceShare ?? []);
  if (shares.length > 0 && meanOf(shares) < traceShareMin) {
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

function gangFailureWarnings(runs: readonly RunResult[], leftOut: readonly string[]): string[] {
  const warnings: string[] = [];
  if (leftOut.length > 0) {
    warnings.push(`timeBetweenFailures leaves out ${leftOut.join(', ')}, where some run had no failure. Add time.`);
  }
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

/** A task that runs as a gang of one restarts after every outage, while a plain task only pauses in some. */
function modelWarnings(runs: readonly RunResult[]): string[] {
  const plain = runs.filter(({ metrics }) => 'tasksCompleted' in metrics && !('ettr' in metrics));
  if (plain.length === 0 || !runs.some(({ metrics }) => 'ettr' in metrics)) return [];
  const names = [...new Set(plain.map(({ policy }) => policy))].join(', ');
  return [
    'Only some policies run the tasks as gangs of one, which lose work in any outage and are preempted by other rules. ' +
      `Give ${names} "queue: priority" to compare like with like.`,
  ];
}

function outageWarnings(policies: readonly (readonly RunResult[])[], metric: MetricName): string[] {
  const evidence = policies.map((runs) => runs.flatMap((run) => run.evidence ?? [])).filter(({ length }) => length > 0);
  if (evidence.length === 0) return [];
  const least = (of: (runs: (typeof evidence)[number]) => number): number => Math.min(...evidence.map(of));
  const outages = least((runs) => sum(runs.map((run) => run.outages)));
  if (outages < outagesMin) {
    return [
      `These results rest on only ${plural(outages, 'outage')}, so the intervals may be far too narrow. Add seeds or time.`,
    ];
  }
  const warnings: string[] = [],
    charged = metric === 'recovery' ? 'unavailability' : metric === 'priorityDowntime' ? 'downtime' : metric;
  // Kish's effective sample size: the number of equally costly outages that would be as informative.
  const effectiveOf = (runs: readonly RunResult[]): number => {
    const [total = 0, squares = 0] = [0, 1].map((at) =>
      sum(runs.map((run) => run.evidence?.costs[charged]?.[at] ?? 0)),
    );
    return total === 0 ? Infinity : Math.round(total ** 2 / squares);
  };
  const poorest = policies.reduce((a, b) => (effectiveOf(b) < effectiveOf(a) ? b : a));
  const effective = effectiveOf(poorest);
  if (effective < effectiveOutagesMin) {
    warnings.push(
      `For ${poorest[0]?.policy}, ${metric} comes mostly from about ${effective} of the ${outages} outages, ` +
        'so its interval may be too narrow. Add seeds or time.',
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
