// `npm run bench [name…]`: what Shoal does, in figures, beside what it is measured against, in the same run.
// Nothing is asserted about time. The parts of a benchmark that need a process of their own are this program
// again, with `--role`.

import { benchApi } from './api.ts';
import { benchDisk } from './disk.ts';
import { benchFailover } from './failover.ts';
import { benchFencing } from './fencing.ts';
import { benchGrowth } from './growth.ts';
import { benchIdle } from './idle.ts';
import { benchKubernetes } from './kubernetes/compare.ts';
import { benchLab } from './lab.ts';
import { load } from './load.ts';
import { benchLog } from './log.ts';
import { member } from './member.ts';
import { benchMishaps } from './mishaps.ts';
import { benchOutages } from './outages.ts';
import { benchPeers } from './peers.ts';
import { benchPrediction, benchRehearse } from './rehearse.ts';
import { benchSenders } from './senders.ts';
import { benchScale, benchSim } from './sim.ts';
import { benchStates } from './states.ts';
import { benchTraffic } from './traffic.ts';
import { trafficClient } from './traffic-load.ts';
import { benchUpgrade } from './upgrade.ts';
import { benchRestore } from './restore.ts';
import { writer } from './write-load.ts';

const benchmarks: Readonly<Record<string, () => Promise<unknown>>> = {
  disk: benchDisk,
  log: benchLog,
  api: benchApi,
  states: benchStates,
  failover: benchFailover,
  idle: benchIdle,
  sim: benchSim,
};
/** Only where they are named: they take long. */
const long: typeof benchmarks = {
  rehearse: benchRehearse, prediction: benchPrediction,
  growth: benchGrowth,
  outages: benchOutages,
  restore: benchRestore,
  fencing: benchFencing,
  mishaps: benchMishaps,
  scale: benchScale, lab: benchLab, peers: benchPeers, senders: benchSenders, traffic: benchTraffic, upgrade: benchUpgrade,
};

const roles: Readonly<Record<string, () => void>> = { load, member, traffic: trafficClient, writer };

async function main(names: readonly string[]): Promise<void> {
  const all = { ...benchmarks, ...long };
  const unknown = names.find((name) => !Object.hasOwn(all, name));
  if (unknown !== undefined) {
    console.error(`no benchmark is named "${unknown}"; there are: kubernetes, ${Object.keys(all).join(', ')}`);
    process.exitCode = 2;
    return;
  }
  const wanted = names.length === 0 ? Object.keys(benchmarks) : names;
  for (const [name, run] of Object.entries(all)) {
    if (wanted.includes(name)) await run();
  }
}

const [first = '', role = ''] = process.argv.slice(2);
if (first === '--role') {
  // However the benchmark ends, its parts end with it.
  process.on('disconnect', () => process.exit());
  roles[role]?.();
}
else if (first === 'kubernetes') await benchKubernetes(process.argv.slice(3));
else await main(process.argv.slice(2));
