// Lets async code run in simulated time. After an event wakes such code, time stands still until all the promise
// callbacks that follow from it have run, so a run stays a function of its seed.

import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../sdk/environment.ts';
import { worldEpochMs } from '../../world/ports/clock.ts';
import type { World } from '../../world/world.ts';

export interface Loop extends Clock {
  /** To be called by an event that settles a promise. */
  wake(): void;
  /** Runs a task beside the main one. If it rejects, `drive` does. */
  spawn(task: Promise<unknown>): void;
  /** Advances the world until the task settles. Without `pace`, it may only await simulated things. */
  drive<T>(task: Promise<T>, pace?: PaceFunction): Promise<T>;
}

/** Waits for the simulation's next turn, and resolves to the simulated time up to which it may run. */
export type PaceFunction = (nowMs: number) => Promise<number>;

const flatOut: PaceFunction = () => setImmediate(Infinity);

/** Between batches, real timers and signal handlers get their turn. */
const stepsAtOnceMax = 2_000;

export function createLoop(world: World, epochMs: number = worldEpochMs): Loop {
  const { heap } = world;
  let woken = false;
  const errors: unknown[] = [];
  const wake = (): void => {
    woken = true;
  };
  const spawn = (task: Promise<unknown>): void => void task.catch((error: unknown) => errors.push(error));

  return {
    wake,
    spawn,
    now: () => Math.floor(epochMs + heap.nowMs()),
    after(ms, work) {
      const task = heap.at(heap.nowMs() + ms, () => {
        wake();
        work();
      });
      return () => heap.cancel(task);
    },
    async drive(task, pace = flatOut) {
      let done = false;
      spawn(
        task.then(() => {
          done = true;
        }),
      );
      for (;;) {
        const untilMs = await pace(heap.nowMs());
        if (errors.length > 0) throw errors[0];
        if (done) return task;
        woken = false;
        for (let steps = 0; steps < stepsAtOnceMax && !woken && heap.step(untilMs); steps += 1);
        const crash = world.violation();
        if (crash !== null) throw new Error(`a simulated peer crashed; please report this bug: ${crash.message}`);
      }
    },
  };
}
