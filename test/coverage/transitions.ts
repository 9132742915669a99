// `npm run sim:coverage -- --transitions`: runs tests and random seeds, and lists the statechart transitions that were
// never taken. Exits with 1 if it lists any, or if a test or a seed fails.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import type { DrawFlags } from '../../sim/cli/options.ts';
import { textTable } from '../../sim/scenario/output/table.ts';
import { findMachines } from '../../tools/reference/machines.ts';
import { describe, keyOf, transitionsOf } from './chart-transitions.ts';
import { takenHere } from './record-transitions.ts';

interface Flags extends DrawFlags {
  readonly seeds?: readonly [number, number];
  readonly record?: string;
}

// Import the simulator only now, so that its machines are created after the recording has begun.
const { draw, integer, minutes, peersMax, range } = await import('../../sim/cli/options.ts');
const { runPlan } = await import('../../sim/swarm/run.ts');

const command = new Command('sim:coverage')
  .description('Name the transitions of statecharts that no test or seed takes.')
  .argument('[words...]', 'run the test files whose path contains one of these', ['unit/actors/', 'test/scenario/'])
  .option('--transitions', 'report on transitions instead of lines')
  .option('--seeds <a..b>', 'also run these seeds', range)
  .option('--peers <n>', 'number of peers', integer(1, peersMax), 3)
  .option('--minutes <n>', 'simulated minutes', minutes, 2)
  .option('--record <file>', 'add to the transitions that earlier runs have left in this file')
  .parse();
const flags = command.opts<Flags>();
const [words] = command.processedArgs as [string[]];

const scratch = mkdtempSync(join(tmpdir(), 'shoal-transitions-'));
process.on('exit', () => rmSync(scratch, { recursive: true }));
const record = flags.record ?? join(scratch, 'taken');
writeFileSync(record, '', { flag: 'a' });

const preload = `--import=${import.meta.resolve('./record-transitions.ts')}`;
const { status } = spawnSync(process.execPath, ['test/run.ts', ...words.flatMap((word) => ['--only', word])], {
  env: { ...process.env, SHOAL_TRANSITIONS: record, NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} ${preload}` },
  stdio: 'inherit',
});
if (status !== 0) process.exitCode = 1;

const [first, last] = flags.seeds ?? [1, 0];
for (let seed = first; seed <= last; seed += 1) {
  const { violation } = runPlan(draw(seed, flags));
  if (violation === null) continue;
  console.log(`seed ${seed} failed ${violation.oracle}: ${violation.message}`);
  process.exitCode = 1;
}

const taken = new Set([...takenHere, ...readFileSync(record, 'utf8').split('\n').filter(Boolean)]);
writeFileSync(record, [...taken].map((key) => `${key}\n`).join(''));
const charts = (await findMachines()).map(({ file, machine }) => {
  const all = transitionsOf(machine.root);
  return { file, id: machine.id, count: all.length, missed: all.filter((each) => !taken.has(keyOf(each))) };
});

for (const { file, missed } of charts.filter((chart) => chart.missed.length > 0))
  console.log([file, ...missed.map((each) => `  ${describe(each)}`)].join('\n'));
const total = {
  id: 'all',
  count: charts.reduce((sum, { count }) => sum + count, 0),
  missed: charts.flatMap(({ missed }) => missed),
};
const rows = [...charts, total].map(({ id, count, missed }) => {
  const reached = count - missed.length;
  return [id, count, reached, `${(Math.floor((1000 * reached) / count) / 10).toFixed(1)} %`];
});
console.log(`\n${textTable([['CHART', 'TRANSITIONS', 'TAKEN', 'SHARE'], ...rows])}`);
if (total.missed.length > 0) process.exitCode = 1;
