// Runs a scenario for a range of seeds, on several threads.

import { threadsFor } from '../../world/threads.ts';
import { canBeReadAgain } from '../file/project-scenario.ts';
import type { OpenScenario } from './open.ts';
import type { ScenarioResult } from './result.ts';
import type { LinuxSetup } from './images/run-images.ts';

export interface SeedJob extends Pick<OpenScenario, 'source' | 'overrides'> {
  readonly isStrict: boolean;
  readonly linux?: LinuxSetup | undefined;
}

/** Yields the results in the order of the seeds. This thread is one of the `jobs`, and plays its seeds with `runHere`. */
export async function* runSeeds(
  job: SeedJob,
  [first, last]: readonly [number, number],
  jobs: number,
  runHere: (seed: number, signal: AbortSignal) => Promise<ScenarioResult>,
): AsyncGenerator<ScenarioResult> {
  const ended = new AbortController();
  // Each thread reads the file, so that its messages can name lines.
  const count = typeof job.source !== 'string' || canBeReadAgain(job.source) ? jobs : 1;
  const threads = threadsFor(import.meta.url, 'seed-worker', count, job, (seed: number) => runHere(seed, ended.signal));
  function* seeds(): Generator<number> {
    for (let seed = first; seed <= last; seed += 1) yield seed;
  }
  try {
    yield* threads.map(seeds());
  } finally {
    ended.abort();
    await threads.close();
  }
}
