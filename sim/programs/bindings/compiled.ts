// Spares a thread from compiling Node's own modules and these bindings again. V8 compiles a function at its first call, so
// the code is saved after the program has run for a while.

import { Script } from 'node:vm';
import { CodeCache } from '../protocol/code-cache.ts';
import { setup } from './kernel.ts';

export const codeCache = new CodeCache(setup.codeCache);

/** The thread's script provides it. */
declare const ownScript: Script;

/** By then, a program has usually served or sent some requests. */
const warmSteps = 150;

const scripts = new Map([['shoal:bindings', ownScript]]);
const unsaved = new Map<string, Script>();

/** Returns the function that Node makes of a module of its own. */
export function compileBuiltin(id: string, body: string): (...args: unknown[]) => void {
  const filename = `node:${id}`;
  const cachedData = codeCache.get(filename);
  const source = `(function (exports, require, module, process, internalBinding, primordials) {${body}\n})`;
  const script = new Script(source, { filename, ...(cachedData && { cachedData }) });
  scripts.set(filename, script);
  if (cachedData === undefined || script.cachedDataRejected === true) unsaved.set(filename, script);
  return script.runInThisContext() as (...args: unknown[]) => void;
}

/** Called between events. Each program adds the functions that it uses once. */
export function saveCompiledCode(steps: number): void {
  if (unsaved.size > 0) save(unsaved);
  unsaved.clear();
  if (steps !== warmSteps || codeCache.get(setup.file) !== undefined) return;
  codeCache.set(setup.file, new Uint8Array());
  save(scripts);
}

function save(chosen: ReadonlyMap<string, Script>): void {
  for (const [filename, script] of chosen) codeCache.set(filename, script.createCachedData());
}
