// Node keeps what it compiled of our modules, so that a peer starts, and a command answers, in half the time.
// What always holds: only whoever runs them can write there (elsewhere others could leave code to be run);
// without such a place everything works, but starts as slowly as the first time.
// Source: the Node.js manual, module.enableCompileCache.

import { channel, subscribe } from 'node:diagnostics_channel';
import { enableCompileCache, flushCompileCache } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';

export function compileCacheDir(): string {
  const { NODE_COMPILE_CACHE: chosen = '', XDG_CACHE_HOME: caches = '' } = process.env;
  return chosen !== '' ? chosen : join(caches !== '' ? caches : join(homedir(), '.cache'), 'shoal');
}

/** For what is imported from now on. */
export function useCompileCache(): void {
  enableCompileCache(compileCacheDir());
  // Node would write it only at the exit, which a peer that loses power never reaches.
  onStarted(() => flushCompileCache());
}

/** A channel, because the bundle and its loader each have their own copy of this module. */
const startedChannel = 'shoal:started';

/** Tells the loader that a peer has run its start-up code, which is now worth keeping. */
export function announceStarted(): void {
  channel(startedChannel).publish(null);
}

export function onStarted(listener: () => void): void {
  subscribe(startedChannel, listener);
}
