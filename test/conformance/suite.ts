// Lists and runs the tests of the official suite. Several of its processes run at once, each with a batch of tests.
// A test that its batch never reported is run again alone, so one that hangs costs no other its verdict.

import { execFileSync } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { keyOf } from './names.ts';
import type { Endpoint, Target } from './targets.ts';

export type Verdict = 'passed' | 'failed' | 'hung' | 'skipped';

export interface SuiteRun {
  readonly program: string;
  readonly target: Target;
  readonly kubectl: string;
  /** Nodes that may be missing: a killed peer's is. */
  readonly notReadyNodes: number;
  readonly perTestMs: number;
  readonly parallel: number;
  /** A directory for the tests' output. */
  readonly logs: string;
  verdict(name: string, verdict: Verdict, why: string): void;
}

/** Starting the suite's program costs about two seconds of CPU time, more than most tests do. */
const batchSize = 6;

const running = new Set<ChildProcess>();
let ended = false, batches = 0;

export function endSuites(): void {
  ended = true;
  for (const child of running) endGroup(child);
}

/** Every conformance test of the program, as it names them. */
export async function suiteTests(program: string): Promise<readonly string[]> {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-conformance-'));
  try {
    const flags = ['-ginkgo.dryRun', '-ginkgo.focus=\\[Conformance\\]', `-report-dir=${dir}`];
    execFileSync(program, flags, { stdio: 'ignore', timeout: 120_000 });
    const report = readFileSync(join(dir, 'junit_01.xml'), 'utf8');
    return [...report.matchAll(/<testcase name="([^"]*)"[^>]*?(?:\/>|>([\s\S]*?)<\/testcase>)/g)]
      .filter(([, , inside = '']) => !inside.includes('<skipped')).map(([, name = '']) => unescape(name))
      .sort();
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Slow tests start first. [Serial] tests run last, one at a time. */
export async function runSuite(names: readonly string[], options: SuiteRun): Promise<void> {
  const { serial = [], slow = [], other = [] } = Object.groupBy(names, (name) => {
    if (name.includes('[Serial]')) return 'serial';
    return /\[Slow\]|Probing container/.test(name) ? 'slow' : 'other';
  });
  const drain = async (queue: Iterable<readonly string[]>): Promise<void> => {
    for (const batch of queue) await runBatch(batch, options);
  };
  const shared = [...batchesOf(slow, slow.length / 2), ...batchesOf(other, options.parallel)].values();
  await Promise.all(Array.from({ length: options.parallel }, () => drain(shared)));
  await drain(batchesOf(serial, 1));
}

/** Deals the tests out in turn, because neighbours in the list take similarly long. */
function batchesOf(names: readonly string[], batchesMin: number): string[][] {
  const count = Math.ceil(Math.max(batchesMin, names.length / batchSize));
  return [...Map.groupBy(names, (_, i) => i % count).values()];
}

async function runBatch(names: readonly string[], options: SuiteRun): Promise<void> {
  if (ended) return;
  const { exitCode, output } = await runProgram(names, options), reports = reportsIn(output);
  for (const name of names) {
    const report = reports.get(keyOf(name));
    if (report !== undefined) options.verdict(name, report.verdict, report.why);
    else if (ended) continue;
    else if (names.length > 1) await runBatch([name], options);
    else if (exitCode === null) options.verdict(name, 'hung', `no result after ${options.perTestMs / 1_000} s`);
    else options.verdict(name, exitCode === 0 ? 'skipped' : 'failed', failureIn(output));
  }
}

/** The exit code is null if the program had to be killed. */
async function runProgram(names: readonly string[], options: SuiteRun) {
  const endpoint = await options.target.follower();
  const log = join(options.logs, `batch-${batches += 1}.log`);
  rmSync(log, { force: true });
  const child = endpoint.spawn([
    options.program, '-ginkgo.noColor', '-ginkgo.v', `-ginkgo.focus=${focusOf(names)}`, '-provider=skeleton',
    `-kubeconfig=${endpoint.kubeconfig}`, `-kubectl-path=${options.kubectl}`,
    '-e2e-verify-service-account=false', '-node-schedulable-timeout=1m', '-system-pods-startup-timeout=1m',
    `-allowed-not-ready-nodes=${options.notReadyNodes}`,
  ], log);
  running.add(child);
  const timer = setTimeout(() => endGroup(child), options.perTestMs * Math.min(names.length, 2));
  const needsSecrets = names.some((name) => name.includes('removed when a namespace is deleted'));
  const naming = needsSecrets ? nameTokenSecrets(endpoint, child) : null;
  const [exitCode] = await once(child, 'exit');
  clearTimeout(timer);
  endGroup(child);
  running.delete(child);
  await naming;
  return { exitCode, output: readFileSync(log, 'utf8') };
}

/** By key. The program prints a line of JSON after each test's output. */
export function reportsIn(output: string): Map<string, { verdict: Verdict; why: string }> {
  const reports = new Map();
  let start = 0;
  for (const { 1: word, 2: name, index } of output.matchAll(/\{"msg":"(PASSED|FAILED) ((?:[^"\\]|\\.)*)"/g)) {
    const why = word === 'PASSED' ? '' : failureIn(output.slice(start, index));
    reports.set(keyOf(JSON.parse(`"${name}"`)), { verdict: word.toLowerCase(), why });
    start = index;
  }
  return reports;
}

const failureIn = (output: string): string =>
  (/FAIL: (.*(?:\n .*)*)/.exec(output)?.[1] ?? '').replace(/\s+/g, ' ').slice(0, 300);

/**
 * Two tests of namespace deletion first wait until the default ServiceAccount names a token Secret, as it did before
 * Kubernetes 1.24. They never read it, so a name is enough.
 */
async function nameTokenSecrets({ kubectl }: Endpoint, test: ChildProcess): Promise<void> {
  const patch = JSON.stringify({ secrets: [{ name: 'default-token' }] });
  for (; running.has(test); await sleep(2_000)) {
    try {
      for (const namespace of (await kubectl('get', 'namespaces')).match(/nsdeletetest-\d+/g) ?? []) {
        await kubectl('patch', 'serviceaccount', 'default', '-n', namespace, '-p', patch);
      }
    } catch {
      // The account doesn't exist yet, or no longer.
    }
  }
}

/** The program and what it started: kubectl, mostly. */
function endGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  } catch { /* it has ended by itself */ }
}

/** Ginkgo joins the words of a test's containers with spaces and looks for the expression in them. */
export function focusOf(names: readonly string[]): string {
  return names.map((name) => `${name.trim().replace(/[.*+?^${}()|[\]\\]/g, '\\$&').replace(/ +/g, ' +')} *$`)
    .join('|');
}

function unescape(text: string): string {
  return text.replace(/&#(\d+);/g, (_, code: string) => String.fromCodePoint(Number(code)))
    .replace(/&quot;/g, '"').replace(/&lt;/g, '<').replace(/&gt;/g, '>').replace(/&amp;/g, '&');
}
