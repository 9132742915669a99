// The tables of the tasks' outcomes and waits, for the terminal and as outcomes.csv.

import { csvText } from '../../scenario/output/csv.ts';
import { outcomes, sizeClassName } from '../model/outcomes.ts';
import type { TaskGroup } from '../model/outcomes.ts';
import { table } from './blocks.ts';
import type { Table } from './blocks.ts';
import type { RunResult } from './compare.ts';
import { meanOf } from './statistics.ts';
import { figure, runColumns } from './text.ts';

type Group = TaskGroup & { readonly policy: string };

const statistics = ['mean', 'p50', 'p95', 'max'] as const;
export const logName = '(the log)';

const groupsOf = (runs: readonly RunResult[]): Group[] =>
  runs.flatMap(({ policy, taskSummary }) => (taskSummary?.groups ?? []).map((group) => ({ ...group, policy })));

/** `runs` are those of one case, and `logged` is what the workload's job log records. */
export function taskTables(runs: readonly RunResult[], logged: readonly RunResult[]): Table[] {
  const simulated = groupsOf(runs);
  if (simulated.length === 0) return [];
  const hasSeeds = runs.some(({ seed }) => seed !== runs[0]?.seed);
  const groups = [...groupsOf(logged), ...simulated];
  return [
    table(`Outcomes${hasSeeds ? ', summed over seeds' : ''}`, outcomeRows(simulated)),
    table(`Waits (s) and bounded slowdown over tasks${hasSeeds ? ', averaged over seeds' : ''}`, waitRows(groups)),
  ];
}

const sizeName = (sizeClass: number | null): string => (sizeClass === null ? 'all' : sizeClassName(sizeClass));
const byPolicy = (groups: readonly Group[]): [string, Group[]][] => [...Map.groupBy(groups, ({ policy }) => policy)];
const total = (groups: readonly Group[], of: (group: Group) => number): number =>
  groups.reduce((sum, group) => sum + of(group), 0);

function outcomeRows(groups: readonly Group[]): (string | number)[][] {
  return [
    ['POLICY', 'TASKS', ...outcomes.map((outcome) => outcome.replace('-', ' ').toUpperCase())],
    ...byPolicy(groups.filter(({ sizeClass }) => sizeClass === null)).map(([policy, own]) => [
      policy,
      total(own, ({ tasks }) => tasks),
      ...outcomes.map((outcome) => total(own, ({ counts }) => counts[outcome])),
    ]),
  ];
}

function waitRows(groups: readonly Group[]): string[][] {
  const classes = [...Map.groupBy(groups, ({ sizeClass }) => sizeClass)].sort(([a], [b]) => (a ?? -1) - (b ?? -1));
  // A single class would repeat the rows for all sizes.
  const shown = classes.length > 2 ? classes : classes.slice(0, 1);
  const rows = shown.flatMap(([sizeClass, ofSize]) =>
    byPolicy(ofSize).map(([policy, own]) => [
      sizeName(sizeClass),
      policy,
      policy === logName
        ? ''
        : `${total(own, ({ counts }) => counts.completed)} of ${total(own, ({ tasks }) => tasks)}`,
      ...statistics.map((name) => meanText(own.map(({ wait }) => wait?.[name]))),
      meanText(own.map(({ slowdown }) => slowdown?.mean)),
    ]),
  );
  return [['PODS', 'POLICY', 'COMPLETED', 'MEAN WAIT', 'P50', 'P95', 'MAX', 'MEAN SLOWDOWN'], ...rows];
}

/** A dash if any value is unknown. */
export function meanText(values: readonly (number | undefined)[]): string {
  if (values.length === 0 || !values.every((value) => value !== undefined)) return '-';
  const mean = meanOf(values);
  return mean < 1000 ? figure(mean) : mean.toFixed(0);
}

export function outcomesCsv(results: readonly RunResult[]): string {
  const spreads = ['waitingTime', 'boundedSlowdown'].flatMap((name) =>
    ['', 'P50', 'P95', 'Max'].map((end) => name + end),
  );
  const rows = results.flatMap((run) =>
    (run.taskSummary?.groups ?? []).map(({ sizeClass, tasks, counts, wait, slowdown }) => [
      ...runColumns.map((column) => run[column]),
      // A spreadsheet would read 2-4 as a date.
      sizeName(sizeClass).replace('-', ' to '),
      tasks,
      ...outcomes.map((outcome) => counts[outcome]),
      ...[wait, slowdown].flatMap((spread) => statistics.map((name) => spread?.[name] ?? null)),
    ]),
  );
  return csvText([[...runColumns, 'size', 'tasks', ...outcomes, ...spreads], ...rows]);
}
