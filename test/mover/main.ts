// `npm run search -- mover [SECONDS]`: fuzzes the archive reader of mover.c under the address and undefined-behaviour
// sanitizers. It needs root, GNU tar, and clang with its runtime libraries.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { archiveOf, hostileArchive, ordinaryArchive } from './archives.ts';

const seconds = Number(process.argv[2] ?? 600);
const work = mkdtempSync(join(tmpdir(), 'shoal-fuzz-mover-'));
const source = readFileSync('runtime/engines/images/mover.c', 'utf8')
  .replaceAll(/^__asm__\("\.globl _start.*/gm, '')
  .replace('...) syscall(', '...) hooked(')
  // One process reads many archives here, so none may inherit a name from the one before.
  .replace(/static char longPath.*/, '$& *longPath = *longTarget = 0;');
process.chdir(work);
writeFileSync('mover.c', source);
const flags = ['-g', '-O1', '-fno-builtin', '-fsanitize=fuzzer,address,undefined', '-fno-sanitize-recover=all', '-I.'];
execFileSync('clang', [...flags, '-o', 'fuzzer', join(import.meta.dirname, 'harness.c')], { stdio: 'inherit' });

writeFileSync('holes', 'data');
truncateSync('holes', 100_000);
const corpus = [
  ...Array.from({ length: 100 }, (_, seed) => [ordinaryArchive(seed), hostileArchive(seed, '/outside')]).flat(),
  ...['gnu', 'pax'].map((format) => execFileSync('tar', ['-cS', '-b1', `--format=${format}`, 'holes'])),
  archiveOf([
    { name: `${'n'.repeat(199)}/`.repeat(18), type: '5', records: ['mtime=-9223372036854775807.5', 'uid=7'] },
  ]),
];
for (const folder of ['corpus', 'root']) mkdirSync(folder);
corpus.forEach((archive, at) => writeFileSync(`corpus/${at}`, archive));

const script = `
  mount -t tmpfs -o nodev,size=256m none root && cd root && mkdir outside volume found proc && mount -t proc none proc &&
  cp -r ../corpus . && touch outside/file volume/kept || exit 2
  ../fuzzer corpus -max_total_time=${seconds} -max_len=16384 -timeout=30 -artifact_prefix=found/ -print_funcs=0 -detect_leaks=0
  status=$?; cp -r found ..; exit $status`;
const { status } = spawnSync('unshare', ['--mount', 'sh', '-c', script], { stdio: 'inherit' });
if (status === 0) rmSync(work, { recursive: true });
else console.error(`The fuzzer and the failing archive are in ${work}.`);
process.exitCode = status ?? 1;
