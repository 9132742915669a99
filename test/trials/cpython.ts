// Runs CPython's own tests of system calls on Linux and in the simulator, and compares them test by test.
// A test that passes on Linux must pass in the simulator, unless cpython/known.ts says why it can't.
//
//     npm run trial cpython -- [select] [signal] …
//
// Needs root. The python3 on the PATH must have its `test` package, as pyenv's does.

import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { runScenario } from '../../sim/index.ts';
import { knownDifferences, pollingTests } from './cpython/known.ts';

type Results = Map<string, { readonly outcome: string; readonly reason: string }>;

const usualModules = 'select poll epoll fcntl mmap time signal fileio posix os thread wait4'.split(' ');
const modules = process.argv.length > 2 ? process.argv.slice(2) : usualModules;
const script = readFileSync(join(import.meta.dirname, 'cpython/run-module.py'), 'utf8');
const moduleSecondsMax = 600;

const question = 'import os, sys, test.test_select; print(os.path.realpath(sys.executable))';
const python = spawnSync('python3', ['-c', question], { encoding: 'utf8' }).stdout?.trim();
if (!python) {
  console.log('SKIP it needs a python3 with the `test` package');
  process.exit(77);
}

function resultsIn(lines: readonly string[]): Results {
  const reports = lines.flatMap((line) => /^RESULT (.*)/.exec(line)?.[1] ?? []).map((json) => JSON.parse(json));
  return new Map(reports.map(([name, outcome, reason]) => [name, { outcome, reason }]));
}

/** As in a container, it has no uplink, and lacks the capabilities with which a test could change the computer. */
function onLinux(module: string): Results {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-cpython-'));
  chmodSync(folder, 0o1777);
  const capabilities = '-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid';
  const start = `ip link set lo up; setpriv --bounding-set=${capabilities} "$@"`;
  const command = ['--net', '--pid', '--mount-proc', '--kill-child', 'sh', '-ec', start, 'sh', python];
  const { status, stdout, stderr } = spawnSync('unshare', [...command, '-c', script, module], {
    env: { PATH: process.env.PATH, TMPDIR: folder },
    encoding: 'utf8',
    timeout: moduleSecondsMax * 1000,
    killSignal: 'SIGKILL',
  });
  rmSync(folder, { recursive: true });
  assert.is(status, 0, stderr);
  return resultsIn(stdout.split('\n'));
}

async function simulated(module: string): Promise<Results> {
  // Under a shell, Python isn't process 1, which ignores most signals.
  const command = ['sh', '-c', '"$@"; true', 'sh', python, '-c', script, module, ...pollingTests];
  const spec = { restartPolicy: 'Never', containers: [{ name: 'tests', image: basename(python), command }] };
  const scenario = {
    duration: `${moduleSecondsMax}s`,
    outcomes: 'calm',
    nodes: [{}],
    images: [{ executable: python }],
    manifests: [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'tests' }, spec }],
    waive: ['crashes'],
  } as const;
  const { output } = await runScenario(scenario, { runImages: true });
  return resultsIn(output?.lines.map(({ text }) => text) ?? []);
}

const isKnown = (name: string): boolean =>
  pollingTests.includes(name) || Object.values(knownDifferences).some((names) => names.test(name));

const rows: string[][] = [];
for (const module of modules) {
  const expected = [...onLinux(module)].filter(([, { outcome }]) => outcome === 'passed').map(([name]) => name);
  assert.ok(expected.length > 0, `no test of ${module} passes on Linux`);
  const results = await simulated(module).catch((error: Error): Results => {
    console.log(`${module}: ${error.message}`);
    return new Map();
  });
  const differing = expected.filter((name) => results.get(name)?.outcome !== 'passed');
  const unknown = differing.filter((name) => !isKnown(name));
  for (const name of unknown) {
    const { outcome = 'did not end', reason = '' } = results.get(name) ?? {};
    console.log(`${name} ${outcome} ${reason}`);
    process.exitCode = 1;
  }
  rows.push([module, ...[expected.length, differing.length - unknown.length, unknown.length].map(String)]);
}
printTable("CPython's tests", ['module', 'pass on Linux', 'known differences', 'other differences'], rows);
