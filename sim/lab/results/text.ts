// Comparisons as terminal tables and CSV.

import { csvText } from '../../output/csv.ts';
import { plural, textTable } from '../../output/table.ts';
import { metricNames, metrics } from '../model/metrics.ts';
import type { Comparison, RunResult } from './compare.ts';
import type { Estimate } from './statistics.ts';

/** Four significant digits, without an exponent. */
export const figure = (value: number): string =>
  value.toLocaleString('en-US', { maximumSignificantDigits: 4, useGrouping: false });

function estimateText({ mean, interval }: Estimate): string {
  return interval === null ? figure(mean) : `${figure(mean)} ± ${figure(Number((interval[1] - mean).toPrecision(2)))}`;
}

export function metricTitle({ metric }: Comparison): string {
  const { title, unit, better } = metrics[metric];
  return `${title} (${unit}), ${better} is better`;
}

export function verdictText({ winner, policies, differences }: Comparison): string {
  if (differences.length === 0) return 'Only one policy, so nothing to compare.';
  if (winner !== null) return `Winner: ${winner}.`;
  if (policies[0]?.interval === null) return 'No winner: an interval needs at least two seeds.';
  const beaten = differences.flatMap(({ policy, baseline, better }) =>
    (better === null ? [] : [policy, baseline].filter((name) => name !== better)));
  const unbeaten = policies.map(({ policy }) => policy).filter((name) => !beaten.includes(name));
  return `No clear winner. Unbeaten: ${unbeaten.join(', ')}.`;
}

export function comparisonText(comparison: Comparison): string {
  const { policies, differences } = comparison, baseline = policies[0]?.policy;
  const rows = policies.map(({ policy, ...own }) => {
    const difference = differences.find((each) => each.policy === policy && each.baseline === baseline);
    if (difference === undefined) return [policy, estimateText(own)];
    const { better } = difference;
    const verdict = better === null ? 'no clear difference' : better === policy ? 'better' : 'worse';
    return [policy, estimateText(own), `${difference.mean > 0 ? '+' : ''}${estimateText(difference)}`, verdict];
  });
  const table = textTable([['POLICY', 'MEAN ± 95% CI', ...rows.length > 1 ? [`VERSUS ${baseline}`, ''] : []], ...rows]);
  const lines = [...table.split('\n'), ...rows.length > 1 ? [verdictText(comparison)] : []];
  return [`${metricTitle(comparison)}; ${plural(policies[0]?.n ?? 0, 'seed')}`, ...lines].join('\n  ');
}

const caseColumns = ['cluster', 'workload', 'failures'] as const;
const runColumns = [...caseColumns, 'policy', 'seed'] as const;
const comparisonColumns = [...caseColumns, 'metric'] as const;

export function csvFiles(results: readonly RunResult[], comparisons: readonly Comparison[]): Record<string, string> {
  const ofRun = (run: RunResult): (string | number)[] => runColumns.map((column) => run[column]);
  const ofCase = (comparison: Comparison): string[] => comparisonColumns.map((column) => comparison[column]);
  const numbers = ({ n, mean, interval }: Estimate): (number | null)[] => [n, mean, ...interval ?? [null, null]];
  return {
    'runs.csv': csvText([
      [...runColumns, ...metricNames],
      ...results.map((run) => [...ofRun(run), ...metricNames.map((name) => run.metrics[name] ?? null)]),
    ]),
    'summary.csv': csvText([
      [...comparisonColumns, 'policy', 'seeds', 'mean', 'low', 'high', 'winner'],
      ...comparisons.flatMap((each) =>
        each.policies.map((one) => [...ofCase(each), one.policy, ...numbers(one), each.winner === one.policy])),
    ]),
    'differences.csv': csvText([
      [...comparisonColumns, 'policy', 'baseline', 'seeds', 'difference', 'low', 'high', 'better'],
      ...comparisons.flatMap((each) =>
        each.differences.map((one) => [...ofCase(each), one.policy, one.baseline, ...numbers(one), one.better])),
    ]),
  };
}
