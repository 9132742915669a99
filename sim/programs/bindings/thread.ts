// Starts a program's thread. Unlike the other files of this folder, this one and script.ts run on the kernel's side.

import { Worker } from 'node:worker_threads';
import { programLimits } from '../limits.ts';
import { CodeCache } from '../protocol/code-cache.ts';
import type { ProcessSetup } from '../protocol/messages.ts';
import { threadScript } from './script.ts';

export interface Thread {
  /** Whether it has ended by itself. This works while the caller blocks its own event loop. */
  hasDied(): boolean;
  /** Ends the thread, and resolves to the error of which it has died, if any. */
  stop(): Promise<NodeJS.ErrnoException | undefined>;
}

const filename = 'shoal:bindings';

/** An evaluated script has some globals that a program must not see. */
const starter = `
  const load = require;
  for (const name of ['require', 'module', 'exports', '__filename', '__dirname']) delete globalThis[name];
  const { source, cachedData, hasStarted } = load('node:worker_threads').workerData;
  Atomics.store(hasStarted, 0, 1);
  const script = new (load('node:vm').Script)(source, { filename: '${filename}', cachedData });
  script.runInThisContext()(load, script);`;

let source: string | undefined;

const codeMemory = new SharedArrayBuffer(programLimits.codeCacheBytes);
const codeCache = new CodeCache(codeMemory);
/** By their size. While one of them lives, V8 reuses its machine code in every thread that compiles the same bytes. */
const wasmModules = new Map<number, unknown>();

const resolutions = new Map<string, SharedArrayBuffer>();

function resolutionsOf({ file, mountTargets }: Pick<ProcessSetup, 'file' | 'mountTargets'>): SharedArrayBuffer {
  const key = [file, ...mountTargets].join('\n');
  if (!resolutions.has(key) && resolutions.size === programLimits.rememberedProgramsMax) resolutions.clear();
  const log = resolutions.get(key) ?? new SharedArrayBuffer(programLimits.resolutionBytes);
  resolutions.set(key, log);
  return log;
}

export function startThread(setup: Omit<ProcessSetup, 'resolutions' | 'codeCache'>, heapBytesMax: number): Thread {
  source ??= threadScript();
  const hasStarted = new Int32Array(new SharedArrayBuffer(4));
  // The thread sets its variables itself. Node would act on some of them, such as NODE_OPTIONS.
  const worker = new Worker(`{${starter}}`, {
    eval: true,
    workerData: {
      ...setup,
      source,
      cachedData: codeCache.get(filename),
      hasStarted,
      resolutions: resolutionsOf(setup),
      codeCache: codeMemory,
    },
    env: {},
    // Unless these are piped, nothing is sent to the thread in real time.
    stdout: true,
    stderr: true,
    execArgv: ['--expose-internals', '--no-warnings'],
    name: setup.hostname,
    resourceLimits: { maxOldGenerationSizeMb: heapBytesMax / 2 ** 20 },
  });
  let error: Error | undefined;
  worker.on('error', (thrown: Error) => {
    error = thrown;
  });
  worker.on('message', ([bytes, module]: [number, unknown]) => {
    if (wasmModules.size < programLimits.keptWasmModulesMax) wasmModules.set(bytes, module);
  });
  worker.unref();
  const exited = new Promise((resolve) => worker.once('exit', resolve));
  const key = Object.getOwnPropertySymbols(worker).find(({ description }) => description === 'kHandle');
  const handle = key && (worker as unknown as Record<symbol, { loopIdleTime?(): number } | undefined>)[key];

  return {
    // The time is -1 both before the thread runs and after it has ended.
    hasDied: () => Atomics.load(hasStarted, 0) === 1 && handle?.loopIdleTime?.() === -1,
    async stop() {
      void worker.terminate();
      await exited;
      return error;
    },
  };
}
