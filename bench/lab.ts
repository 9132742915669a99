// Times the lab on 5,000 nodes and 150,000 pods through a simulated day of failures.

import { join } from 'node:path';
import { loadExperiment } from '../sim/lab/experiment/load.ts';
import { executeRun } from '../sim/lab/run.ts';

export async function benchLab(): Promise<void> {
  const startMs = performance.now(),
    startCpu = process.cpuUsage();
  const experiment = loadExperiment(join(import.meta.dirname, '../examples/lab/scale.yaml'));
  for (const run of experiment.runs) {
    const { podsMoved, unplaced } = (await executeRun(experiment, run)).metrics;
    console.log(`lab: ${podsMoved} pods replaced, ${unplaced} left without a node`);
  }
  const { user, system } = process.cpuUsage(startCpu),
    seconds = (performance.now() - startMs) / 1000;
  console.log(
    `${seconds.toFixed(0)} s, ${((user + system) / 1e6).toFixed(0)} s of CPU, ` +
      `peak memory ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`,
  );
}
