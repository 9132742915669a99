// How fast the simulator runs beside the clock, and where its time goes: few peers under all faults for long,
// many for a short while, and a thousand that only schedule and heal. Each world is a process of its own and
// uses one core; the figures stand beside the speed that Shoal asks of itself.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { count, median, printTable, ratio } from './figures.ts';
import { sharesIn } from './profile.ts';
import { inScratch } from './scratch.ts';

interface World {
  readonly name: string;
  /** Each a run of its own. */
  readonly runs: readonly (readonly string[])[];
  /** The run that tells where the time goes, if it is none of them. */
  readonly profiled?: readonly string[];
  /** Simulated over real time that is wanted. */
  readonly factor: number;
}

const faults = (seed: number, peers: number, minutes: number): readonly string[] =>
  ['run', '--seed', String(seed), '--peers', String(peers), '--minutes', String(minutes)];

const worlds: readonly World[] = [
  // As a campaign runs them: many seeds in one process. Some cost ten times as much as others.
  {
    name: '5 peers, 10 minutes, all faults, 20 seeds', factor: 100,
    runs: [1, 21, 41].map((from) => ['swarm', '--seeds', `${from}..${from + 19}`]),
    // A swarm works in processes of its own.
    profiled: faults(1, 5, 10),
  },
  { name: '50 peers, 5 minutes, all faults', factor: 10, runs: [1, 2, 3].map((seed) => faults(seed, 50, 5)) },
];
const large: World = {
  name: '1,000 peers, 10,000 pods', runs: [['scale', '--peers', '1000', '--pods', '10000']], factor: 1,
};

interface Figures { readonly factor: number; readonly events: number }

export async function benchSim(): Promise<void> { await bench(worlds); }

/** A thousand machines: takes half an hour and more. */
export async function benchScale(): Promise<void> { await bench([large]); }

const bench = (those: readonly World[]): Promise<void> => inScratch('sim', async (dir) => {
  const rows: string[][] = [], shares: string[] = [];
  for (const { name, runs, factor, profiled } of those) {
    const figures: Figures[] = [], into = join(dir, String(rows.length));
    const profile = ['--cpu-prof', '--cpu-prof-interval', '1000', '--cpu-prof-dir', into];
    if (profiled !== undefined) await run(profiled, profile);
    // Otherwise the first run tells it as well: it costs little, and a long one is not run twice.
    const first = profiled === undefined ? profile : [];
    for (const flags of runs) figures.push(await run(flags, figures.length === 0 ? first : []));
    const factors = figures.map((each) => each.factor), middle = median(factors);
    rows.push([name, ...[middle, Math.min(...factors), Math.max(...factors)].map(times),
      ratio(middle, factor), count(median(figures.map(({ events }) => events)))]);
    shares.push(`  time of ${name}: ${sharesIn(into).map(([part, share]) =>
      `${part} ${Math.round(share * 100)} %`).join(', ')}`);
  }
  printTable('sim: simulated time / real time, on one core',
    ['', 'median', 'min', 'max', 'ratio to target', 'events/s'], rows);
  for (const line of shares) console.log(line);
});

const times = (factor: number): string => factor < 10 ? factor.toFixed(1) : count(factor);

async function run(flags: readonly string[], node: readonly string[]): Promise<Figures> {
  const startMs = performance.now(), { said, code } = await outputOf(flags, node);
  const found = /\((\d+(?:\.\d+)?)× real time\), (\d+) events/.exec(said.slice(-2_000));
  if (found === null || code !== 0) throw new Error(`the simulator did not pass:\n${said.slice(-2_000)}`);
  const [factor = 0, events = 0] = found.slice(1).map(Number);
  return { factor, events: events / (performance.now() - startMs) * 1_000 };
}

interface Output { readonly said: string; readonly code: number | null }

function outputOf(flags: readonly string[], node: readonly string[]): Promise<Output> {
  const main = fileURLToPath(new URL('../sim/main.ts', import.meta.url));
  return new Promise((done, fail) => {
    const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', ...node, main, ...flags]);
    let said = '';
    child.stdout.on('data', (data: Buffer) => { said += data.toString(); });
    child.stderr.on('data', (data: Buffer) => { said += data.toString(); });
    child.on('error', fail);
    child.on('close', (code) => done({ said, code }));
  });
}
