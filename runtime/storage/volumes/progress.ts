// Lets a long operation show that it is advancing, which tells a large volume from a hung one.

import { AsyncLocalStorage } from 'node:async_hooks';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';

const listener = new AsyncLocalStorage<() => void>();

export function withProgress<T>(onProgress: () => void, work: () => Promise<T>): Promise<T> {
  let reportedMs = performance.now();
  return listener.run(() => {
    if (performance.now() - reportedMs < volumeLimits.progressIntervalMs) return;
    reportedMs = performance.now();
    onProgress();
  }, work);
}

export const noteProgress = (): void => listener.getStore()?.();

/** For work that has a timeout of its own, such as the engine's. */
export function whileBusy<T>(work: Promise<T>): Promise<T> {
  const timer = setInterval(noteProgress, volumeLimits.progressIntervalMs);
  return work.finally(() => clearInterval(timer));
}
