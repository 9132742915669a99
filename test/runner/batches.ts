// Groups test files that can share a process. Loading and compiling the sources takes longer than most unit tests
// and scenarios do, and starting peers takes longer than many end-to-end tests. Any other file that is asynchronous or
// starts processes gets a process of its own.

import { readFileSync } from 'node:fs';

/** Small enough that the last batch doesn't keep one core busy for long. */
const filesPerBatch = 12;

const canShare = (file) =>
  /^test\/(unit|scenario|sim)\//.test(file) &&
  !/\b(async|await|child_process|laterTranscripts)\b/.test(readFileSync(file, 'utf8'));

const sharedClusterOf = (file) => /\bshared: '([\w-]+)'/.exec(readFileSync(file, 'utf8'))?.[1];

export function batches(files) {
  const sharing = files.filter(canShare);
  const shared = [...Map.groupBy(sharing, (file) => file.split('/')[1]).values()].flatMap((folder) =>
    Object.values(Object.groupBy(folder, (_, i) => Math.floor(i / filesPerBatch))),
  );
  const others = Map.groupBy(
    files.filter((file) => !sharing.includes(file)),
    (file) => sharedClusterOf(file) ?? file,
  );
  return [...others.values(), ...shared.reverse()];
}

/** Node's arguments for a batch. With static imports, every file registers its tests before uvu runs any. */
export function nodeArguments(batch) {
  if (batch.length === 1) return batch;
  const imports = batch.map((file) => `import ${JSON.stringify(`./${file}`)};`);
  return ['--max-semi-space-size=64', '--input-type=module', '--eval', imports.join('')];
}
