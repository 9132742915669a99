// What the `shoal lab` commands do. Results go to standard output and progress to standard error.

import { createInterface } from 'node:readline';
import { stringify } from 'yaml';
import { z } from 'zod';
import { BadInput } from '../world/artefact.ts';
import { loadExperiment } from '../lab/experiment/load.ts';
import { writeLogStudy } from '../lab/experiment/log-study.ts';
import type { LogFlags } from '../lab/experiment/log-study.ts';
import { loadStudy } from '../lab/experiment/study.ts';
import type { Study } from '../lab/experiment/study.ts';
import { jobFor } from '../lab/job.ts';
import type { JobOptions } from '../lab/job.ts';
import { experimentSchema } from '../lab/model/schema.ts';
import { executeAll } from '../lab/pool.ts';
import { describeInputs, inputLines, writeResults } from '../lab/report.ts';
import { reportText } from '../lab/results/blocks.ts';
import type { Run } from '../lab/results/compare.ts';
import { writeDetails } from '../lab/results/details.ts';
import { refuseForeignTables, setAsideEarlier } from '../lab/results/earlier.ts';
import { studyPage } from '../lab/report/page.ts';
import { codeOfRuns, forgetOutdated, noteCode } from '../lab/reuse.ts';
import { forgetResult, parseResult, savedResult, saveResult } from '../lab/results/store.ts';
import { compareRankings, fullRun } from '../lab/verify/verify.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { writePage } from './outputs.ts';
import { bar, createProgressLine, durationText } from './progress.ts';

interface Flags {
  readonly data?: string;
  readonly out?: string;
  readonly jobs: number;
  readonly fresh?: boolean;
  readonly page?: string;
}

const interruptedStatus = 130,
  redrawMs = 1_000;
/**
 * How often a progress line is printed when the output isn't a terminal, so that a long run doesn't look like a hang.
 */
const reminderMs = 30_000;

const outOf = ({ name }: Study, { out }: Flags): string => out ?? `${name}-results`;

export async function run(file: string, flags: Flags & LogFlags): Promise<void> {
  const ofLog = writeLogStudy(file, flags);
  if (ofLog === null) return runStudy(await loadStudy(file, flags.data), flags);
  const study = loadExperiment(ofLog.file);
  await runStudy({ ...study, notes: [...study.notes, ...ofLog.notes] }, { ...flags, out: ofLog.out });
  console.log(`\nTo add failures or your own policy, edit this study and pass it to \`shoal lab\`.\n`);
  console.log(`# ${printable(ofLog.file)}\n${study.source.trimEnd()}`);
}

async function runStudy(experiment: Study, flags: Flags): Promise<void> {
  console.log(describeInputs(experiment));
  const dir = outOf(experiment, flags);
  await executeMissing(experiment, experiment.runs, flags);
  report(experiment, dir, flags.page);
}

export async function verify(file: string, flags: Flags & { readonly seeds: Seeds }): Promise<void> {
  const experiment = loadExperiment(file, flags.data),
    dir = outOf(experiment, flags);
  const seeds = chooseSeeds(experiment.spec.seeds, flags.seeds),
    own = experiment.runs.filter(({ seed }) => seeds.includes(seed));
  const full = own.map((each) => fullRun(experiment, each));
  console.log(
    `${experiment.name}: ${plural(own.length, 'run')} in the lab and the full simulator, ${plural(seeds.length, 'seed')}`,
  );
  await executeMissing(experiment, [...own, ...full], flags);
  const [fast = [], slow = []] = [own, full].map((runs) => runs.flatMap((each) => savedResult(dir, each) ?? []));
  const { text, agree } = compareRankings(fast, slow, experiment.spec.metrics);
  console.log(
    `\n${text}\n\n${agree ? 'The rankings agree.' : 'The rankings differ. With few outages, try more --seeds.'}`,
  );
  if (!agree) process.exitCode = 1;
}

/** A count of the first seeds, or a range. */
export type Seeds = number | readonly [number, number];

function chooseSeeds(all: readonly number[], wanted: Seeds): number[] {
  if (typeof wanted === 'number') return all.slice(0, wanted);
  const [from, to] = wanted;
  const seeds = all.filter((seed) => seed >= from && seed <= to);
  if (seeds.length === 0) throw new BadInput(`the study has no seed from ${from} to ${to}; see its "seeds"`);
  return seeds;
}

