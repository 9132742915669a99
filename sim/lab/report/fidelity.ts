// Says how far a replay is from what its log records, and what the replay leaves out.

import type { MetricName } from '../model/metrics.ts';
import { sizeClassName } from '../model/outcomes.ts';
import { table } from '../results/blocks.ts';
import type { Block } from '../results/blocks.ts';
import type { RunResult } from '../results/compare.ts';
import { meanOf } from '../results/statistics.ts';
import { meanText } from '../results/task-tables.ts';

type Runs = readonly RunResult[];

/** Two values are unlike if one is this many times the other. */
const unlikeFactor = 1.25;
/** Sizes differ more by chance, because they have fewer jobs. */
const unlikeSizesFactor = 4;
/** A real scheduler takes about this long to start a job that fits, so a smaller gap in seconds means nothing. */
const waitGapMin = 60;
/** In percentage points. */
const lossGapMin = 1;

const notModelled =
  "The replay doesn't model partitions, quotas, fair share, priorities, dependencies or reservations, nor users who react to their waits.";

/** None if any run lacks the metric. */
function valuesOf(runs: Runs, metric: MetricName): number[] {
  const values = runs.map(({ metrics }) => metrics[metric]);
  return values.every((value) => value !== undefined) ? values : [];
}

const areUnlike = (a: number, b: number, gapMin: number): boolean =>
  Math.abs(a - b) > gapMin && Math.max(a, b) > unlikeFactor * Math.min(a, b);

/** `runs` are those of one case. */
export function fidelityBlocks(runs: Runs, logged: Runs): Block[] {
  if (logged.length === 0) return [];
  const byPolicy = [...Map.groupBy(runs, ({ policy }) => policy).values()];
  const loggedWait = meanOf(valuesOf(logged, 'waitingTime'));
  const rows = [logged, ...byPolicy].map((own) => {
    const waits = valuesOf(own, 'waitingTime');
    const share = (100 * meanOf(waits)) / loggedWait;
    const shareText = own !== logged && Number.isFinite(share) ? `${share.toFixed(0)}%` : '';
    return [own[0]?.policy ?? '', meanText(waits), shareText, meanText(valuesOf(own, 'workLost'))];
  });
  const header = ['POLICY', 'MEAN WAIT (s)', "OF THE LOG'S", 'WORK LOST (%)'];
  const warnings = [...waitWarnings(byPolicy, logged), ...lossWarnings(byPolicy, logged)];
  return [
    table('The replay beside its log', [header, ...rows], notModelled),
    ...warnings.map((text): Block => ({ kind: 'warning', text })),
  ];
}

/** The policy whose mean is closest to the log's. Undefined if either is unknown. */
function nearest(
  byPolicy: readonly Runs[],
  logged: Runs,
  metric: MetricName,
): { runs: Runs; own: number; real: number } | undefined {
  const real = meanOf(valuesOf(logged, metric));
  return byPolicy
    .map((runs) => ({ runs, own: meanOf(valuesOf(runs, metric)), real }))
    .filter(({ own }) => Number.isFinite(own - real))
    .sort((a, b) => Math.abs(a.own - real) - Math.abs(b.own - real))[0];
}

function waitWarnings(byPolicy: readonly Runs[], logged: Runs): string[] {
  const best = nearest(byPolicy, logged, 'waitingTime');
  if (best === undefined) return [];
  const { runs, own, real } = best;
  if (!areUnlike(own, real, waitGapMin)) return sizeWarnings(runs, logged);
  return [
    `No policy comes near the log's mean wait of ${meanText([real])} s. The nearest is ${runs[0]?.policy}, with ${meanText([own])} s. ` +
      'Compare the policies with each other, and take no wait as a forecast for the real cluster.',
    ...sizeWarnings(runs, logged),
  ];
}

function sizeWarnings(runs: Runs, logged: Runs): string[] {
  const groupsOf = (some: Runs) => some.flatMap(({ taskSummary }) => taskSummary?.groups ?? []);
  const classes = groupsOf(logged).flatMap(({ sizeClass }) => sizeClass ?? []);
  const smallest = Math.min(...classes);
  const largest = Math.max(...classes);
  const waitOf = (some: Runs, wanted: number): number =>
    meanOf(groupsOf(some).flatMap(({ sizeClass, wait }) => (sizeClass === wanted ? (wait?.mean ?? Number.NaN) : [])));
  const ratioOf = (some: Runs): number => (waitOf(some, largest) + waitGapMin) / (waitOf(some, smallest) + waitGapMin);
  const factor = ratioOf(runs) / ratioOf(logged);
  if (!(Math.max(factor, 1 / factor) > unlikeSizesFactor)) return [];
  const pair = (some: Runs): string =>
    [largest, smallest].map((each) => `${meanText([waitOf(some, each)])} s`).join(' and ');
  return [
    `The replay favours other sizes than the real scheduler did. Jobs of size ${sizeClassName(largest)} and of size ${sizeClassName(smallest)} ` +
      `waited ${pair(logged)} in the log, but ${pair(runs)} under ${runs[0]?.policy}.`,
  ];
}

function lossWarnings(byPolicy: readonly Runs[], logged: Runs): string[] {
  const best = nearest(byPolicy, logged, 'workLost');
  if (best === undefined || !areUnlike(best.own, best.real, lossGapMin)) return [];
  return [
    `The log lost ${meanText([best.real])}% of its running time to NODE_FAIL, preemption and requeueing, and the nearest policy ${meanText([best.own])}%. ` +
      "The replay loses work only to the study's failures, and its jobs may be on other nodes when those strike.",
  ];
}
