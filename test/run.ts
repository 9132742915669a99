// Runs the test files, alone or in batches, a few at a time. It prints a line for each that passes and the whole output
// of each that fails, and ends with what was skipped and `N passed, N failed, N skipped`.
//
//     node test/run.ts [--only WORD]… [--skip WORD]…   WORD: a part of the file's path
//     node test/run.ts --tier basic|hosts              what `npm test` or `npm run test:hosts` runs
//     node test/run.ts --serial                        one job at a time
//     node test/run.ts --quick                         the structure and most unit tests, in about a minute
//     node test/run.ts --rewrite                       redraws the transcripts: only the files that hold some
//
// As root, SHOAL_TEST_USER=NAME also runs the files whose behaviour depends on root as that user.
// With SHOAL_PROGRAMS=required, a test that is skipped for a missing program fails.

import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { createReport } from './runner/report.ts';
import { runJob } from './runner/job.ts';
import { runAll } from './runner/schedule.ts';
import { jobsFor } from './runner/plan.ts';
import { otherTierHint, tierOf, tiers } from './runner/tiers.ts';

const words = { type: 'string', multiple: true, default: [] };
const flag = { type: 'boolean' };
const { only, skip, tier, serial, quick, rewrite } = parseArgs({
  options: { only: words, skip: words, tier: { type: 'string' }, serial: flag, quick: flag, rewrite: flag },
}).values;
if (tier !== undefined && !tiers.includes(tier)) {
  console.error(`no tier is named "${tier}"; there are: ${tiers.join(', ')}`);
  process.exit(2);
}
if (rewrite) process.env['REWRITE'] = '1';

const isQuick = (file) => /^test\/(tidy|unit\/)/.test(file) && !/random|fuzz|process-runtime|command-line/.test(file);
const files = globSync('test/**/*.test.ts').sort()
  .filter((file) => !rewrite || /\b(t|laterT)ranscripts\(/.test(readFileSync(file, 'utf8')))
  .filter((file) => tier === undefined || tierOf(file) === tier)
  .filter((file) => !quick || isQuick(file))
  .filter((file) => only.length === 0 || only.some((word) => file.includes(word)))
  .filter((file) => !skip.some((word) => file.includes(word)));

// Builds the command's bundle once, and not within the time limit of a test.
spawnSync(process.execPath, ['runtime/cli/shoal.ts', '--version']);
const jobs = jobsFor(files, process.env['SHOAL_TEST_USER']), report = createReport(jobs);
const run = async (job, slot) => report.add(job, await runJob(job, slot));
// Alone, a simulation has no peers to yield to, and needs no low priority.
if (serial) for (const job of jobs) await run({ ...job, kind: 'light' }, 0);
else await runAll(jobs, run);
const passed = report.finish();
if (tier === 'basic') console.log(otherTierHint);
process.exit(passed ? 0 : 1);
