// Comparisons as terminal tables and CSV.

import { csvText } from '../../scenario/output/csv.ts';
import { plural } from '../../scenario/output/table.ts';
import { metricNames, metrics } from '../model/metrics.ts';
import { table } from './blocks.ts';
import type { Table } from './blocks.ts';
import type { Comparison, Difference, RunResult } from './compare.ts';
import type { Estimate } from './statistics.ts';

/** Four significant digits, without an exponent. */
export const figure = (value: number): string =>
  value.toLocaleString('en-US', { maximumSignificantDigits: 4, useGrouping: false });

/** An interval that was cut off at the metric's bounds is written as a range. */
function estimateText({ mean, interval }: Estimate): string {
  if (interval === null) return figure(mean);
  // Rounding errors give equal values a tiny interval.
  if (interval[1] - interval[0] <= 1e-10 * Math.abs(mean)) return `${figure(mean)} ± 0`;
  const [low, high] = interval,
    isCut = Math.abs(low + high - 2 * mean) > 1e-9 * Math.abs(high - low) + 1e-12 * Math.abs(mean);
  return `${figure(mean)} ${isCut ? `(${figure(low)} to ${figure(high)})` : `± ${figure(Number((high - mean).toPrecision(2)))}`}`;
}

/** Two metrics side by side. A policy is on the front unless another is as good in both and better in one. */
export function tradeoffTable(first: Comparison, second: Comparison): Table {
  const costs = first.policies.map((_, at) =>
    [first, second].map(
      ({ metric, policies }) => (metrics[metric].better === 'lower' ? 1 : -1) * (policies[at]?.mean ?? 0),
    ),
  );
  const rows = first.policies.map((own, at) => {
    const [x = 0, y = 0] = costs[at] ?? [],
      isBeaten = costs.some(([a = 0, b = 0]) => a <= x && b <= y && (a < x || b < y));
    return [own.policy, estimateText(own), estimateText(second.policies[at] ?? own), isBeaten ? '' : 'yes'];
  });
  const header = [
    'POLICY',
    ...[first, second].map(({ metric }) => `${metrics[metric].title} (${metrics[metric].unit})`.toUpperCase()),
    'ON THE FRONT',
  ];
  return table('Trade-off', [header, ...rows]);
}

export function metricTitle({ metric }: Comparison): string {
  const { title, unit, better } = metrics[metric];
  return better === null ? `${title} (${unit})` : `${title} (${unit}), ${better} is better`;
}

export function verdictText({ metric, winner, unserved, policies, differences }: Comparison): string {
  if (metrics[metric].better === null) return 'Neither more nor less is better in itself.';
  if (differences.length === 0) return 'Only one policy, so nothing to compare.';
  if (sweepsSeveral(policies) && policies[0]?.interval !== null) return verdictsByValue(policies, differences);
  if (unserved)
    return `Winner: ${winner}, but it left out ${plural(unserved, 'task')} that another policy started or completed.`;
  if (winner !== null) return `Winner: ${winner}.`;
  if (policies[0]?.interval === null) return 'No winner: an interval needs at least two seeds.';
  const beaten = differences.flatMap(({ policy, baseline, better }) =>
    better === null ? [] : [policy, baseline].filter((name) => name !== better),
  );
  const unbeaten = policies.map(({ policy }) => policy).filter((name) => !beaten.includes(name));
  return [`No clear winner. Unbeaten: ${unbeaten.join(', ')}.`, ...hiddenDefeats(policies, differences)].join(' ');
}

/** A sweep names its variants POLICY@VALUE. */
function sweepsSeveral(policies: Comparison['policies']): boolean {
  const names = policies.map(({ policy }) => policy.split('@')[0]);
  return policies[0]?.policy.includes('@') === true && new Set(names).size > 1;
}

/** A sweep may change the failures or the load, so only variants with the same value are rivals. */
function verdictsByValue(policies: Comparison['policies'], differences: readonly Difference[]): string {
  const byValue = Map.groupBy(policies, ({ policy }) => policy.slice(policy.indexOf('@') + 1));
  const verdicts = [...byValue].map(([value, variants]) => {
    const names = variants.map(({ policy }) => policy);
    const duels = differences.filter(({ policy, baseline }) => names.includes(policy) && names.includes(baseline));
    const winner = names.find((name) => duels.filter(({ better }) => better === name).length === names.length - 1);
    const caveat = duels.some(({ better, unserved }) => better === winner && unserved) ? ', leaving out tasks,' : '';
    return { value, text: winner === undefined ? 'No clear winner' : `${winner.split('@')[0]} wins${caveat}` };
  });
  return [...Map.groupBy(verdicts, ({ text }) => text)]
    .map(([text, own]) => `${text} at ${own.map(({ value }) => value).join(', ')}.`)
    .join(' ');
}

