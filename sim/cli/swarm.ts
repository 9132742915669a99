// `sim swarm`: many seeds in worker processes, with progress, and a count of failures by oracle at the end.

import { join } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { BadInput, provenance, writeArtefact } from '../world/artefact.ts';
import type { Provenance } from '../world/artefact.ts';
import { marks } from '../world/check/marks.ts';
import type { MarkCounts, MarkName } from '../world/check/marks.ts';
import { openRecord } from '../swarm/search/record.ts';
import type { CampaignRecord } from '../swarm/search/record.ts';
import { lossesInRowMax, runSwarm } from '../swarm/search/swarm.ts';
import type { Failure, Progress, SeedResult, SwarmResult } from '../swarm/search/swarm.ts';
import { launchWith } from '../swarm/mutants/launch.ts';
import { startWorker } from '../swarm/search/worker.ts';
import { draw, drawFlags, drawText, integer, range, seedText, workersOption } from './options.ts';
import type { DrawFlags } from './options.ts';
import { bar, createProgressLine, durationText } from './progress.ts';
import type { ProgressLine } from './progress.ts';

export interface SwarmFlags extends DrawFlags {
  readonly seeds: readonly [number, number];
  readonly jobs: number;
  readonly keepGoing?: boolean;
  readonly saveFailures?: string;
  readonly marks?: boolean;
  readonly record?: string;
  readonly quieter?: string;
  readonly shards?: number;
  readonly shard?: number;
}

/** Where an Indexed Job says which part a pod is. */
export const partVariable = 'JOB_COMPLETION_INDEX';
/** Of a campaign. */
export const partsMax = 100_000;
/** As shells have it: 128 and the number of SIGINT. */
const interruptedCode = 130;
/** Of a failure's message, what is printed at once. */
const messageLinesMax = 6;
/** Of seeds on record, what is named. */
const rangesShownMax = 10;
/** Without a terminal, a line each so many seeds. */
const plainEvery = 100;

export function swarmCommand(): Command {
  return drawFlags(new Command('swarm')
    .description('run many seeds and count the failures of each check')
    .requiredOption('--seeds <a..b>', 'range of seeds, inclusive', range)
    .option(...workersOption)
    .option('--keep-going', 'continue after a failure')
    .option('--save-failures <dir>', 'save each failed run as DIR/seed-N.json'))
    .option('--marks', 'count rare states, and fail if one was never reached (with --shards, see `sim collect`)')
    .option('--record <file>', 'record passed seeds in this file, and skip them next time')
    .option('--quieter <why>', 'keep the record after checks were only relaxed; give the reason', reason)
    .option('--shards <n>', 'run only one of N equal shards of the seeds', integer(1, partsMax))
    .option('--shard <k>', `which shard, from 0 (default: $${partVariable})`, part)
    .action(swarm);
}

function part(text: string): number {
  const n = Number(text);
  if (text === '' || !Number.isInteger(n) || n < 0) throw new InvalidArgumentError('It must be 0 or more.');
  return n;
}

function reason(text: string): string {
  if (text.trim() === '') throw new InvalidArgumentError('Give a reason.');
  return text;
}

export async function swarm(flags: SwarmFlags): Promise<void> {
  if (flags.quieter !== undefined && flags.record === undefined) {
    throw new BadInput('--quieter needs --record');
  }
  const startedMs = performance.now();
  const [from, to] = partOf(flags, process.env[partVariable]);
  const progress = createProgressLine();
  const record = flags.record === undefined ? null : openRecord(flags.record, drawText(flags), flags.quieter);
  if (record?.outdated === true) {
    console.log(`${flags.record} was recorded with different code, packages, Node or options; starting over`);
  }
  const of = to - from + 1 - countOf(record?.passed() ?? [], from, to);
  const origin = provenance(), launch = await launchWith(flags.mutant ?? null);
  const interruption = new AbortController();
  // What was counted by then is worth knowing.
  process.once('SIGINT', () => interruption.abort());
  const result = await runSwarm({
    seeds: seedsBetween(from, to, record), of, workers: flags.jobs,
    keepGoing: flags.keepGoing === true, canary: flags.canary ?? null, draw: (seed) => draw(seed, flags),
    startWorker: () => startWorker({ launch }), signal: interruption.signal,
    onResult(each, sums) {
      if (each.failure !== null) {
        progress.print(failureText(each.seed, each.failure, flags));
        saveFailure(each, flags, origin, progress);
      } else if (each.outcome !== null) record?.add(each.seed, each.outcome);
      progress.show(...progressText(sums, performance.now() - startedMs));
    },
  });
  progress.end();
  console.log(sumsText(result, of, performance.now() - startedMs));
  if (record !== null) console.log(recordText(record));
  const reached = record?.marks() ?? result.marks;
  const missed = flags.marks === true && flags.shards === undefined ? neverReached(reached) : [];
  if (flags.marks === true) console.log(marksText(reached));
  const failed = result.failures.size > 0 || missed.length > 0;
  process.exitCode = failed ? 1 : interruption.signal.aborted ? interruptedCode : 0;
}

