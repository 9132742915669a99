// Runs the command line from its bundle, where there is one. A release archive brings it, and a checkout builds it. The
// npm package has none, so that the libraries that run are those that npm has installed and audits.

import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { onStarted } from '../../host/compile-cache.ts';
import { checkoutBundle, checkoutBundleFile } from './checkout.ts';
import { compileWithCache } from './code-cache.ts';

/** Relative to an unpacked release. */
export const releaseBundle = 'lib/program.js';

type BundledProgram = (
  module: { exports: { finished?: Promise<void> } },
  require: NodeJS.Require,
  metaOf: (file: string) => Pick<ImportMeta, 'url' | 'filename' | 'dirname'>,
  importUnbundled: (url: string) => Promise<unknown>,
) => void;

const isCheckout = import.meta.url.endsWith('.ts');
const root = join(import.meta.dirname, '..', '..', '..', isCheckout ? '.' : '..');

/** Resolves when the command has ended, or at once with false if it must be run from its modules. */
export async function runBundled(): Promise<boolean> {
  const program = await startBundle();
  await program?.finished;
  return program !== null;
}

/** A function of its own, because one that waited for the command's end would keep the file's bytes until then. */
async function startBundle(): Promise<{ finished?: Promise<void> } | null> {
  const source = await findBundle();
  if (source === null) return null;
  const isPeer = ['start', 'join', 'restore'].includes(process.argv[2] ?? '');
  if (isPeer) {
    // Compiled code is valid only under the same flags, so a peer's are set first.
    const { countBuffersWithHeap, exposeCollector } = await import('../../host/node-flags.ts');
    countBuffersWithHeap();
    exposeCollector();
  }
  const file = join(root, isCheckout ? checkoutBundleFile : releaseBundle);
  const { script, keep } = compileWithCache(source, file, isPeer ? 'peer' : useOf(process.argv.slice(2)));
  if (isPeer) onStarted(keep);
  else process.once('exit', keep);
  const module: Parameters<BundledProgram>[0] = { exports: {} };
  (script.runInThisContext() as BundledProgram)(module, createRequire(file), metaOf, (url) => import(url));
  return module.exports;
}

/** The cache holds what its first run has compiled, so the everyday commands don't share theirs with any other. */
function useOf(words: readonly string[]): string {
  if (words.some((word) => ['--help', '-h', '--version', '-V'].includes(word))) return 'help';
  if (words[0] === 'compose') return words.includes('up') || words.includes('run') ? 'deploy' : 'compose';
  return words[0] === 'deploy' ? 'deploy' : 'command';
}

async function findBundle(): Promise<Buffer | null> {
  // Debuggers, profilers and module hooks need the files as they are.
  const nodeOptions = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ');
  if (process.env['SHOAL_BUNDLE'] === '0' || /--(inspect|cpu-prof|import|require)/.test(nodeOptions)) return null;
  if (isCheckout) return checkoutBundle(root, 'runtime/cli/program.ts');
  const file = join(root, releaseBundle);
  return existsSync(file) ? readFileSync(file) : null;
}

function metaOf(file: string): Pick<ImportMeta, 'url' | 'filename' | 'dirname'> {
  const filename = join(root, file);
  return { filename, dirname: dirname(filename), url: pathToFileURL(filename).href };
}
