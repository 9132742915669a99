// The generated files that are checked in, and what they are made from. Each generator records their checksums, so a
// test notices a change on one side without the compiler or the Go sources that the generator needs.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';

/** By the npm script that generates them: its sources and its output. Paths are relative to the repository. */
export const generators: Readonly<Record<string, readonly string[]>> = {
  programs: [
    'runtime/engines/images/{build.sh,tiny.c,tiny.ts,mover.c,mover.ts}',
    'runtime/engines/shared/{exchange.c,exchange.ts}',
    'runtime/storage/replicated/{syncer.c,syncer.ts}',
  ],
  supervisor: ['sim/programs/supervisor/**/*.{c,cpp,h,ld,sh,ts}'],
  kinds: ['tools/kinds/*.ts', 'cluster/api/kinds/*.json'],
};

export interface Generation {
  /** The compilers that were used. Others make different bytes from the same sources. */
  readonly compilers?: string;
  readonly sha256: Readonly<Record<string, string>>;
}

export const recordFile = 'tools/generated/checksums.json';

export const readRecord = (): Record<string, Generation> => JSON.parse(readFileSync(recordFile, 'utf8'));

export function checksumsOf(generator: string): Record<string, string> {
  const files = globSync(generators[generator] ?? []).toSorted();
  // Git may have changed the line ends.
  const textOf = (file: string): string => readFileSync(file, 'utf8').replaceAll('\r\n', '\n');
  return Object.fromEntries(files.map((file) => [file, createHash('sha256').update(textOf(file)).digest('hex')]));
}

/** What each generator's `build.sh` runs. `ldd` stands for the C library, whose headers the supervisor includes. */
export const compilersOf: Readonly<Record<string, readonly string[]>> = {
  programs: ['gcc', 'ld', 'aarch64-linux-gnu-gcc', 'aarch64-linux-gnu-ld'],
  supervisor: ['gcc', 'g++', 'ld', 'ldd', 'aarch64-linux-gnu-g++', 'aarch64-linux-gnu-ld'],
};

export function installedCompilers(generator: string = 'programs'): string {
  const programs = compilersOf[generator] ?? [];
  const versionOf = (program: string): string =>
    spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout?.split('\n')[0] ?? `no ${program}`;
  return [process.arch, ...programs.map(versionOf)].join('; ');
}
