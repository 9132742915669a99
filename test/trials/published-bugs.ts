// Finds the published bugs of examples/bugs/ in the simulator, and prints how many runs each takes.
// Each must show within 50 runs and repeat, and the version that fixed it must pass as many. Two need the aim of
// a search, and the others get only seeds.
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
import { explore, runScenario } from '../../sim/index.ts';
import type { ScenarioResult } from '../../sim/scenario/runner/result.ts';
import { runTrial } from './runner/trial.ts';

const root = join(import.meta.dirname, '../..');
const runsMax = 50;
const bugs = [
  { id: 'etcd/13766', faulty: '3.5.0', fixed: '3.5.7', isSearched: true },
  { id: 'etcd/14370', faulty: '3.5.0', fixed: '3.5.7' },
  { id: 'etcd/14685', faulty: '3.5.0', fixed: '3.5.7' },
  { id: 'etcd/17780', faulty: '3.5.7', fixed: '3.5.16', isSearched: true },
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

const ownPath = process.env.PATH;
const pathWith = (id: string, version: string): string => `${install(dirname(id), version)}:${ownPath}`;

/** The command stops at the first seed that fails. */
function play(id: string, version: string, seeds: number): ScenarioResult[] {
  const env = { ...process.env, PATH: pathWith(id, version) };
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
  expectations.some(({ passed, expected }) => !passed && /VIOLATION|^workload:/.test(expected));

interface Found {
  readonly runs: number;
  readonly repeats: boolean;
  readonly isFixed: boolean;
}

function trySeeds({ id, faulty, fixed }: (typeof bugs)[number]): Found | undefined {
  const finding = play(id, faulty, runsMax).find(showsBug);
  if (finding === undefined) return undefined;
  const isFixed = play(id, fixed, finding.seed).every(({ passed }) => passed);
  return { runs: finding.seed, repeats: finding.repeats === true, isFixed };
}

/** Ends at the first finding, since shrinking it can take half an hour. */
function search(file: string, runs: number): ReturnType<typeof explore> {
  const stop = new AbortController();
  return explore(file, { runImages: true, runs, explainMs: 0, signal: stop.signal, onFinding: () => stop.abort() });
}

async function trySearch({ id, faulty, fixed }: (typeof bugs)[number]): Promise<Found | undefined> {
  const file = join(root, `examples/bugs/${id}.yaml`);
  process.env.PATH = pathWith(id, faulty);
  const { findings, runs } = await search(file, runsMax);
  const replay = findings[0] && (await runScenario(findings[0].scenario, { runImages: true }));
  if (replay === undefined || !showsBug(replay)) return undefined;
  process.env.PATH = pathWith(id, fixed);
  const { verdict } = await search(file, runs);
  return { runs, repeats: replay.repeats === true, isFixed: verdict.exitCode === 0 };
}

const rows: string[][] = [];
const trial = {
  report: () => printTable('Published bugs', ['bug', 'faulty', 'fixed', 'runs', 'repeats', 'the fix passes'], rows),
  afterClose() {
    if (values.programs === undefined) rmSync(programs, { recursive: true });
  },
};

await runTrial(trial, async () => {
  for (const bug of chosen) {
    const found = bug.isSearched ? await trySearch(bug) : trySeeds(bug);
    const answers = [found?.repeats, found?.isFixed].map((is) => (is ? 'yes' : 'NO'));
    if (answers.includes('NO')) process.exitCode = 1;
    rows.push([bug.id, bug.faulty, bug.fixed, String(found?.runs ?? 'MISSED'), ...answers]);
    // The whole trial takes over half an hour, and may be interrupted.
    console.log(rows.at(-1)?.join(' | '));
  }
});
