// How Node is to run a peer. The installed command, `cli/shoal`, says the same.

import { executionAsyncResource } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

export const nodeFlags = [
  '--disable-warning=ExperimentalWarning',
  // In MB. Less costs a busy peer more collections; more takes an idle one past 180 MB.
  '--max-semi-space-size=16',
  // V8 would size the old generation by the small heap of an idle peer, and mark it again and again in a burst of writes.
  // This reserves no memory, and `idle-memory.ts` returns what a burst has taken.
  '--initial-old-space-size=160',
  '--expose-gc',
] as const;

/**
 * The V8 of Node 26 collects garbage in haste, with a step at each new buffer, once 64 MB of buffers came
 * since the last time: with 100,000 pods that held up the event loop for 0.6 s, now and again. Told so, it
 * counts them with the rest of the heap. A later version may not know the flag, and would complain.
 */
export function countBuffersWithHeap(): void {
  if (!process.versions.node.startsWith('26.')) return;
  setFlagsFromString('--external-memory-accounted-in-global-limit');
}

const keptTicks: object[] = [];

/**
 * A full collection discards the hidden class of Node's tick objects if none is alive. From then on V8 builds each of
 * them on a slow path, and `process.nextTick`, which streams call a dozen times per request, takes five times as long.
 */
export function keepTicksFast(): void {
  process.nextTick(() => { keptTicks[0] = executionAsyncResource(); });
}

/** Lets `releaseStartupMemory` work in a process that was started without `nodeFlags`. */
export function exposeCollector(): void {
  if (globalThis.gc !== undefined) return;
  setFlagsFromString('--expose-gc');
  globalThis.gc = runInNewContext('gc') as NodeJS.GCFunction;
}

/**
 * Loading the modules grows the young generation to its limit, and V8 keeps those pages even when idle. This returns
 * them to the system. It blocks for about 0.1 s, so it must run before the peer takes part in elections.
 */
export function releaseStartupMemory(): void {
  globalThis.gc?.({ type: 'major', flavor: 'last-resort' });
}