/** The table compares each policy only with the first, so it doesn't show why these are beaten. Sweeps have too many. */
function hiddenDefeats(policies: Comparison['policies'], differences: readonly Difference[]): string[] {
  const [first = '', ...others] = policies.map(({ policy }) => policy);
  if (first.includes('@')) return [];
  return others.flatMap((name) => {
    const winners = differences
      .filter(({ policy, baseline }) => policy === name || baseline === name)
      .flatMap(({ better }) => (better === null || better === name ? [] : better));
    return winners.length === 0 || winners.includes(first) ? [] : `${name} loses to ${winners.join(', ')}.`;
  });
}

function differenceText({ policy, baseline, better, unserved }: Difference): string {
  if (better === null) return 'no clear difference';
  if (!unserved) return better === policy ? 'better' : 'worse';
  return `${better === policy ? 'better, but' : `worse, but ${baseline}`} left out ${plural(unserved, 'task')}`;
}

export function comparisonTable(comparison: Comparison): Table {
  const { policies, differences } = comparison;
  const first = policies[0]?.policy ?? '';
  // Compare each variant of a sweep with the first policy at the same swept value.
  const [firstName = ''] = first.split('@');
  const isByValue = sweepsSeveral(policies);
  const seeds = policies[0]?.n ?? 0;
  const rows = policies.map(({ policy, ...own }) => {
    const baseline = isByValue ? policy.replace(/^[^@]*/, firstName) : first;
    const difference = differences.find((each) => each.policy === policy && each.baseline === baseline);
    const { p95 = own.mean, max = own.mean } = own.percentiles ?? {};
    const cells = [policy, estimateText(own), ...(seeds > 1 ? [own.median ?? own.mean, p95, max].map(figure) : [])];
    if (difference === undefined) return cells;
    return [
      ...cells,
      `${difference.mean > 0 ? '+' : ''}${estimateText(difference)}`,
      difference.interval === null || metrics[comparison.metric].better === null ? '' : differenceText(difference),
    ];
  });
  const header = [
    'POLICY',
    ...(seeds > 1 ? ['MEAN ± 95% CI', 'MEDIAN', 'P95', 'MAX'] : ['VALUE']),
    ...(rows.length > 1 ? [`VERSUS ${isByValue ? firstName : first}`, ''] : []),
  ];
  const title = `${metricTitle(comparison)}; ${seeds > 1 ? `${seeds} seeds, statistics over seeds` : '1 seed'}`;
  return table(title, [header, ...rows], rows.length > 1 ? verdictText(comparison) : undefined);
}

const caseColumns = ['cluster', 'workload', 'failures'] as const;
const percentileColumns = ['p5', 'p50', 'p95', 'max'] as const;
export const runColumns = [...caseColumns, 'policy', 'seed'] as const;
const comparisonColumns = [...caseColumns, 'metric'] as const;

export function csvFiles(results: readonly RunResult[], comparisons: readonly Comparison[]): Record<string, string> {
  const ofRun = (run: RunResult): (string | number)[] => runColumns.map((column) => run[column]);
  const ofCase = (comparison: Comparison): string[] => comparisonColumns.map((column) => comparison[column]);
  const numbers = ({ n, mean, interval }: Estimate): (number | null)[] => [n, mean, ...(interval ?? [null, null])];
  return {
    'runs.csv': csvText([
      [...runColumns, ...metricNames],
      ...results.map((run) => [...ofRun(run), ...metricNames.map((name) => run.metrics[name] ?? null)]),
    ]),
    'summary.csv': csvText([
      [
        ...comparisonColumns,
        'policy',
        'seeds',
        'mean',
        'low',
        'high',
        'winner',
        ...percentileColumns,
        'warning',
        'median',
        'unserved',
      ],
      ...comparisons.flatMap((each) =>
        each.policies.map((one) => [
          ...ofCase(each),
          one.policy,
          ...numbers(one),
          each.winner === one.policy,
          ...percentileColumns.map((column) => one.percentiles?.[column] ?? null),
          each.warnings?.join(' ') ?? '',
          one.median ?? null,
          each.winner === one.policy ? (each.unserved ?? 0) : null,
        ]),
      ),
    ]),
    'differences.csv': csvText([
      [...comparisonColumns, 'policy', 'baseline', 'seeds', 'difference', 'low', 'high', 'better', 'unserved'],
      ...comparisons.flatMap((each) =>
        each.differences.map((one) => [
          ...ofCase(each),
          one.policy,
          one.baseline,
          ...numbers(one),
          one.better,
          one.unserved ?? null,
        ]),
      ),
    ]),
  };
}
