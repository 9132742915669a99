// The simulator's half of `shoal check`. The command line passes its flags as JSON, and leaves standard input for `-f -`.

import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { checkManifests } from '../check/check.ts';
import type { CheckOptions } from '../check/check.ts';
import { checkJunit, checkSarif } from '../check/ci-formats.ts';
import { checkPage, checkText } from '../check/output.ts';
import { check } from '../scenario/file/read.ts';
import { positiveDuration } from '../scenario/file/values.ts';
import { BadInput } from '../world/artefact.ts';
import { checkPageName, writePage } from './outputs.ts';
import { bar, createProgressLine } from './progress.ts';
import { optimizeLater } from './v8-flags.ts';

interface Request extends Omit<CheckOptions, 'files' | 'workers'> {
  readonly jobs?: number;
  readonly filename: string[];
  readonly budget?: string;
  readonly output: 'text' | 'json';
  readonly sarif?: string;
  readonly junit?: string;
  readonly page?: string;
  readonly chart?: string;
}

const exitCodes = { passed: 0, failed: 1, incomplete: 3 };
/** By default, because each thread holds a simulated cluster. */
const workersMax = 4;
/** Between lines of progress in a log. */
const plainProgressMs = 5_000;

export async function checkFromRequest(json: string): Promise<void> {
  const request = JSON.parse(json) as Request;
  const {
    filename: files,
    from = [],
    sarif,
    junit,
    page,
    jobs: workers = Math.min(workersMax, availableParallelism()),
  } = request;
  if (!Number.isInteger(workers) || workers < 1) throw new BadInput('--jobs must be 1 or more');
  if (page !== undefined) checkPageName(page);
  const inputs = [...files, ...from, request.waivers ?? '', request.nodes ?? ''].map((path) => resolve(path));
  const clash = [sarif, junit].find(
    (path) => path !== undefined && (inputs.includes(resolve(path)) || /\.ya?ml$/.test(path)),
  );
  if (clash !== undefined) throw new BadInput(`${clash} looks like an input; choose another name for the report`);
  const budgetMs = check(request.budget, positiveDuration.optional(), () => '--budget');
  const progress = createProgressLine(process.stderr);
  let printedMs = -Infinity;
  optimizeLater();
  const report = await checkManifests({
    ...request,
    files,
    workers,
    budgetMs,
    onProgress(phase, done, total) {
      const text = `${phase}: ${done} of ${total} plans`;
      const isDue = performance.now() - printedMs > plainProgressMs;
      if (isDue) printedMs = performance.now();
      progress.show(`${bar(done, total)} ${text}`, isDue ? text : null);
    },
  }).finally(progress.end);
  process.exitCode = exitCodes[report.result];
  console.log(request.output === 'json' ? JSON.stringify(report, null, 2) : checkText(report));
  if (sarif !== undefined) writePage(sarif, checkSarif(report, request.chart));
  if (junit !== undefined) writePage(junit, checkJunit(report));
  if (page !== undefined) writePage(page, checkPage(report));
}
