// Finds the published bugs of examples/bugs/ in the simulator, and prints how many seeds each takes.
// Each must show within 50 seeds and repeat, and the version that fixed it must pass the same seeds.
//
//     npm run trial published-bugs -- [--programs FOLDER] [etcd] [redis/10737] …
//
// --programs keeps the programs, which take minutes to compile, for the next time. Needs Go and micromamba.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import type { ScenarioResult } from '../../sim/scenario/runner/result.ts';

const root = join(import.meta.dirname, '../..');
const seedsMax = 50;
const bugs = [
  { id: 'etcd/14370', faulty: '3.5.0', fixed: '3.5.7' },
  { id: 'etcd/14685', faulty: '3.5.0', fixed: '3.5.7' },
  { id: 'etcd/17780', faulty: '3.5.7', fixed: '3.5.37' },
  { id: 'nats/6888', faulty: '2.10.22', fixed: '2.10.23' },
  { id: 'redis/10737', faulty: '7.0.0', fixed: '7.0.4' },
  { id: 'sqlite/wal-reset', faulty: '3.51.2', fixed: '3.53.4' },
];

const { values, positionals } = parseArgs({ options: { programs: { type: 'string' } }, allowPositionals: true });
const chosen = positionals.length === 0 ? bugs : positionals.flatMap(bugsNamed);
const programs = resolve(values.programs ?? mkdtempSync(join(tmpdir(), 'shoal-bugs-')));

function bugsNamed(name: string): typeof bugs {
  const named = bugs.filter(({ id }) => name === id || name === dirname(id));
  assert.ok(named.length > 0, `no bug is named ${name}; there are: ${bugs.map(({ id }) => id).join(', ')}`);
  return named;
}

/** Returns the folder to put on the PATH. */
function install(name: string, version: string): string {
  const folder = join(programs, `${name}-${version}`);
  const mark = join(folder, 'installed');
  if (!existsSync(mark)) {
    execFileSync(join(import.meta.dirname, 'published-bugs/install.sh'), [name, version, folder], { stdio: 'inherit' });
    writeFileSync(mark, '');
  }
  return join(folder, 'bin');
}

/** The command stops at the first seed that fails. */
function play(id: string, version: string, seeds: number): ScenarioResult[] {
  const env = { ...process.env, PATH: `${install(dirname(id), version)}:${process.env.PATH}` };
  const flags = ['--run-images', `--seeds=${seeds}`, '--jobs=1', '-o', 'json'];
  const command = ['runtime/cli/shoal.ts', 'sim', 'run', `examples/bugs/${id}.yaml`, ...flags];
  const options = { cwd: root, env, encoding: 'utf8', maxBuffer: Infinity } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, command, options);
  assert.ok(status === 0 || status === 1, `${id} on ${version}: ${stderr}`);
  const lines = stdout.trim().split('\n');
  const results = lines.map((line) => JSON.parse(line) as ScenarioResult).filter((each) => 'expectations' in each);
  assert.ok(results.length > 0, `${id} on ${version}: no run was reported`);
  for (const { seed, expectations } of results) {
    for (const { passed, expected, actual } of expectations)
      if (!passed) console.log(`${id} on ${version}, seed ${seed}: ${expected}: ${actual}`);
  }
  return results;
}

const showsBug = ({ expectations }: ScenarioResult): boolean =>
  expectations.some(({ passed, expected }) => !passed && expected.includes('VIOLATION'));

const rows: string[][] = [];
try {
  for (const { id, faulty, fixed } of chosen) {
    const finding = play(id, faulty, seedsMax).find(showsBug);
    const isFixed = finding !== undefined && play(id, fixed, finding.seed).every(({ passed }) => passed);
    const answers = [finding?.repeats === true, isFixed];
    if (answers.includes(false)) process.exitCode = 1;
    rows.push([id, faulty, fixed, String(finding?.seed ?? 'MISSED'), ...answers.map((is) => (is ? 'yes' : 'NO'))]);
  }
} finally {
  if (values.programs === undefined) rmSync(programs, { recursive: true });
  printTable('Published bugs', ['bug', 'faulty', 'fixed', 'seeds', 'repeats', 'the fix passes'], rows);
}
