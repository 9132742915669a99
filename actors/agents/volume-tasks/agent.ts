// Runs this node's volume tasks, one at a time.

import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { finished, volumeTasks } from '../../../cluster/objects/volume-task.ts';
import { allTasks } from '../../../cluster/state/volume-tasks.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent } from '../agent.ts';
import { startAttempt } from './attempt.ts';
import type { Attempt } from './attempt.ts';
import { hasLostCopy, jobOf } from './jobs.ts';

export function createVolumeTaskAgent(services: PeerServices): Agent | null {
  const { host, clock, self } = services;
  if (host?.ports.volumeTasks === undefined) return null;
  /** By the uid of a task that is not to be tried again yet. */
  const resting = new Map<string, unknown>();
  let current: Attempt | null = null;
  let started = false;

  function rest(uid: string, ms: number): void {
    resting.set(
      uid,
      clock.setTimeout(() => {
        resting.delete(uid);
        review();
      }, ms),
    );
  }

  function review(): void {
    if (!started || services.isStale?.() === true) return;
    if (current !== null) return current.review();
    const state = services.state();
    for (const task of allTasks(state)) {
      const { uid } = task.metadata;
      if (resting.has(uid)) continue;
      if (hasLostCopy(state, task, self.name)) {
        const failed = finished(task, `the copy on node ${self.name} is no longer in sync`, services.wallMs());
        services.submit([updateOp(volumeTasks, task, failed)], null, () => {});
        rest(uid, volumeTaskLimits.retryMs);
      }
      const job = jobOf(state, task, self.name);
      if (job === null) continue;
      current = startAttempt(services, task, job, (restMs) => {
        current = null;
        rest(uid, restMs);
        review();
      });
      return;
    }
  }

  return {
    start() {
      started = true;
      review();
    },
    caughtUp: review,
    changes: review,
    reset: review,
    stop() {
      started = false;
      current?.stop();
      for (const timer of resting.values()) clock.clearTimeout(timer);
    },
  };
}
