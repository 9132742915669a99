// Decides whose update a member sends next. An event does a bounded amount of that, so that the log and heartbeats get
// their turn. Workers with a fencing lease come first, then those with changes of their own. What all workers get alike
// comes last, in rounds, and the longer a round has taken, the longer the member rests before the next.

import { limits } from '../../../cluster/limits.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { countVisits, objectsVisited } from '../../../cluster/state/work.ts';
import type { Core } from '../../core/core.ts';

export interface UpdateQueue<Worker> {
  add(worker: Worker, isUrgent: boolean): void;
  remove(worker: Worker): void;
  /** Starts a round at once after a quiet spell. Otherwise the next one starts when it is due. */
  requestRound(): void;
}

export interface UpdateQueueHooks<Worker, Content> {
  /** Null if no worker lags behind. */
  planRound(): { readonly workers: readonly Worker[]; readonly content: Content } | null;
  send(worker: Worker, content?: Content): void;
}

export function createUpdateQueue<Worker, Content>(
  core: Core,
  hooks: UpdateQueueHooks<Worker, Content>,
): UpdateQueue<Worker> {
  const urgent = new Set<Worker>(),
    ordinary = new Set<Worker>(),
    inRound = new Set<Worker>();
  let round: { readonly content: Content; readonly size: number; readonly sinceMs: number } | null = null;
  let isResting = false,
    isScheduled = false;

  function schedule(): void {
    if (!isScheduled) core.arm('workers/flush', 0, flush);
    isScheduled = true;
  }

  function remove(worker: Worker): void {
    for (const queue of [urgent, ordinary, inRound]) queue.delete(worker);
  }

  function send(queue: Set<Worker>, content?: Content): void {
    const visitsMax = objectsVisited() + limits.visitsPerTurn;
    for (const worker of queue) {
      if (objectsVisited() >= visitsMax) return;
      countVisits(workerLimits.visitsPerUpdate);
      // Any update brings a worker at least as far as the round would.
      const hasOwnChanges = urgent.has(worker) || ordinary.has(worker);
      remove(worker);
      hooks.send(worker, hasOwnChanges ? undefined : content);
    }
  }

  function flush(): void {
    isScheduled = false;
    send(urgent);
    send(ordinary);
    // A round gets a full turn too. The further it fell behind, the more each other update would have to encode.
    send(inRound, round?.content);
    if (round !== null && inRound.size === 0) rest(round.size, core.now() - round.sinceMs);
    if (urgent.size + ordinary.size + inRound.size > 0) schedule();
  }

  function rest(size: number, tookMs: number): void {
    const { sharedIntervalMs, sharedIntervalMsPerWorker, sharedRestFactor, sharedRestMsMax } = workerLimits;
    // A round of a few workers is cheap, however long it had to wait for the thread.
    const loadMs = Math.min(sharedRestFactor * Math.min(tookMs, 2 * size), sharedRestMsMax);
    round = null;
    isResting = true;
    core.arm('workers/pace', sharedIntervalMs + size * sharedIntervalMsPerWorker + loadMs, () => {
      isResting = false;
      requestRound();
    });
  }

  function requestRound(): void {
    const plan = round !== null || isResting ? null : hooks.planRound();
    if (plan === null) return;
    round = { content: plan.content, size: plan.workers.length, sinceMs: core.now() };
    for (const worker of plan.workers) inRound.add(worker);
    schedule();
  }

  return {
    remove,
    requestRound,
    add(worker, isUrgent) {
      (isUrgent ? urgent : ordinary).add(worker);
      schedule();
    },
  };
}
