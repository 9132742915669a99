// A worker thread that runs seeds of one scenario.

import { workerData } from 'node:worker_threads';
import { resolveOwnImportsQuickly } from '../../world/own-imports.ts';
import { serveJobs } from '../../world/threads.ts';
import type { Scenario } from '../file/load.ts';
import type { SeedJob } from './seeds.ts';

resolveOwnImportsQuickly();
const { loadWritten } = await import('../file/load.ts');
const { runTwiceIfFailing } = await import('./run.ts');
const { withImages } = await import('./images/run-images.ts');

const { source, overrides, isStrict, linux } = workerData as SeedJob;
let scenario: Scenario | undefined;

serveJobs(async (seed: number) => {
  scenario ??= withImages((await loadWritten(source, overrides)).scenario, linux);
  return runTwiceIfFailing(scenario, { seed }, isStrict);
});
