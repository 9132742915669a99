// Writes an experiment's CSV, JSON and SVG files. They hold no times or paths of the host, so a repeat is identical.

import { join } from 'node:path';
import { plural, printable } from '../scenario/output/table.ts';
import { syntheticDomainsNote } from './experiment/failures.ts';
import type { Study } from './experiment/study.ts';
import type { MetricName } from './model/metrics.ts';
import { version } from './model/version.ts';
import type { Block } from './results/blocks.ts';
import { caseName, caseTitle, compare } from './results/compare.ts';
import type { Comparison, RunResult } from './results/compare.ts';
import { differingSettings } from './report/differing-settings.ts';
import { fidelityBlocks } from './report/fidelity.ts';
import { loggedResults } from './report/logged.ts';
import { unknownText } from './report/unknown.ts';
import { nodesPlot } from './results/nodes-plot.ts';
import { outcomeWarnings } from './results/outcome-warnings.ts';
import { comparisonPlot, curvePlot } from './results/plots.ts';
import type { Plot } from './results/plots.ts';
import { confidence } from './results/statistics.ts';
import { writeWhole } from './results/store.ts';
import { sweepPlot, tradeoffPlot } from './results/sweep-plots.ts';
import { outcomesCsv, taskTables } from './results/task-tables.ts';
import { comparisonTable, csvFiles, tradeoffTable } from './results/text.ts';
import { splitsTime, timePlot, timeTable } from './results/time-plot.ts';

/** Returns the report's tables, plots and warnings. */
export function writeResults(experiment: Study, results: readonly RunResult[], dir: string): Block[] {
  const { name, source, spec, traces, policyFiles, notes } = experiment;
  const cases = Map.groupBy(results, caseName);
  const asked = [...cases.values()].flatMap((runs) => shownMetrics(experiment, runs));
  const comparisons = compare(results, asked);
  const write = (file: string, text: string): void => writeWhole(join(dir, file), text);
  const record = {
    name,
    version,
    source,
    seeds: spec.seeds,
    traces,
    policyFiles,
    notes,
    confidence,
    comparisons,
    runs: results.map(
      ({ curve: _curve, details: _details, taskSummary: _tasks, nodeChart: _chart, evidence: _evidence, ...run }) =>
        run,
    ),
  };
  write('results.json', `${JSON.stringify(record, null, 2)}\n`);
  for (const [file, text] of Object.entries(csvFiles(results, comparisons))) write(file, text);
  if (results.some(({ taskSummary }) => taskSummary)) write('outcomes.csv', outcomesCsv(results));
  const blocks = [...cases].flatMap(([prefix, runs]) =>
    caseBlocks(
      experiment,
      runs,
      comparisons.filter((each) => caseName(each) === prefix),
    ),
  );
  for (const block of blocks) if (block.kind === 'plot') write(block.file, block.svg);
  return blocks;
}

function caseBlocks(experiment: Study, runs: readonly RunResult[], comparisons: readonly Comparison[]): Block[] {
  const { spec, points } = experiment;
  const first = runs[0] as RunResult;
  const { caveats, logged } = inputsOf(experiment, runs);
  const plot = (name: string, drawn: Plot): Block => ({
    kind: 'plot',
    file: `${caseName(first)}_${name}.svg`,
    ...drawn,
  });
  const find = (metric: MetricName): Comparison | undefined => comparisons.find((each) => each.metric === metric);
  const warningsOf = (names: readonly MetricName[]): string[] => [
    ...new Set(names.flatMap((metric) => find(metric)?.warnings ?? [])),
  ];
  const notesOn = (names: readonly MetricName[]): string[] => [
    ...caveats,
    ...warningsOf(names).map((warning) => `Warning: ${warning}`),
  ];
  const shown = shownMetrics(experiment, runs);
  const withWaits = logged.filter(({ taskSummary }) => taskSummary !== undefined);
  const blocks: Block[] = [
    { kind: 'heading', text: caseTitle(first) },
    ...differingSettings(experiment, runs),
    ...fidelityBlocks(runs, logged),
    plot('curve', curvePlot([...runs, ...withWaits], notesOn(['unavailability']), spec.logScale)),
    ...taskTables(runs, logged),
  ];
  for (const metric of shown) {
    const comparison = find(metric);
    if (comparison === undefined) {
      blocks.push({ kind: 'remark', text: unknownText(metric, runs), answers: metric });
      continue;
    }
    const drawn =
      spec.sweep === undefined || points === undefined
        ? comparisonPlot(comparison, runs, notesOn([metric]), spec.logScale, logged)
        : sweepPlot(comparison, spec.sweep.setting, points, notesOn([metric]), spec.logScale);
    blocks.push({ ...comparisonTable(comparison), answers: metric }, { ...plot(metric, drawn), answers: metric });
    const unknown = comparison.verdicts.flatMap((verdict) => verdict.unknown);
    const lacking = runs.filter(({ policy }) => unknown.includes(policy));
    if (lacking.length > 0) blocks.push({ kind: 'remark', text: unknownText(metric, lacking), answers: metric });
  }
  if (splitsTime(runs)) blocks.push(timeTable(runs), plot('time', timePlot(runs, caveats)));
  const axes = tradeoffAxes(experiment, shown);
  const [across, up] = withSharedPolicies(axes.map(find));
  if (across !== undefined && up !== undefined && across.policies.length > 1) {
    blocks.push(
      tradeoffTable(across, up),
      plot('tradeoff', tradeoffPlot(across, up, points, notesOn(axes), spec.logScale)),
    );
  } else if (spec.sweep?.tradeoff) {
    const text = `No trade-off between ${axes.join(' and ')} applies here; name two metrics in sweep.tradeoff.`;
    blocks.push({ kind: 'remark', text });
  }
  const chart = nodesPlot(runs);
  if (chart !== null) blocks.push(plot('nodes', chart));
  const warnings = [...warningsOf([...shown, ...axes]), ...policyWarnings(runs)];
  return [...blocks, ...warnings.map((text): Block => ({ kind: 'warning', text }))];
}

