// `npm run bench [name…]`: what Shoal does, in figures, beside what it is measured against, in the same run.
// Nothing is asserted about time. The parts of a benchmark that need a process of their own are this program
// again, with `--role`.

import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { benchApi } from './api.ts';
import { benchBeside } from './beside.ts';
import { benchDeploy } from './deploy/bench.ts';
import { benchDisk } from './disk.ts';
import { benchFailover } from './failover.ts';
import { benchFleet, benchLarge } from './fleet/bench.ts';
import { benchGrowth } from './growth.ts';
import { benchIdle } from './idle.ts';
import { benchKills } from './kills.ts';
import { benchKubernetes } from './kubernetes/compare.ts';
import { benchLab, benchLabGangs, benchLabModule } from './lab.ts';
import { load } from './load.ts';
import { benchLog } from './log.ts';
import { member } from './member.ts';
import { benchMemory } from './memory.ts';
import { benchPrograms } from './programs.ts';
import { benchPrediction, benchRehearse } from './rehearse.ts';
import { benchSeeds } from './seeds.ts';
import { benchScale, benchSim } from './sim.ts';
import { benchStartup } from './startup.ts';
import { benchStates } from './states.ts';
import { benchTimings, benchTraffic } from './traffic.ts';
import { benchVolume } from './volume.ts';
import { benchVolumeCommits } from './volume-commits.ts';
import { benchVolumeOutages } from './volume-outages.ts';
import { benchWireguard } from './wireguard.ts';
import { benchWorkers } from './workers/bench.ts';

const benchmarks: Readonly<Record<string, () => Promise<unknown>>> = {
  disk: benchDisk,
  log: benchLog,
  api: benchApi,
  states: benchStates,
  failover: benchFailover,
  idle: benchIdle,
  sim: benchSim,
  programs: benchPrograms,
};
/** Only where they are named: they take long. */
const long: typeof benchmarks = {
  rehearse: benchRehearse, prediction: benchPrediction,
  growth: benchGrowth, large: benchLarge, volume: benchVolume, wireguard: benchWireguard,
  'volume-outages': benchVolumeOutages, scale: benchScale, lab: benchLab, 'lab-gangs': benchLabGangs, 'lab-module': benchLabModule, 'traffic-model': benchTraffic,
  timings: benchTimings,
};
/** These are trials now, and still run under their old command. */
const trials = ['fencing', 'mishaps', 'outages', 'peers', 'restore', 'senders', 'traffic', 'upgrade'];
/** Each is a script that takes arguments of its own. */
const onHosts = readdirSync(join(import.meta.dirname, 'hosts'))
  .filter((file) => file.endsWith('.ts') && file !== 'main.ts').map((file) => file.slice(0, -3));

const roles: Readonly<Record<string, () => void>> = { load, member };

async function main(names: readonly string[]): Promise<void> {
  const all = { ...benchmarks, ...long, ...Object.fromEntries(trials.map((name) => [name, () => runTrial(name)])) };
  const unknown = names.find((name) => !Object.hasOwn(all, name));
  if (unknown !== undefined) {
    console.error(`no benchmark is named "${unknown}"; there are: beside, deploy, fleet, kills, kubernetes, memory, seeds, startup, volume-commits, workers, ${[...Object.keys(all), ...onHosts].join(', ')}`);
    process.exitCode = 2;
    return;
  }
  const wanted = names.length === 0 ? Object.keys(benchmarks) : names;
  for (const [name, run] of Object.entries(all)) {
    if (wanted.includes(name)) await run();
  }
  if (names.length === 0) await benchKills([]);
}

async function runTrial(name: string): Promise<void> {
  const runner = join(import.meta.dirname, '..', 'test', 'trials', 'main.ts');
  if (spawnSync(process.execPath, [runner, name], { stdio: 'inherit' }).status !== 0) process.exitCode = 1;
}

const [first = '', role = ''] = process.argv.slice(2);
if (first === '--role') {
  // However the benchmark ends, its parts end with it.
  process.on('disconnect', () => process.exit());
  roles[role]?.();
}
else if (first === 'kubernetes') await benchKubernetes(process.argv.slice(3));
else if (first === 'beside') await benchBeside(process.argv.slice(3));
else if (first === 'deploy') await benchDeploy(process.argv.slice(3));
else if (first === 'fleet') benchFleet(process.argv.slice(3));
else if (first === 'kills') await benchKills(process.argv.slice(3));
else if (first === 'memory') await benchMemory(process.argv.slice(3));
else if (first === 'seeds') await benchSeeds(process.argv.slice(3));
else if (first === 'startup') await benchStartup(process.argv.slice(3));
else if (first === 'volume-commits') await benchVolumeCommits(process.argv.slice(3));
else if (first === 'workers') await benchWorkers(process.argv.slice(3));
else if (onHosts.includes(first)) {
  const starter = join(import.meta.dirname, 'hosts', 'main.ts');
  process.exitCode = spawnSync(process.execPath, [starter, ...process.argv.slice(2)], { stdio: 'inherit' }).status ?? 1;
}
else await main(process.argv.slice(2));
