// Lets Node's module loader find the program's real files, wherever they are, and modules in its volumes.

import { fileURLToPath, pathToFileURL } from 'node:url';
import { CallFailure } from '../protocol/messages.ts';
import { errnoOf } from './errors.ts';
import { absolute, isFolder, statusOf } from './file-operations.ts';
import { isMounted, kindInImage, moduleFiles, readImageFile, realFiles } from './image.ts';
import { builtin, override, refusal } from './internals.ts';
import { setup } from './kernel.ts';
import { esmLoader } from './packages.ts';

interface Loader {
  enableCompileCache(folder: string): void;
  runMain(file: string): void;
  _preloadModules(requests: string[]): void;
}

export function simulateModules(): void {
  const loader = builtin<Loader>('module');
  if (setup.compileCache !== undefined) loader.enableCompileCache(setup.compileCache);
  override(loader, {
    // The first would write where the program says, and the second starts a thread.
    enableCompileCache: () => ({ status: 0, message: 'the simulator keeps the cache' }),
    register: refusal('module.register'),
  });

  const fs = builtin<{ realpathSync(path: string, options?: object): string }>('fs');
  const { realpathCacheKey } = builtin<{ realpathCacheKey: symbol }>('internal/fs/utils');
  const { realpathSync } = fs;
  // Only the loader passes that key.
  function resolveModule(path: string, options?: object): string {
    const isLoader = typeof options === 'object' && options !== null && realpathCacheKey in options;
    if (!isLoader || isMounted(path) || realFiles.internalModuleStat(path) !== 0) return realpathSync(path, options);
    const real = realFiles.realpath(path, 'utf8');
    moduleFiles.add(real);
    return real;
  }
  fs.realpathSync = Object.assign(resolveModule, realpathSync);
  shortenReads();
}

/** The loader reads each ES module by its URL, which would otherwise take a descriptor and four operations. */
function shortenReads(): void {
  const fs = builtin<{ readFileSync(path: unknown, options?: unknown): unknown }>('fs');
  const { readFileSync } = fs;
  fs.readFileSync = (target, options) => {
    const path = target instanceof URL && options === undefined ? fileURLToPath(target) : '';
    return moduleFiles.has(path) && kindInImage(path) === 'file' ? readImageFile(path) : readFileSync(target, options);
  };
}

const invalidArgumentCode = 9;

const valuesOf = (flag: string): string[] => setup.flags.flatMap(([name, value]) => (name === flag ? value : []));

/** Carries out the flags in Node's own order. */
export function runProgram(): void {
  const { existsSync } = builtin<{ existsSync(path: string): boolean }>('fs');
  for (const path of valuesOf('--env-file').filter((each) => !existsSync(each))) {
    console.error(`node: ${path}: not found`);
    process.exit(invalidArgumentCode);
  }
  const envFiles = setup.flags.filter(([name, path]) => name.startsWith('--env-file') && existsSync(path));
  // A later file wins, and loading never overwrites a variable.
  for (const [, path] of envFiles.toReversed()) process.loadEnvFile(path);
  const loader = builtin<Loader>('module');
  if (valuesOf('--require').length > 0) loader._preloadModules(valuesOf('--require'));
  if (valuesOf('--import').length === 0) return loader.runMain(setup.file);
  void importInTurn(valuesOf('--import')).then(() => loader.runMain(setup.file));
}

async function importInTurn(specifiers: readonly string[]): Promise<void> {
  const parentUrl = pathToFileURL(`${setup.cwd}/`).href;
  for (const specifier of specifiers) await esmLoader.import(specifier, parentUrl, {});
}

/** 0 for a file, 1 for a folder, and less if there is neither. */
export function moduleStat(path: string): number {
  const real = isMounted(path) ? errnoOf('ENOENT') : realFiles.internalModuleStat(path);
  // The search for a package climbs to the root. The kernel must not hear of it, or checkouts would differ in their calls.
  if (real >= 0 || path.includes('/node_modules')) return real;
  try {
    const status = statusOf(absolute(path), true);
    return status === null ? real : Number(isFolder(status));
  } catch (failure) {
    if (failure instanceof CallFailure) return errnoOf(failure.code);
    throw failure;
  }
}
