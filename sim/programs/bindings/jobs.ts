// The threads of libuv's pool. Jobs begin in order as threads become free, and each takes a drawn time.

import { AsyncResource } from 'node:async_hooks';
import { durationMs, happens, stallMs } from '../protocol/outcomes.ts';
import { random } from './chance.ts';
import { after, setup } from './kernel.ts';

/** It holds its thread until it calls `release`. */
type Job = (release: () => void) => void;

const { outcomes } = setup;
const threadsMax = 1_024;
/** libuv reads its variable at the first job, so a program may still set it. */
let threads: number | undefined;
let busyThreads = 0;
const queued = new Set<Job>();
const pendingEffects = new Set<() => void>();

function threadCount(): number {
  const wanted = Number.parseInt(process.env['UV_THREADPOOL_SIZE'] ?? '4', 10) || 1;
  return wanted < 0 ? threadsMax : Math.min(wanted, threadsMax);
}

/** `effect` happens at the job's beginning or at its end, and must not throw. */
export function runJob(usualMs: number, done: () => void, effect?: () => void): void {
  if (effect !== undefined) pendingEffects.add(effect);
  function takeEffect(): void {
    if (effect !== undefined && pendingEffects.delete(effect)) effect();
  }
  takeThread((release) => {
    if (!happens(random, outcomes.lateEffectOdds)) takeEffect();
    // Where nothing is reordered, equal jobs also end in order.
    after(
      outcomes.lateEffectOdds === 0 ? usualMs + stallMs(random, outcomes) : durationMs(random, outcomes, usualMs),
      () => {
        takeEffect();
        release();
        done();
      },
    );
  });
}

export function takeThread(job: Job): void {
  threads ??= threadCount();
  if (busyThreads === threads) return void queued.add(AsyncResource.bind(job));
  busyThreads += 1;
  job(releaseThread);
}

function releaseThread(): void {
  const [next] = queued;
  if (next === undefined) {
    busyThreads -= 1;
    return;
  }
  queued.delete(next);
  next(releaseThread);
}

/** A process that exits waits for the jobs that it has submitted, but runs none of their callbacks. */
export function finishJobs(): void {
  for (const effect of pendingEffects) effect();
  pendingEffects.clear();
}