async function executeMissing(experiment: Study, runs: readonly Run[], flags: Flags): Promise<void> {
  const dir = outOf(experiment, flags);
  if (flags.fresh === true) for (const each of runs) forgetResult(dir, each);
  const code = codeOfRuns(experiment, runs);
  forgetOutdated(dir, runs, code);
  const missing = runs.filter((each) => savedResult(dir, each) === null),
    reused = runs.length - missing.length;
  if (reused > 0) console.error(`Reusing ${plural(reused, 'finished run')} from ${dir}`);
  const progress = createProgressLine(process.stderr),
    startMs = performance.now();
  let executed = 0;
  function show(isNews: boolean): void {
    const elapsedMs = performance.now() - startMs,
      left = missing.length - executed;
    const estimate = executed === 0 || left === 0 ? '' : `, about ${durationText((elapsedMs / executed) * left)} left`;
    const text = `${reused + executed}/${runs.length} runs, ${durationText(elapsedMs)}${estimate}`;
    progress.show(`${bar(reused + executed, runs.length)} ${text}`, isNews ? text : null);
  }
  process.once('SIGINT', () => {
    progress.print(`Interrupted with ${reused + executed} of ${runs.length} runs saved. Run again to resume.`);
    process.exit(interruptedStatus);
  });
  const redraw = setInterval(show, redrawMs, false);
  const reminder = setInterval(show, reminderMs, true);
  await executeAll(experiment, missing, flags.jobs, (result) => {
    saveResult(dir, result);
    executed += 1;
    show(executed % Math.ceil(missing.length / 10) === 0);
  }).finally(() => {
    clearInterval(redraw);
    clearInterval(reminder);
    progress.end();
  });
  noteCode(dir, code, 'finished');
}

export function job(file: string, flags: Flags & JobOptions): void {
  const { name, objects } = jobFor(loadExperiment(file, flags.data), flags);
  process.stdout.write(objects.map((object) => stringify(object, { version: '1.1', lineWidth: 0 })).join('---\n'));
  console.error(`When it completes, pipe \`kubectl logs -l job-name=${name} --tail=-1\` into \`shoal lab collect\`.`);
}

export async function shard(file: string, flags: Flags & { index: number; shards: number }): Promise<void> {
  if (flags.index >= flags.shards) throw new BadInput('--index counts from 0, so it must be less than --shards');
  const experiment = await loadStudy(file, flags.data);
  const share = experiment.runs.filter((_, at) => at % flags.shards === flags.index);
  await executeAll(experiment, share, flags.jobs, (result) => console.log(JSON.stringify(result)));
}

export async function collect(file: string, flags: Flags): Promise<void> {
  if (process.stdin.isTTY) throw new BadInput('pipe the output of the shards into this command');
  const experiment = await loadStudy(file, flags.data),
    dir = outOf(experiment, flags);
  const runs = new Map(experiment.runs.map((each) => [each.id, each]));
  console.log(describeInputs(experiment));
  // The runs that no shard delivers may be finished here, as after an interruption.
  const code = codeOfRuns(experiment, experiment.runs);
  forgetOutdated(dir, experiment.runs, code);
  let foreign = 0;
  for await (const line of createInterface({ input: process.stdin })) {
    const result = parseResult(line);
    if (result === null) continue;
    if (runs.has(result.id)) saveResult(dir, { ...result, ...runs.get(result.id) });
    else foreign += 1;
  }
  if (foreign > 0) console.error(`Skipped ${plural(foreign, 'result')} from other inputs or another version of Shoal`);
  report(experiment, dir, flags.page);
  noteCode(dir, code, 'finished');
}

export function schema(): void {
  console.log(JSON.stringify(z.toJSONSchema(experimentSchema, { io: 'input', target: 'draft-7' }), null, 2));
}

function report(experiment: Study, dir: string, page: string | undefined): void {
  const { runs } = experiment,
    results = runs.flatMap((each) => {
      const result = savedResult(dir, each);
      return result === null ? [] : { ...result, details: undefined };
    });
  if (results.length < runs.length) {
    throw new BadInput(
      `only ${results.length} of ${runs.length} runs have a result; ` +
        'collect the other shards, or finish them here with `shoal lab run`',
    );
  }
  refuseForeignTables(dir);
  const earlier = setAsideEarlier(dir, runs);
  if (earlier !== null) console.error(`Moved the tables and plots of other inputs to ${earlier}`);
  writeDetails(runs, dir);
  const blocks = writeResults(experiment, results, dir);
  console.log(`\n${reportText(blocks)}\n\nTables and plots are in ${dir}`);
  if (page !== undefined) writePage(page, studyPage(experiment, inputLines(experiment), blocks));
}
