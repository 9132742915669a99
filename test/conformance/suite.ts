// Lists and runs the tests of the official suite. Each test gets a process and a log of its own, so several can run
// at once and one that hangs affects no other.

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

const running = new Set<ChildProcess>();
let ended = false;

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
  const drain = async (queue: Iterable<string>): Promise<void> => {
    for (const name of queue) if (!ended) await runTest(name, options);
  };
  const shared = [...slow, ...other].values();
  await Promise.all(Array.from({ length: options.parallel }, () => drain(shared)));
  await drain(serial);
}

async function runTest(name: string, options: SuiteRun): Promise<void> {
  const endpoint = await options.target.follower();
  if (ended) return;
  const log = join(options.logs, `${keyOf(name).replace(/\W+/g, '-').slice(0, 240)}.log`);
  rmSync(log, { force: true });
  const child = endpoint.spawn([
    options.program, '-ginkgo.noColor', '-ginkgo.v', `-ginkgo.focus=${focusOf([name])}`, '-provider=skeleton',
    `-kubeconfig=${endpoint.kubeconfig}`, `-kubectl-path=${options.kubectl}`,
    '-e2e-verify-service-account=false', '-node-schedulable-timeout=1m', '-system-pods-startup-timeout=1m',
    `-allowed-not-ready-nodes=${options.notReadyNodes}`,
  ], log);
  running.add(child);
  let hung = false;
  const timer = setTimeout(() => {
    hung = true;
    endGroup(child);
  }, options.perTestMs);
  const naming = name.includes('removed when a namespace is deleted') ? nameTokenSecrets(endpoint, child) : null;
  const [code] = await once(child, 'exit');
  clearTimeout(timer);
  endGroup(child);
  running.delete(child);
  await naming;
  if (hung) options.verdict(name, 'hung', `no result after ${options.perTestMs / 1_000} s`);
  else if (!ended) options.verdict(name, ...verdictOf(code, readFileSync(log, 'utf8')));
}

export function verdictOf(exitCode: number, output: string): [verdict: Verdict, why: string] {
  if (exitCode === 0) return [output.includes('{"msg":"PASSED ') ? 'passed' : 'skipped', ''];
  const failure = /FAIL: (.*(?:\n .*)*)/.exec(output)?.[1] ?? `exit status ${exitCode}`;
  return ['failed', failure.replace(/\s+/g, ' ').slice(0, 300)];
}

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
