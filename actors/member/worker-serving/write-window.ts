// Limits how many of its workers' writes a member has in the log at once. The log is first come, first served, so a burst
// of pod statuses would otherwise delay lease renewals and clients' calls. The window narrows while commits are slow.

import { workerLimits } from '../../../cluster/limits/workers.ts';

type Done = (hasCommitted: boolean) => void;

export interface WriteWindow {
  hasRoom(isUrgent: boolean): boolean;
  /** `start` must call `done` once, and not before it returns. An urgent write starts at once. */
  add(bytes: number, isUrgent: boolean, start: (done: Done) => void): void;
}

export function createWriteWindow(nowMs: () => number, countWorkers: () => number = () => 0): WriteWindow {
  const { writeWindowMin, writeWindowMax, writeDelayMs, requestsPerMemberMax, writesWaitingBytesMax } = workerLimits;
  const waiting: { readonly bytes: number; start(done: Done): void }[] = [];
  let width: number = writeWindowMin,
    running = 0,
    waitingBytes = 0;
  /** What distance and disks cost without any load. */
  let fastestMs = Infinity;

  function adapt(tookMs: number): void {
    fastestMs = Math.min(fastestMs, tookMs);
    const widens = waiting.length > 0 && tookMs < fastestMs + writeDelayMs;
    // A busy leader is slow however few writes it gets, and must not start pods faster than they can report.
    const narrowest = Math.max(writeWindowMin, Math.floor(countWorkers() / workerLimits.workersPerWrite));
    width = Math.min(writeWindowMax, Math.max(narrowest, width + (widens ? 1 : -1)));
  }

  function run(start: (done: Done) => void): void {
    const sinceMs = nowMs();
    running += 1;
    start((hasCommitted) => {
      running -= 1;
      if (hasCommitted) adapt(nowMs() - sinceMs);
      startWaiting();
    });
  }

  function startWaiting(): void {
    for (const { bytes, start } of waiting.splice(0, Math.max(0, width - running))) {
      waitingBytes -= bytes;
      run(start);
    }
  }

  return {
    hasRoom: (isUrgent) =>
      isUrgent
        ? running < requestsPerMemberMax
        : waiting.length < requestsPerMemberMax && waitingBytes < writesWaitingBytesMax,
    add(bytes, isUrgent, start) {
      if (isUrgent) return run(start);
      waiting.push({ bytes, start });
      waitingBytes += bytes;
      startWaiting();
    },
  };
}
