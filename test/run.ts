// Runs the test files, alone or in batches, some at a time (a few need the machine for themselves),
// prints what fails whole and what passes in a line, and ends with `N passed, N failed, N skipped`.
//
//     node test/run.ts [--only WORD] [--skip WORD]     WORD: a part of the file's path
//     node test/run.ts --quick                         the structure and most unit tests, in about a minute
//     node test/run.ts --rewrite                       redraws the transcripts: only the files that hold some

import { globSync, readFileSync } from 'node:fs';
import { compileCacheDir } from '../runtime/host/compile-cache.ts';
import { availableParallelism } from 'node:os';
import { canIsolate, placeFor } from './isolation.ts';
import { batchName, batches, nodeArguments } from './batches.ts';

interface Result { passed: number; failed: number; skipped: number; output: string; seconds: number }
/** `why`: of each file that failed. */
interface Total { passed: number; failed: number; skipped: number; readonly why: string[] }

const fileTimeoutMs = 8 * 60_000, reasonLength = 3_000;
/** These start peers of their own: they time them, or use what a machine has once, as its Docker … */
const alone = 'test/e2e/';
/** … but for these, which do neither: they wait more than they work, and run three at a time. */
const patient = [
  'access', 'aggregation', 'certificates', 'client-node', 'commands', 'dashboard', 'debug', 'drain', 'fuzz', 'helm',
  'jobs', 'join', 'kubectl', 'large-lists', 'minority', 'package', 'recover', 'report-page',
  'streams-process', 'tokens', 'webhooks',
].map((name) => `${alone}${name}.test.ts`);

/** These use no real clock, so they run at low priority, on the CPU time that real peers leave unused. */
const isSimulation = (file: string): boolean => /^test\/(sim|scenario)\//.test(file);
const simulationTimeoutMs = 30 * 60_000;

const isQuick = (file: string): boolean =>
  /^test\/(tidy|unit\/)/.test(file) && !/random|fuzz|process-runtime|command-line/.test(file);

const argument = (name: string): string | undefined => {
  const at = process.argv.indexOf(name);
  return at < 0 ? undefined : process.argv[at + 1];
};

async function main(): Promise<void> {
  const only = argument('--only'), skip = argument('--skip');
  const rewrite = process.argv.includes('--rewrite');
  if (rewrite) process.env['REWRITE'] = '1';
  const files = globSync('test/**/*.test.ts').sort()
    .filter((file) => !rewrite || /\b(t|laterT)ranscripts\(/.test(readFileSync(file, 'utf8')))
    .filter((file) => !process.argv.includes('--quick') || isQuick(file))
    .filter((file) => only === undefined || file.includes(only))
    .filter((file) => skip === undefined || !file.includes(skip));
  const total: Total = { passed: 0, failed: 0, skipped: 0, why: [] };
  const apart = files.filter((file) => file.startsWith(alone) && !patient.includes(file));
  const waiting = files.filter((file) => patient.includes(file));
  const together = files.filter((file) => !file.startsWith(alone) && !isSimulation(file));
  const simulations = runAll(files.filter(isSimulation), Math.min(4, availableParallelism()), total);
  // Isolated files share no engine and no port.
  await runAll(apart, canIsolate ? 2 : 1, total);
  await runAll(waiting, Math.min(3, availableParallelism() + 1), total);
  await runAll(together, Math.min(4, availableParallelism() + 1), total);
  await simulations;
  for (const why of total.why) console.log(why);
  console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
  process.exit(total.failed > 0 || total.passed === 0 ? 1 : 0);
}

async function runAll(files: string[], width: number, total: Total): Promise<void> {
  const queue = batches(files);
  const worker = async (_: unknown, slot: number): Promise<void> => {
    for (let batch = queue.shift(); batch !== undefined; batch = queue.shift()) {
      const [file] = batch;
      const place = await placeFor(file, readFileSync(file, 'utf8'));
      const result = await runFile(batch, slot, place).finally(place.close);
      total.passed += result.passed;
      total.failed += result.failed;
      total.skipped += result.skipped;
      if (result.failed) total.why.push(reasons(batchName(batch), result.output));
      report(batchName(batch), result);
    }
  };
  await Promise.all(Array.from({ length: width }).map(worker));
}

/** The messages of the tests that failed, without what was printed around them: the run ends with these. */
function reasons(file: string, output: string): string {
  const parts = output.split(/^ {3}FAIL {2}/m).slice(1)
    .map((part) => part.split(/^ {4}at |^ {2}Total: /m, 1)[0]?.trimEnd().slice(0, reasonLength));
  return `FAIL ${file}\n  ${parts.length > 0 ? parts.join('\n  ') : output.slice(-reasonLength)}`;
}

function report(file: string, result: Result): void {
  const counts = `${result.passed} passed${result.failed ? `, ${result.failed} failed` : ''}`
    + `${result.skipped ? `, ${result.skipped} skipped` : ''}`;
  console.log(`${result.failed ? 'FAIL' : '  ok'} ${file}  ${counts}  ${result.seconds.toFixed(1)} s`);
  const notes = result.output.split('\n').filter((line) => /^(SKIP|FIGURE) /.test(line));
  if (result.failed) console.log(result.output);
  else for (const line of notes) console.log(`     ${line}`);
}

/** `slot`: no other file that starts peers meanwhile has it. */
function runFile(batch: string[], slot: number, place): Promise<Result> {
  const [file] = batch;
  return new Promise((done) => {
    const started = performance.now();
    const env = [`NODE_COMPILE_CACHE=${compileCacheDir()}`, `SHOAL_TEST_SLOT=${slot}`];
    const [priority, timeoutMs] = isSimulation(file) ? [['nice', '-n', '15'], simulationTimeoutMs] : [[], fileTimeoutMs];
    const child = place.spawn([...priority, 'env', ...env, process.execPath,
      '--disable-warning=ExperimentalWarning', ...nodeArguments(batch)]);
    let output = '';
    const take = (data: Buffer): void => { output += data.toString(); };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    const timer = setTimeout(() => {
      output += `\n${file}: no end after ${timeoutMs / 1000} s\n`;
      child.kill('SIGKILL');
    }, timeoutMs);
    child.on('close', (code) => {
      clearTimeout(timer);
      done({ ...count(output, code), output, seconds: (performance.now() - started) / 1000 });
    });
  });
}

/** uvu's closing lines of one file; a file that ends badly, or runs no test, counts as one failure. */
function count(output: string, code: number | null): { passed: number; failed: number; skipped: number } {
  const number = (name: string): number => {
    let sum = 0;
    for (const match of output.matchAll(new RegExp(`^\\s+${name}:\\s+(\\d+)`, 'gm'))) sum += Number(match[1]);
    return sum;
  };
  const total = number('Total'), passed = number('Passed'), skipped = number('Skipped');
  const failed = Math.max(total - passed, code === 0 ? 0 : 1, total + skipped === 0 ? 1 : 0);
  return { passed, failed, skipped };
}

await main();
