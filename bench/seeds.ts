// `npm run bench seeds [CHECKOUT]`: how many seeds a swarm runs per minute of CPU time, beside an older checkout.
// Each release draws more users and faults than the last, so the older checkout draws the plans, and both run those.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Options from '../sim/cli/options.ts';
import type * as Workers from '../sim/swarm/search/worker.ts';
import type { FaultPlan } from '../sim/world/faults/plan.ts';
import { count, printTable, ratio, sizeFrom } from './figures.ts';
import { childrenCpuMs } from './process.ts';

interface Sample {
  readonly folder: string;
  readonly cpuMs: number;
  readonly outcomes: readonly Workers.Outcome[];
}

export async function benchSeeds(others: readonly string[]): Promise<void> {
  const folders = [...new Set([join(import.meta.dirname, '..'), ...others].map((folder) => resolve(folder)))];
  const seeds = sizeFrom('SHOAL_BENCH_SEEDS', 8),
    minutes = sizeFrom('SHOAL_BENCH_MINUTES', 10);
  const { draw } = await importFrom<typeof Options>(folders.at(-1) ?? '', 'sim/cli/options.ts');
  const plans = Array.from({ length: seeds }, (_, at) => draw(at + 1, { peers: 5, minutes }));
  const samples: Sample[] = [];
  for (const folder of folders) samples.push(await measure(folder, plans));

  const rows = samples.map(({ folder, cpuMs, outcomes }) => {
    const sum = (field: 'events' | 'simulatedMs'): number => outcomes.reduce((all, each) => all + each[field], 0);
    return [
      folder,
      ((seeds / cpuMs) * 60_000).toFixed(2),
      ratio(samples.at(-1)?.cpuMs ?? 0, cpuMs),
      count(sum('simulatedMs') / cpuMs),
      count(sum('events')),
      count(outcomes.filter(({ violation }) => violation !== null).length),
    ];
  });
  printTable(
    `seeds: 1 to ${seeds}, 5 peers, ${minutes} minutes each; CPU time of one worker process, with its start`,
    ['', 'seeds/CPU minute', 'ratio', 'simulated/CPU time', 'events', 'failed early'],
    rows,
  );
}

async function measure(folder: string, plans: readonly FaultPlan[]): Promise<Sample> {
  const before = childrenCpuMs(process.pid);
  if (before === null) throw new Error('this benchmark reads CPU times from /proc, so it needs Linux');
  const { startWorker } = await importFrom<typeof Workers>(
    folder,
    'sim/swarm/search/worker.ts',
    'sim/search/worker.ts',
  );
  const worker = startWorker({ launch: { execArgv: ['--disable-warning=ExperimentalWarning'], env: process.env } });
  const outcomes: Workers.Outcome[] = [];
  try {
    for (const plan of plans) outcomes.push(await worker.run({ plan, canary: null }));
  } finally {
    worker.stop();
  }
  // The kernel adds the worker's time to ours once it has been reaped.
  while (childrenCpuMs(process.pid) === before) await sleep(10);
  return { folder, outcomes, cpuMs: (childrenCpuMs(process.pid) ?? 0) - before };
}

/** `paths`: where the module has been over time. */
async function importFrom<Module>(folder: string, ...paths: readonly string[]): Promise<Module> {
  const file = paths.map((path) => join(folder, path)).find(existsSync);
  if (file === undefined) throw new Error(`${folder} is not a checkout of Shoal: it has no ${paths[0]}`);
  return (await import(pathToFileURL(file).href)) as Module;
}
