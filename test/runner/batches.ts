// Groups test files that can share a process. Loading and compiling the sources takes longer than most unit tests
// and scenarios do, and starting peers takes longer than many end-to-end tests. Any other file gets a process of its own.

import { readFileSync } from 'node:fs';

/**
 * The size of a batch, by folder. Each process must warm up V8's compilers again, so large batches save CPU time. At
 * these sizes, no batch runs for more than a few minutes.
 */
const filesPerBatch = { unit: 45, scenario: 28, sim: 12 };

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

/** While a file waits at its top level, uvu would start the other files' tests, and later run them again. */
const awaitsAtTopLevel = /^\S.*\bawait\b/m;

function canShare(file) {
  if (!/^test\/(unit|scenario|sim)\//.test(file)) return false;
  const source = readFileSync(file, 'utf8');
  if (runsPrograms.test(source)) return false;
  if (!/\b(async|await)\b/.test(source)) return true;
  // The simulator's asynchronous tests run its command, and each takes long enough to be a job of its own.
  return !file.startsWith('test/sim/') && !dependsOnProcess.test(source) && !awaitsAtTopLevel.test(source);
}

const sharedClusterOf = (file) => /\bshared: '([\w-]+)'/.exec(readFileSync(file, 'utf8'))?.[1];

export function batches(files) {
  const sharing = files.filter(canShare);
  const shared = [...Map.groupBy(sharing, (file) => file.split('/')[1])].flatMap(([folder, inFolder]) =>
    Object.values(Object.groupBy(inFolder, (_, i) => Math.floor(i / filesPerBatch[folder]))),
  );
  const others = Map.groupBy(
    files.filter((file) => !sharing.includes(file)),
    (file) => sharedClusterOf(file) ?? file,
  );
  return [...others.values(), ...shared.reverse()];
}

/** Node's arguments for a batch. With static imports, every file registers its tests before uvu runs any. */
export function nodeArguments(batch) {
  if (batch.length === 1) return /^test\/(scenario|sim)\//.test(batch[0]) ? [...simulationFlags, ...batch] : batch;
  const imports = batch.map((file) => `import ${JSON.stringify(`./${file}`)};`);
  return [...simulationFlags, '--input-type=module', '--eval', imports.join('')];
}
