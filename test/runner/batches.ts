// Groups test files that can share a process. Loading and compiling the sources takes longer than most unit tests
// and scenarios do, and starting peers takes longer than many end-to-end tests. Any other file gets a process of its own.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/**
 * The size of a batch, by group: a folder, or `tools` for the asynchronous tests of the simulator's tools. Each process
 * must warm up V8's compilers again, so large batches save CPU time. Larger ones would leave a core idle at the end.
 */
const filesPerBatch = { unit: 80, scenario: 45, sim: 24, tools: 24 };

/**
 * These flags save about a sixth of a simulation's CPU time. A larger heap needs fewer garbage collections, and most
 * functions run too rarely to be worth optimizing.
 */
const simulationFlags = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=64',
  '--initial-old-space-size=512',
  '--single-threaded-gc',
  '--invocation-count-for-turbofan=50000',
];

const runsPrograms = /\b(child_process|laterTranscripts)\b/;
const dependsOnProcess = /\b(worker_threads|globalThis|mock\.|process\.(chdir|env|kill|once|on)\b)/;
const measuresMemory = /\b(node:v8|memoryUsage)\b/;

/** While a file waits at its top level, uvu would start the other files' tests, and later run them again. */
const awaitsAtTopLevel = /^\S.*\bawait\b/m;

/** A helper loads once in a process, so its hooks would run for the first file alone, and its settings for all. */
const setsUpProcess = /^(test\.(before|after)\b|process\.(chdir\b|env\S* [?|]*= )|((export )?const [^=]*= )?await\b)/m;

const helpers = new Map();

/** Whether the file imports such a helper, directly or through others. */
function usesSetUp(file, source) {
  const imported = [...source.matchAll(/^(?:import|export|\} from)[^'\n]*'(\.[^']*\.ts)';$/gm)];
  // Some of these lines are in the text of a program that a test writes.
  const paths = imported
    .map(([, name]) => join(dirname(file), name))
    .filter((path) => path.startsWith('test/') && existsSync(path));
  return paths.some((path) => {
    if (helpers.has(path)) return helpers.get(path);
    // Helpers may import each other.
    helpers.set(path, false);
    const text = readFileSync(path, 'utf8');
    helpers.set(path, setsUpProcess.test(text) || usesSetUp(path, text));
    return helpers.get(path);
  });
}

const isAsynchronous = (source) => /\b(async|await)\b/.test(source);

/** Files of one group can share a process. Null for a file that can't. */
function groupOf(file) {
  const folder = /^test\/(unit|scenario|sim)\//.exec(file)?.[1];
  if (folder === undefined) return null;
  const source = readFileSync(file, 'utf8');
  if (runsPrograms.test(source) || usesSetUp(file, source)) return null;
  if (!isAsynchronous(source)) return folder;
  if (dependsOnProcess.test(source) || awaitsAtTopLevel.test(source)) return null;
  if (folder !== 'sim') return folder;
  return measuresMemory.test(source) ? null : 'tools';
}

const sharedClusterOf = (file) => /\bshared: '([\w-]+)'/.exec(readFileSync(file, 'utf8'))?.[1];

export function batches(files) {
  const groups = Map.groupBy(files, groupOf);
  const others = Map.groupBy(groups.get(null) ?? [], (file) => sharedClusterOf(file) ?? file);
  groups.delete(null);
  const shared = [...groups].flatMap(([group, inGroup]) =>
    Object.values(Object.groupBy(inGroup, (_, i) => Math.floor(i / filesPerBatch[group]))),
  );
  return [...others.values(), ...shared.reverse()];
}

/** Node's arguments for a batch. */
export function nodeArguments(batch) {
  if (batch.length === 1 && !/^test\/(scenario|sim)\//.test(batch[0])) return batch;
  return [...simulationFlags, 'test/runner/run-batch.ts', ...batch];
}
