// Decides how many jobs run at once.

import { availableParallelism } from 'node:os';

/** Three light jobs fit, or a cluster and a light one, or two clusters. */
const capacity = 8,
  weights = { light: 2.5, cluster: 4, exclusive: 5 };

/** Calls `run(job, slot)` for each job. No two jobs that start peers have the same slot at the same time. */
export async function runAll(jobs, run) {
  // Simulations use no real clock, so they run at low priority, on the CPU time that real peers leave unused.
  const simulations = jobs.filter(({ kind }) => kind === 'simulation');
  const background = Array.from({ length: Math.min(4, availableParallelism()) }, async () => {
    while (simulations.length > 0) await run(simulations.shift(), 0);
  });
  await Promise.all([
    runWeighted(
      jobs.filter(({ kind }) => kind !== 'simulation'),
      run,
    ),
    ...background,
  ]);
}

async function runWeighted(queue, run) {
  const running = new Map();
  while (queue.length + running.size > 0) {
    const used = [...running.values()].reduce((sum, { job }) => sum + weights[job.kind], 0);
    const next = queue.findIndex(({ kind }) => used + weights[kind] <= capacity);
    if (next < 0) {
      await Promise.race([...running.values()].map(({ done }) => done));
      continue;
    }
    const [job] = queue.splice(next, 1),
      slot = [0, 1, 2].find((each) => !running.has(each));
    running.set(slot, { job, done: run(job, slot).finally(() => running.delete(slot)) });
  }
}
