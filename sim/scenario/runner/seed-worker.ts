// A worker thread that runs seeds of one scenario file.

import { workerData } from 'node:worker_threads';
import { resolveOwnImportsQuickly } from '../../world/own-imports.ts';
import { serveJobs } from '../../world/threads.ts';
import type { Scenario } from '../load.ts';
import type { SeedJob } from './seeds.ts';
import { fileOrProject } from '../project-scenario.ts';

resolveOwnImportsQuickly();
const { loadScenario } = await import('../load.ts');
const { runTwiceIfFailing } = await import('./run.ts');
const { withImages } = await import('./run-images.ts');

const { file, isStrict, linux } = workerData as SeedJob;
let scenario: Scenario | undefined;

serveJobs(async (seed: number) =>
  runTwiceIfFailing((scenario ??= withImages(await loadScenario(fileOrProject(file)), linux)), { seed }, isStrict),
);