function shownMetrics(experiment: Study, runs: readonly RunResult[]): readonly MetricName[] {
  const fill = 'scenarios' in experiment ? undefined : experiment.workloads.get(runs[0]?.workload ?? '')?.fill;
  return experiment.spec.metrics ?? (fill === undefined ? usualMetrics(runs) : [`${fill.resource}Allocated` as const]);
}

function inputsOf(experiment: Study, runs: readonly RunResult[]): { caveats: string[]; logged: RunResult[] } {
  if ('scenarios' in experiment) return { caveats: [], logged: [] };
  const { failures } = runs[0] as RunResult;
  return {
    caveats: experiment.spec.failures[failures]?.trace?.format === 'lanl' ? [syntheticDomainsNote] : [],
    logged: loggedResults(experiment, runs),
  };
}

function tradeoffAxes({ spec: { sweep } }: Study, shown: readonly MetricName[]): readonly MetricName[] {
  if (sweep?.tradeoff === null) return [];
  return sweep?.tradeoff ?? (shown.includes('needlessEvictions') ? ['needlessEvictions', 'downtime'] : []);
}

const policyWarnings = (runs: readonly RunResult[]): string[] =>
  [...Map.groupBy(runs, (run) => run.policy)].flatMap(([policy, own]) => {
    const { seed, warnings = [] } = own.find((run) => run.warnings !== undefined) ?? {};
    return [
      ...outcomeWarnings(own).map((warning) => `policy ${policy}: ${warning}`),
      ...warnings.map((warning) => `policy ${policy}, seed ${seed}: ${warning}`),
    ];
  });

/** A trade-off pairs the policies by their position, and a metric may leave some out. */
function withSharedPolicies(comparisons: readonly (Comparison | undefined)[]): (Comparison | undefined)[] {
  const isShared = ({ policy }: { policy: string }): boolean =>
    comparisons.every((each) => each?.policies.some((one) => one.policy === policy));
  return comparisons.map((each) => each && { ...each, policies: each.policies.filter(isShared) });
}

/**
 * The metrics to show by default. Those for failover, priorities, applications, usage and tasks appear only if the runs
 * produced them.
 */
function usualMetrics(runs: readonly RunResult[]): MetricName[] {
  const has = (metric: MetricName): boolean => runs.some(({ metrics }) => metric in metrics);
  // If these two are unknown, the reader has to learn why.
  const applies = (metric: MetricName): boolean =>
    has(metric === 'waitingTime' || metric === 'completionTime' ? 'tasksCompleted' : metric);
  const extras = (
    [
      'preemptions',
      'priorityDowntime',
      'applicationsServed',
      'cpuShortage',
      'memoryShortage',
      'tasksCompleted',
      'waitingTime',
      'completionTime',
      'boundedSlowdown',
      'workLost',
      'slownessLoss',
      'ettr',
      'timeUseful',
    ] as const
  ).filter(applies);
  if (has('tasksCompleted') && !has('downtime')) return extras;
  const hasNeedless = runs.some(({ metrics }) => (metrics.needlessEvictions ?? 0) > 0);
  return ['unavailability', 'downtime', ...(hasNeedless ? (['needlessEvictions'] as const) : []), ...extras];
}

export const describeInputs = (study: Study): string =>
  [`${study.name}: ${plural(study.runs.length, 'run')}`, ...inputLines(study)].map(printable).join('\n');

/** What was read, and what was left out. */
export const inputLines = ({ traces, notes }: Study): string[] => [
  ...traces.flatMap(({ file, sha256, rowsUsed, leftOut }) => [
    `Read ${plural(rowsUsed, 'row')} of ${file} (sha256 ${sha256})`,
    ...leftOut.map(({ rows, reason }) => `  left out ${plural(rows, 'row')}: ${reason}`),
  ]),
  ...notes.map((note) => `Note: ${note}`),
];
