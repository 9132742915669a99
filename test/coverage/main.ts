// `npm run sim:coverage`: runs random seeds and reports which lines they reach, by folder and by file.
// Exits with 1 if a seed fails or a folder stays below the target.

import { globSync, readFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command } from 'commander';
import type { DrawFlags } from '../../sim/cli/options.ts';
import { textTable } from '../../sim/scenario/output/table.ts';
import { codeLines } from './lines.ts';
import type { CodeLine } from './lines.ts';

interface Flags extends DrawFlags {
  readonly seeds: readonly [number, number];
  readonly target: number;
  readonly files?: boolean;
  readonly unreached?: boolean;
}

// With --transitions, hand over to transitions.ts, which parses its own flags and needs no profiler.
if (process.argv.includes('--transitions')) {
  await import('./transitions.ts');
  process.exit();
}

// V8 counts blocks only in code that is compiled after this, so the simulator is imported below.
const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
const { classes, draw, integer, minutes, peersMax, range, users } = await import('../../sim/cli/options.ts');
const { runPlan } = await import('../../sim/swarm/run.ts');

const command = new Command('sim:coverage')
  .description('Report which lines of code random seeds reach.')
  .argument('[folders...]', 'what to report on', ['actors/leader', 'actors/agents'])
  .option('--seeds <a..b>', 'the seeds to run', range, [1, 50])
  .option('--peers <n>', 'number of peers', integer(1, peersMax), 5)
  .option('--minutes <n>', 'simulated minutes', minutes, 3)
  .option('--classes <list>', 'inject only these classes of fault', classes)
  .option('--users <list>', 'simulated users to run, or "all"', users)
  .option('--target <percent>', 'the share of lines to reach in each folder', integer(0, 100), 90)
  .option('--transitions', 'report on the transitions of statecharts instead; see its own --help')
  .option('--files', 'also list each file')
  .option('--unreached', 'also print the code that never ran, between « and »')
  .parse();
const flags = command.opts<Flags>(),
  [folders] = command.processedArgs as [string[]];
const paths = folders.flatMap((folder) => globSync(`${folder}/**/*.ts`)).sort();
if (paths.length === 0) command.error(`there are no TypeScript files in ${folders.join(', ')}`, { exitCode: 2 });

for (let seed = flags.seeds[0]; seed <= flags.seeds[1]; seed += 1) {
  const { violation } = runPlan(draw(seed, flags));
  if (violation === null) continue;
  console.log(`seed ${seed} failed ${violation.oracle}: ${violation.message}`);
  process.exitCode = 1;
}

const { result } = await session.post('Profiler.takePreciseCoverage');
const scripts = new Map(result.map(({ url, functions }) => [url, functions]));
const files = paths
  .map((path) => ({ path, lines: codeLines(readFileSync(path, 'utf8'), scripts.get(pathToFileURL(path).href) ?? []) }))
  .filter(({ lines }) => lines.length > 0);
const byFolder = [...Map.groupBy(files, ({ path }) => dirname(path))]
  .map(([folder, group]) => ({ path: `${folder}/`, lines: group.flatMap(({ lines }) => lines) }))
  .sort((a, b) => (a.path < b.path ? -1 : 1));

if (flags.unreached === true) {
  for (const { path, lines } of files) {
    const missed = lines.filter(({ complete }) => !complete).map(({ number, text }) => `  ${number}: ${text}`);
    if (missed.length > 0) console.log([path, ...missed].join('\n'));
  }
}
if (flags.files === true) printTable('FILE', files);
printTable('FOLDER', [...byFolder, { path: 'all', lines: files.flatMap(({ lines }) => lines) }]);

const below = byFolder.filter(({ lines }) => percent(lines, 'reached') < flags.target).map(({ path }) => path);
if (below.length > 0) {
  console.log(`Below ${flags.target} %: ${below.join(', ')}`);
  process.exitCode = 1;
}

function percent(lines: readonly CodeLine[], how: 'reached' | 'complete'): number {
  return Math.floor((1000 * lines.filter((line) => line[how]).length) / lines.length) / 10;
}

function printTable(heading: string, rows: typeof files): void {
  const cells = rows.map(({ path, lines }) => [
    path,
    lines.length,
    `${percent(lines, 'reached').toFixed(1)} %`,
    `${percent(lines, 'complete').toFixed(1)} %`,
  ]);
  console.log(`${textTable([[heading, 'LINES', 'REACHED', 'IN FULL'], ...cells])}\n`);
}
