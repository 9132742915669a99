// Groups test files that can share a process. Loading and compiling the sources takes longer than most unit tests
// and scenarios do. A file that is asynchronous or starts processes gets a process of its own.

import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

/** Small enough that the last batch doesn't keep one core busy for long. */
const filesPerBatch = 12;

const canShare = (file) => /^test\/(unit|scenario|sim)\//.test(file)
  && !/\b(async|await|child_process|laterTranscripts)\b/.test(readFileSync(file, 'utf8'));

export function batches(files) {
  const sharing = files.filter(canShare);
  const shared = Object.values(Object.groupBy(sharing, (_, i) => Math.floor(i / filesPerBatch)));
  return [...files.filter((file) => !sharing.includes(file)).map((file) => [file]), ...shared.reverse()];
}

/** Node's arguments for a batch. With static imports, every file registers its tests before uvu runs any. */
export function nodeArguments(batch) {
  if (batch.length === 1) return batch;
  const imports = batch.map((file) => `import ${JSON.stringify(pathToFileURL(resolve(file)))};`);
  return ['--max-semi-space-size=64', '--input-type=module', '--eval', imports.join('')];
}

export const batchName = (batch) => batch.length === 1 ? batch[0] : `${batch[0]} and ${batch.length - 1} more`;
