// Runs the test files, alone or in batches, a few at a time. It prints a line for each that passes and the whole output
// of each that fails, and ends with what was skipped and `N passed, N failed, N skipped`.
//
//     node test/run.ts [--only WORD]… [--skip WORD]…   WORD: a part of the file's path
//     node test/run.ts --tier basic|hosts              what `npm test` or `npm run test:hosts` runs
//     node test/run.ts --serial                        one job at a time
//     node test/run.ts --quick                         the structure and most unit tests, in about a minute
//     node test/run.ts --rewrite                       redraws the transcripts: only the files that hold some
//     node test/run.ts --changed BASE                  the files that a change since that commit can affect
//     node test/run.ts --resume                        skips the jobs that have passed on the same tree
//     node test/run.ts --shard K/N                     one of N parts that take about equally long
//     node test/run.ts --save-times                    runs nothing; saves the recorded times for fresh checkouts
//
// As root, SHOAL_TEST_USER=NAME also runs the files whose behaviour depends on root as that user.
// With SHOAL_PROGRAMS=required, a test that is skipped for a missing program fails.

import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { affectedTests, changedSince, readSources } from './runner/changed.ts';
import { costSeconds, parseShard, saveTimes, shardOf, slowestFirst, usualSeconds } from './runner/order.ts';
import { openRecords, recordsFile, treeHash } from './runner/records.ts';
import { prepareRelease } from './runner/shared-release.ts';
import { createReport } from './runner/report.ts';
import { runJob } from './runner/job.ts';
import { runAll } from './runner/schedule.ts';
import { jobsFor } from './runner/plan.ts';
import { otherTierHint, tierOf, tiers } from './runner/tiers.ts';

const words = { type: 'string', multiple: true, default: [] };
const flag = { type: 'boolean' };
const text = { type: 'string' };
const { only, skip, tier, serial, quick, rewrite, changed, resume, shard, 'save-times': savesTimes } = parseArgs({
  options: {
    only: words, skip: words, tier: text, serial: flag, quick: flag, rewrite: flag,
    changed: text, resume: flag, shard: text, 'save-times': flag,
  },
}).values;
if (tier !== undefined && !tiers.includes(tier)) refuse(`no tier is named "${tier}"; there are: ${tiers.join(', ')}`);
if (shard !== undefined && parseShard(shard) === null) refuse(`--shard takes K/N, such as 1/3, and not "${shard}"`);
if (rewrite) process.env['REWRITE'] = '1';
// tsc, esbuild, kubectl, Helm and Docker are Go programs, which finish sooner with fewer garbage collections.
process.env['GOGC'] = '300';

const isQuick = (file) => /^test\/(tidy|unit\/)/.test(file) && !/random|fuzz|process-runtime|command-line/.test(file);
const files = affected(globSync('test/**/*.test.ts').sort())
  .filter((file) => !rewrite || /\b((t|laterT)ranscripts|followPages?)\(/.test(readFileSync(file, 'utf8')))
  .filter((file) => tier === undefined || tierOf(file) === tier)
  .filter((file) => !quick || isQuick(file))
  .filter((file) => only.length === 0 || only.some((word) => file.includes(word)))
  .filter((file) => !skip.some((word) => file.includes(word)));

const records = openRecords(recordsFile, treeHash());
const secondsOf = (job) => records.last(job) ? costSeconds(job, records.last(job)) : usualSeconds(job);
// No batch spans two tiers, so a job and its recorded time are the same with and without --tier.
const planned = tiers.flatMap((each) =>
  jobsFor(files.filter((file) => tierOf(file) === each), process.env['SHOAL_TEST_USER']));
if (savesTimes) {
  saveTimes(planned, secondsOf);
  process.exit(0);
}
const all = shard === undefined ? planned : shardOf(planned, parseShard(shard));
const done = resume ? all.filter(records.passed) : [];
// The type check starts first, because its errors explain many other failures.
const jobs = slowestFirst(all.filter((job) => !done.includes(job)),
  (job) => job.files.includes('test/types.test.ts') ? Infinity : secondsOf(job));

// Builds the command's bundle once, and not within the time limit of a test.
spawnSync(process.execPath, ['runtime/cli/shoal.ts', '--version']);
const report = createReport(all);
for (const job of done) report.add(job, { ...records.passed(job), isEarlier: true });
async function run(job, slot) {
  await prepareRelease(job);
  const result = await runJob(job, slot);
  records.add(job, result);
  report.add(job, result);
}
// Alone, a simulation has no peers to yield to, and needs no low priority.
if (serial) for (const job of jobs) await run({ ...job, kind: 'light' }, 0);
else await runAll(jobs, run);
const passed = report.finish();
if (tier === 'basic') console.log(otherTierHint);
process.exit(passed ? 0 : 1);

function affected(tests) {
  try {
    return changed === undefined ? tests : affectedTests(tests, changedSince(changed), readSources());
  } catch (error) {
    refuse(`--changed ${changed}: ${error.message}`);
  }
}

function refuse(message) {
  console.error(message);
  process.exit(2);
}
