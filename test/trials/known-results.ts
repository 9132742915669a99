// Reproduces known results about NATS JetStream, Redis, PostgreSQL and etcd with `shoal sim run --real`. Each faulty
// scenario in examples/real/ must show its fault in at least four of five runs, and each sound one must pass ten.
//
//     npm run trial known-results -- [--save FOLDER] [--seeds FIRST..LAST] [nats] [redis/faulty] …
//
// --save keeps each run's output. Needs root, Docker and Go. An image that Docker lacks is made from packages by
// known-results/make-images.sh, and removed afterwards.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { printTable } from '../../bench/figures.ts';
import type { ScenarioResult } from '../../sim/scenario/runner/result.ts';
import { testChecker } from './known-results/checker.ts';
import { runTrial } from './runner/trial.ts';

const root = join(import.meta.dirname, '../..');
const lostWrites = /^lost \d+ of \d+ acknowledged writes/;
const examples = [
  { name: 'nats', images: ['nats:2.12.1', 'busybox'], server: [], finding: lostWrites },
  { name: 'redis', images: ['redis:8.8.0'], server: ['redis-server'], finding: lostWrites },
  { name: 'postgres', images: ['postgres:18.6'], server: ['postgres'], finding: lostWrites },
  { name: 'etcd', images: ['etcd:v3.4.23'], server: ['etcd'], finding: /^not linearizable/ },
];
const usualSeeds = { faulty: '1..5', sound: '1..10' };
/** The least share of the runs that must have the known outcome. */
const sharesMin = { faulty: 4 / 5, sound: 1 };

const { values, positionals } = parseArgs({
  options: { save: { type: 'string' }, seeds: { type: 'string' } },
  allowPositionals: true,
});
const all = examples.flatMap((example) =>
  (['faulty', 'sound'] as const).map((setting) => ({ ...example, setting, id: `${example.name}/${setting}` })),
);
const known = [...examples.map(({ name }) => name), ...all.map(({ id }) => id)];
for (const name of positionals)
  assert.ok(known.includes(name), `no scenario is named ${name}; there are: ${known.join(', ')}`);
const chosen = all.filter(
  ({ name, id }) => positionals.length === 0 || [name, id].some((n) => positionals.includes(n)),
);

const succeeds = (program: string, ...args: string[]): boolean => spawnSync(program, args).status === 0;
const docker = (...args: string[]): string => execFileSync('docker', args, { encoding: 'utf8' });

if (process.getuid?.() !== 0 || !succeeds('docker', 'version') || !succeeds('go', 'version')) {
  console.log('SKIP it needs root, Docker and Go');
  process.exit(77);
}

/**
 * `found` is the fault that the example is about. A run is `other` if it fails in another way, ends before one of
 * its faults, or is in doubt because the computer was too busy.
 */
type Outcome = 'passed' | 'found' | 'other';

function outcomeOf(result: ScenarioResult, finding: RegExp, faultCount: number): Outcome {
  if (result.faults.length < faultCount || result.real?.doubts.length !== 0) return 'other';
  if (result.passed) return 'passed';
  return result.expectations.every(({ passed, actual }) => passed || finding.test(actual)) ? 'found' : 'other';
}

async function play({ id, setting, finding }: (typeof all)[number]): Promise<Outcome[]> {
  const file = join(root, 'examples/real', `${id}.yaml`);
  const faultCount = parse(readFileSync(file, 'utf8')).faults.length;
  const flags = ['--seeds', values.seeds ?? usualSeeds[setting], '-o', 'json'];
  if (values.save !== undefined) flags.push('--save', resolve(values.save, id));
  const shoal = spawn(process.execPath, [join(root, 'runtime/cli/shoal.ts'), 'sim', 'run', '--real', file, ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const closed = once(shoal, 'close');
  const interrupt = (): boolean => shoal.kill('SIGTERM');
  process.on('SIGINT', interrupt).on('SIGTERM', interrupt);

  const outcomes: Outcome[] = [];
  for await (const line of createInterface({ input: shoal.stdout })) {
    const result = JSON.parse(line) as ScenarioResult;
    const outcome = outcomeOf(result, finding, faultCount);
    outcomes.push(outcome);
    console.log(`${id}, seed ${result.seed}, load ${loadavg()[0].toFixed(1)}: ${outcome}`);
    for (const { passed, expected, actual } of result.expectations)
      if (!passed) console.log(`  ${expected}: ${actual}`);
    for (const warning of result.warnings) console.log(`  warning: ${warning}`);
  }
  const [code] = await closed;
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  assert.not(shoal.killed, 'interrupted');
  // With any other exit code, the command stopped early or couldn't judge a run.
  if (code !== 0 && code !== 1) process.exitCode = 1;
  return outcomes;
}

function versionOf({ images, server }: (typeof examples)[number]): string {
  const text = docker('run', '--rm', '--network=none', images[0], ...server, '--version');
  return /\d+(\.\d+)+/.exec(text)?.[0] ?? text;
}

if (chosen.some(({ name }) => name === 'etcd')) {
  const folder = join(root, 'examples/real/etcd/porcupine');
  execFileSync('go', ['build', '-C', folder], { stdio: 'inherit' });
  testChecker(join(folder, 'porcupine'));
}

const isMissing = (image: string): boolean => !succeeds('docker', 'image', 'inspect', image);
const standIns = [...new Set(chosen.flatMap(({ images }) => images))].filter(isMissing);
const rows: string[][] = [];
const trial = {
  report: () =>
    printTable(
      'Known results',
      ['scenario', 'version', 'runs', 'passed', 'found the fault', 'other', 'as known'],
      rows,
    ),
  afterClose() {
    // Under its public name, a stand-in would be taken for the real image.
    if (standIns.length > 0) spawnSync('docker', ['rmi', ...standIns]);
  },
};

await runTrial(trial, async () => {
  execFileSync(join(import.meta.dirname, 'known-results/make-images.sh'), standIns, { stdio: 'inherit' });
  for (const scenario of chosen) {
    const outcomes = await play(scenario);
    const count = (wanted: Outcome): number => outcomes.filter((outcome) => outcome === wanted).length;
    const share = count(scenario.setting === 'faulty' ? 'found' : 'passed') / outcomes.length;
    const isAsKnown = share >= sharesMin[scenario.setting];
    if (!isAsKnown) process.exitCode = 1;
    const counts = [outcomes.length, count('passed'), count('found'), count('other')].map(String);
    rows.push([scenario.id, versionOf(scenario), ...counts, isAsKnown ? 'yes' : 'NO']);
  }
});
