// `file-loads.ts LOAD FOLDER SECONDS` repeats one kind of synced write in that folder, and prints its rate a second.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { fdatasyncSync, mkdirSync, openSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';

const [name = '', folder = '', seconds = ''] = process.argv.slice(2);
const path = join(folder, name);

/** Writes `count` pieces, `stride` bytes apart or else at the end, and syncs once. */
function writes(count: number, bytes: number, stride: number | null): () => number {
  const file = openSync(path, 'w');
  const data = randomBytes(bytes);
  return () => {
    for (let at = 0; at < count; at += 1) writeSync(file, data, 0, bytes, stride === null ? null : at * stride);
    fdatasyncSync(file);
    return count;
  };
}

/** Each returns a step, which says how many operations it has made. */
const loads: Readonly<Record<string, () => () => number>> = {
  append: () => writes(1, 4_096, null),
  'sequential-mib': () => writes(16, 2 ** 20, 2 ** 20),
  'scattered-page': () => writes(64, 8_192, 65_536),
  'bulk-copy-mib': () => {
    const mebibytes = 64;
    const data = randomBytes(2 ** 18);
    return () => {
      mkdirSync(path);
      for (let file = 0; file < 4 * mebibytes; file += 1) writeFileSync(join(path, String(file)), data);
      execFileSync('sync', ['--file-system', path]);
      rmSync(path, { recursive: true });
      return mebibytes;
    };
  },
  sqlite: () => () => {
    const commits = 4;
    execFileSync('sqlite3', [
      path,
      `create table if not exists rows (id); ${'insert into rows values (1);'.repeat(commits)}`,
    ]);
    return commits;
  },
};

const step = loads[name]?.();
if (step === undefined) throw new Error(`there is no load "${name}"`);
// The first step also allocates the file.
step();
const startMs = performance.now();
let operations = 0;
while (performance.now() - startMs < 1_000 * Number(seconds)) operations += step();
console.log(String((1_000 * operations) / (performance.now() - startMs)));
