// Comparisons as terminal tables and CSV.

import { csvText } from '../../scenario/output/csv.ts';
import { plural } from '../../scenario/output/table.ts';
import { metricNames, metrics } from '../model/metrics.ts';
import { table } from './blocks.ts';
import type { Table } from './blocks.ts';
import type { Comparison, Difference, RunResult } from './compare.ts';
import type { Estimate } from './statistics.ts';
import type { Verdict } from './verdict.ts';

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

/** Two metrics side by side. A policy is on the front unless another is better in one, and has as good a mean in the other. */
export function tradeoffTable(first: Comparison, second: Comparison): Table {
  const costs = first.policies.map((_, at) =>
    [first, second].map(
      ({ metric, policies }) => (metrics[metric].better === 'lower' ? 1 : -1) * (policies[at]?.mean ?? 0),
    ),
  );
  const beats = (rival: number, at: number): boolean => {
    const names = [rival, at].map((each) => first.policies[each]?.policy);
    const isAsGood = [0, 1].every((axis) => (costs[rival]?.[axis] ?? 0) <= (costs[at]?.[axis] ?? 0));
    const isWin = ({ policy, baseline, better }: Difference): boolean =>
      better === names[0] && (policy === names[1] || baseline === names[1]);
    return rival !== at && isAsGood && (first.differences.some(isWin) || second.differences.some(isWin));
  };
  const rows = first.policies.map((own, at) => {
    const isBeaten = costs.some((_, rival) => beats(rival, at));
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

export function verdictText({ metric, verdicts, policies, differences }: Comparison): string {
  const [first] = verdicts;
  if (metrics[metric].better === null) return 'Neither more nor less is better in itself.';
  if (first === undefined || first.unbeaten.length + first.unknown.length + differences.length < 2)
    return 'Only one policy, so nothing to compare.';
  if (first.value !== undefined) return verdictsByValue(verdicts);
  if (first.winner !== null) return `Winner: ${first.winner}.`;
  return [noWinnerText(first), ...hiddenDefeats(policies, differences)].join(' ');
}

function noWinnerText({ unknown, unbeaten, doubt, unserved = 0, seedsNeeded }: Verdict): string {
  if (unknown.length > 0) return `No winner, because the result is unknown for ${unknown.join(', ')}.`;
  if (doubt === 'one-seed') return 'No winner: an interval needs at least two seeds.';
  if (doubt === 'unserved')
    return `No winner: ${unbeaten[0]} leads, but left out ${plural(unserved, 'task')} that another policy started or completed.`;
  if (doubt === 'same')
    return `No winner: the best had the same result in every seed. Unbeaten: ${unbeaten.join(', ')}.`;
  const why = doubt === 'few-outages' ? ', because too few outages lie behind the difference' : '';
  return `The study can't tell${why}. Unbeaten: ${unbeaten.join(', ')}. ${seedsText(seedsNeeded)}`;
}

const seedsText = (seeds: number | undefined): string =>
  seeds === undefined
    ? 'The difference is too small for more seeds to tell.'
    : `About ${seeds} seeds would tell, if the difference is real.`;

function verdictsByValue(verdicts: readonly Verdict[]): string {
  const nameOf = (variant = ''): string => variant.replace(/@.*/s, '');
  const isOpen = ({ doubt }: Verdict): boolean => doubt === 'chance' || doubt === 'few-outages';
  function shortText(verdict: Verdict): string {
    const { winner, unknown, unbeaten, doubt } = verdict;
    if (winner !== null) return `${nameOf(winner)} wins`;
    if (unknown.length > 0) return `The result is unknown for ${unknown.map(nameOf).join(', ')}`;
    if (doubt === 'unserved') return `${nameOf(unbeaten[0])} leads by leaving out tasks`;
    if (doubt === 'same') return `${new Intl.ListFormat('en-GB').format(unbeaten.map(nameOf))} tie`;
    return isOpen(verdict) ? "The study can't tell" : 'One seed gives no winner';
  }
  const sentences = [...Map.groupBy(verdicts, shortText)].map(
    ([text, own]) => `${text} at ${own.map(({ value }) => value).join(', ')}.`,
  );
  const open = verdicts.filter(isOpen);
  const needs = open.flatMap(({ seedsNeeded }) => seedsNeeded ?? []);
  if (open.length === 0) return sentences.join(' ');
  const least = Math.min(...needs);
  const isOne = needs.length === open.length && needs.every((seeds) => seeds === least);
  const advice = isOne || needs.length === 0 ? seedsText(needs[0]) : `About ${least} seeds would decide more of them.`;
  return [...sentences, advice].join(' ');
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

function differenceText({ policy, interval, better, doubt, unserved = 0 }: Difference): string {
  const includesZero = interval !== null && interval[0] < 0 && interval[1] > 0;
  if (better !== null)
    return `${better === policy ? 'better' : 'worse'}${includesZero ? ', with outliers capped' : ''}`;
  if (doubt === 'unserved') return `the leader left out ${plural(unserved, 'task')}`;
  if (doubt === 'same') return 'same';
  return doubt === 'chance' || doubt === 'few-outages' ? "can't tell" : '';
}

export function comparisonTable(comparison: Comparison): Table {
  const { policies, differences, verdicts } = comparison;
  const first = policies[0]?.policy ?? '';
  // Compare each variant of a sweep with the first policy at the same swept value.
  const [firstName = ''] = first.split('@');
  const isByValue = verdicts[0]?.value !== undefined;
  const seeds = policies[0]?.n ?? 0;
  const rows = policies.map(({ policy, ...own }) => {
    const baseline = isByValue ? policy.replace(/^[^@]*/, firstName) : first;
    const difference = differences.find((each) => each.policy === policy && each.baseline === baseline);
    const { p95 = own.mean, max = own.mean } = own.percentiles ?? {};
    const cells = [policy, estimateText(own), ...(seeds > 1 ? [own.median ?? own.mean, p95, max].map(figure) : [])];
    if (difference === undefined) return cells;
    return [...cells, `${difference.mean > 0 ? '+' : ''}${estimateText(difference)}`, differenceText(difference)];
  });
  rows.push(...verdicts.flatMap(({ unknown }) => unknown.map((policy) => [policy, 'unknown'])));
  const header = [
    'POLICY',
    ...(seeds > 1 ? ['MEAN ± 95% CI', 'MEDIAN', 'P95', 'MAX'] : ['VALUE']),
    ...(policies.length > 1 ? [`VERSUS ${isByValue ? firstName : first}`, ''] : []),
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
          each.verdicts.some(({ winner }) => winner === one.policy),
          ...percentileColumns.map((column) => one.percentiles?.[column] ?? null),
          each.warnings?.join(' ') ?? '',
          one.median ?? null,
          each.verdicts.find(({ unbeaten }) => unbeaten[0] === one.policy)?.unserved ?? null,
        ]),
      ),
    ]),
    'differences.csv': csvText([
      [
        ...comparisonColumns,
        'policy',
        'baseline',
        'seeds',
        'difference',
        'low',
        'high',
        'better',
        'unserved',
        'seedsNeeded',
      ],
      ...comparisons.flatMap((each) =>
        each.differences.map((one) => [
          ...ofCase(each),
          one.policy,
          one.baseline,
          ...numbers(one),
          one.better,
          one.unserved ?? null,
          one.seedsNeeded ?? null,
        ]),
      ),
    ]),
  };
}
