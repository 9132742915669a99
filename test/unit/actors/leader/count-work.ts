// Prints, as JSON, how often each of the product's functions and loops runs for each event of `busy-cluster.ts`.
// V8's coverage does the counting, so no code can be left out. It affects the whole process, which is why this has its own.

import { Session } from 'node:inspector/promises';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
// Loops are counted only in code that is loaded after this.
const { createBusyCluster } = await import('./busy-cluster.ts');
const { schedulerLimits } = await import('../../../../cluster/limits/scheduler.ts');
// The scheduler compares a bounded sample of the nodes. This lowers the bound, so that both clusters are above it.
schedulerLimits.scoredNodesMin = 30;

/** By `file:line`, since the last call. */
async function takeCounts() {
  const { result } = await session.post('Profiler.takePreciseCoverage');
  const counts = {};
  for (const { url, functions } of result) {
    const file = url.startsWith('file:') ? relative(root, fileURLToPath(url)) : '';
    if (!/^(actors|cluster)\//.test(file)) continue;
    for (const { ranges } of functions) {
      const count = Math.max(...ranges.map((range) => range.count));
      if (count > 0) counts[`${file}@${ranges[0].startOffset}`] = count;
    }
  }
  return counts;
}

const { world, lead, events, readyPods } = createBusyCluster(Number(process.argv[2]));
const ready = readyPods();
const work = {};
let leader = lead();
for (const { name, perform, forMs } of events) {
  if (forMs > 5_000) leader = lead();
  await takeCounts();
  perform();
  const writes = world.run(forMs).length;
  const counts = await takeCounts();
  work[name] = { writes, counts, controllers: leader.figures().queues.map((queue) => queue.name) };
}
console.log(JSON.stringify({ ready, work }));
