// A worker thread that tries crash states.

import { workerData } from 'node:worker_threads';
import { present } from '../../../../cluster/assert.ts';
import { resolveOwnImportsQuickly } from '../../../world/own-imports.ts';
import { serveJobs } from '../../../world/threads.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import type { Subject } from '../../runner/crash-trial/subject.ts';
import { takeCore } from './cores.ts';
import type { PoolJob, PoolReply, PoolSetup } from './pool.ts';

resolveOwnImportsQuickly();
const { Volumes } = await import('../../../programs/recording/volumes.ts');
const { loadVariant } = await import('../../file/load.ts');
const { subjectOf } = await import('../../runner/crash-trial/subject.ts');
const { remainsOf } = await import('../../runner/crash-trial/trial.ts');
const { withImages } = await import('../../runner/images/run-images.ts');
const { attempt, OutOfTime } = await import('./attempt.ts');
const { unpackCourse, unpackCrash } = await import('./packing.ts');

const { written, linux, seed, timeUp } = workerData as PoolSetup;
let subject: Subject | undefined;
let course: Course | undefined;

function onPause(): void {
  if (Atomics.load(timeUp, 0) === 1) throw new OutOfTime();
}

async function load({ index, threads }: PoolJob & { kind: 'load' }): Promise<void> {
  subject = await subjectOf(withImages(await loadVariant(written), linux), seed);
  // The read-only bind mounts aren't in the recording.
  subject.folders.fill(new Volumes(subject.settings));
  takeCore(index, threads);
}

async function tryCrash({ crash, mayBeBrief }: PoolJob & { kind: 'try' }): Promise<PoolReply> {
  const known = present(course, 'the course');
  try {
    onPause();
    return { trial: await attempt(known, remainsOf(known, unpackCrash(crash, known)), { onPause }, mayBeBrief) };
  } catch (error) {
    if (error instanceof OutOfTime) return {};
    throw error;
  }
}

serveJobs(async (job: PoolJob): Promise<PoolReply> => {
  if (job.kind === 'try') return tryCrash(job);
  if (job.kind === 'load') await load(job);
  else course = unpackCourse(job.course, present(subject, 'the subject'));
  return {};
});