/** The seeds of this part; there may be none, where there are fewer seeds than parts. */
export function partOf(
  { seeds: [from, to], shards: parts, shard: chosen }: Pick<SwarmFlags, 'seeds' | 'shards' | 'shard'>,
  variable: string | undefined,
): readonly [number, number] {
  if (parts === undefined) {
    if (chosen !== undefined) throw new BadInput('--shard needs --shards');
    return [from, to];
  }
  const index = chosen ?? (variable === undefined || variable === '' ? NaN : Number(variable));
  if (!Number.isInteger(index) || index < 0 || index >= parts) {
    throw new BadInput(`--shards ${parts} needs --shard, or ${partVariable} in the environment, `
      + `from 0 to ${parts - 1}; it is ${chosen ?? variable ?? 'not set'}`);
  }
  const count = to - from + 1, start = (k: number): number => from + Math.floor(count * k / parts);
  return [start(index), start(index + 1) - 1];
}

/** Those that are not on record yet. */
function* seedsBetween(from: number, to: number, record: CampaignRecord | null): Iterable<number> {
  for (let seed = from; seed <= to; seed += 1) if (record?.has(seed) !== true) yield seed;
}

/** Of the seeds in the ranges, how many lie between these. */
const countOf = (ranges: ReturnType<CampaignRecord['passed']>, from = 0, to = Infinity): number =>
  ranges.reduce((sum, [a, b]) => sum + Math.max(0, Math.min(b, to) - Math.max(a, from) + 1), 0);

export function recordText(record: CampaignRecord): string {
  const ranges = record.passed(), count = countOf(ranges);
  const shown = ranges.slice(0, rangesShownMax).map(([from, to]) => from === to ? from : `${from}..${to}`);
  const more = ranges.length > rangesShownMax ? ` and ${ranges.length - rangesShownMax} ranges more` : '';
  return `on record for this code: ${count} seeds passed${count === 0 ? '' : `: ${shown.join(' ')}${more}`}`;
}

function saveFailure(
  { seed, plan, outcome, failure }: SeedResult, { saveFailures, canary, mutant }: SwarmFlags,
  origin: Provenance, progress: ProgressLine,
): void {
  if (saveFailures === undefined || failure === null) return;
  const file = join(saveFailures, `seed-${seed}.json`);
  // Of a run whose worker was lost, the plan is all there is.
  writeArtefact(file, {
    plan, canary: canary ?? null, mutant: mutant ?? null, violation: outcome?.violation ?? null,
    hash: outcome?.hash ?? '',
  }, origin);
  progress.print(`  saved: ${file}`);
}

function failureText(seed: number, { by, message, atMs }: Failure, flags: DrawFlags): string {
  const at = atMs === null ? '' : ` at ${(atMs / 1000).toFixed(3)} s`;
  const lines = message.split('\n').slice(0, messageLinesMax);
  return `seed ${seed}: ${by}${at}: ${lines.join('\n')}\n`
    + `  again: sim run ${seedText(seed, flags)} --trace`;
}

function progressText(
  { done, of, failed, simulatedMs }: Progress, elapsedMs: number,
): [string, string | null] {
  const line = `${done} of ${of} seeds, ${failed} failed`;
  const speed = Math.round(simulatedMs / Math.max(1, elapsedMs));
  const left = durationText(elapsedMs / done * (of - done));
  return [`${bar(done, of)} ${line} · ${speed}× · ${left} left`, done % plainEvery === 0 ? line : null];
}

const allMarks = Object.keys(marks).sort() as MarkName[];

export const neverReached = (counts: MarkCounts): MarkName[] =>
  allMarks.filter((name) => (counts[name] ?? 0) === 0);

/** How often each rare state was reached, those that never were last, with what they are. */
export function marksText(counts: MarkCounts): string {
  const missed = neverReached(counts), reached = allMarks.filter((name) => !missed.includes(name));
  return [
    `${reached.length} of ${allMarks.length} marks reached`,
    ...reached.map((name) => `${String(counts[name]).padStart(9)}  ${name}`),
    ...missed.map((name) => `    never  ${name}: ${marks[name]}`),
  ].join('\n');
}

export function sumsText(
  { done, failures, simulatedMs, events, excuses, lost }: Omit<SwarmResult, 'marks'>, of: number,
  elapsedMs: number,
): string {
  const failed = [...failures.values()].reduce((sum, seeds) => sum + seeds.length, 0);
  const speed = Math.round(simulatedMs / Math.max(1, elapsedMs));
  return [
    ...lost ? [`the last ${lossesInRowMax} seeds hung or crashed, so the swarm stopped`] : [],
    ...[...failures].sort(([a], [b]) => (a < b ? -1 : 1)).map(([oracle, seeds]) =>
      `${oracle}: ${seeds.length}, seeds ${seeds.join(' ')}`),
    `${done}${done < of ? ` of ${of}` : ''} seeds, ${failed} failed, `
    + `${Math.round(simulatedMs / 60_000)} minutes simulated in ${durationText(elapsedMs)} `
    + `(${speed}× real time), ${events} events`,
    ...Object.entries(excuses).sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1)).map(([name, seeds]) =>
      `excused in ${seeds} of ${done} seeds: ${name}`),
  ].join('\n');
}
