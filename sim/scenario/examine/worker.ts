// A worker thread that runs variants of a scenario, for a search or for shrinking.

import { workerData } from 'node:worker_threads';
import { resolveOwnImportsQuickly } from '../../world/own-imports.ts';
import { serveJobs } from '../../world/threads.ts';
import type { ScenarioInput } from '../file/schema.ts';
import type { VariantSetup } from './replayer.ts';

resolveOwnImportsQuickly();
const { loadVariant } = await import('../file/load.ts');
const { runLoaded } = await import('../runner/run.ts');
const { withImages } = await import('../runner/images/run-images.ts');

const { linux, timeUp } = workerData as VariantSetup;
const isTimeUp = (): boolean => timeUp !== undefined && Atomics.load(timeUp, 0) === 1;

serveJobs(async (scenario: ScenarioInput) => runLoaded(withImages(await loadVariant(scenario), linux), { isTimeUp }));
