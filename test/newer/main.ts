// `npm run test:newer`: runs the tests of engines, volumes and backups on the programs of a newer Debian, as root.
// There are two rounds, which differ in Docker's image store, in the coreutils, and in whether QEMU has native AIO.
//
//     npm run test:newer -- [--round NAME] [--only WORD]…   WORD: a part of the file's path, as for test/run.ts
//     npm run test:newer -- --suite sid --fresh             another release of Debian; download it again

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { hostsObstacle } from '../e2e/hosts.ts';
import { defaultSuite, newerPrograms } from './programs.ts';
import type { Folder } from './programs.ts';

interface Round {
  readonly imageStore: 'classic' | 'containerd';
  readonly coreutils: Folder;
  readonly qemu: readonly Folder[];
  /** Parts of the test files' paths. */
  readonly files: readonly string[];
}

const inBoth = [
  ...['containers', 'docker', 'large-logs', 'mounts', 'watchdog'].map((name) => `contract/${name}.`),
  ...['local-flushes', 'local-reads', 'power-cuts', 'replicated-storage', 'volume-tasks', 'volumes', 'write-back'].map(
    (name) => `contract/${name}.`,
  ),
  'e2e/three-hosts.',
  'engines/process-runtime.',
  'engines/runtime-storage.',
];
const rounds: readonly Round[] = [
  { imageStore: 'classic', coreutils: 'uutils', qemu: ['qemu'], files: [...inBoth, '/containerd.'] },
  { imageStore: 'containerd', coreutils: 'busybox', qemu: ['qemu-without-aio', 'qemu'], files: inBoth },
];

/**
 * Runs in a mount namespace of its own. The PATH isn't enough for the coreutils, which the process runtime takes from
 * fixed places. Docker would use a containerd that runs on the host, so that one is hidden.
 */
const enter = `mount -t overlay overlay -o "lowerdir=$0:/usr/bin" /usr/bin
mkdir -p /run/containerd; mount -t tmpfs tmpfs /run/containerd; mount --make-rshared /
dockerd --version; containerd --version; restic version; qemu-storage-daemon --version | head -n 1
cp --help 2>&1 | grep BusyBox || cp --version
exec "$@"`;

const { suite, fresh, round, only } = parseArgs({
  options: {
    suite: { type: 'string', default: defaultSuite },
    fresh: { type: 'boolean' },
    round: { type: 'string' },
    only: { type: 'string', multiple: true },
  },
}).values;

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

const chosen = rounds.filter(({ imageStore }) => round === undefined || round === imageStore),
  obstacle = hostsObstacle(false);
if (chosen.length === 0) refuse(`no round is named "${round}"; there are: classic, containerd`);
if (!/^[a-z]+$/.test(suite)) refuse(`"${suite}" is not the name of a release of Debian`);
if (obstacle !== null) refuse(obstacle);
if (spawnSync('patchelf', ['--version']).error) refuse('patchelf is missing; run `.ci/run --install`');

const dir = newerPrograms(suite, fresh);
for (const { imageStore, coreutils, qemu, files } of chosen) {
  console.log(`\nWith Docker's ${imageStore} image store, ${coreutils} and ${qemu[0]}`);
  const folders = ['engines', ...qemu].map((folder) => join(dir, folder));
  const tests = [process.execPath, 'test/run.ts', ...(only ?? files).flatMap((word) => ['--only', word])];
  const { status } = spawnSync('unshare', ['--mount', 'sh', '-ec', enter, join(dir, coreutils), ...tests], {
    stdio: 'inherit',
    env: {
      ...process.env,
      PATH: [...folders, process.env['PATH']].join(':'),
      SHOAL_DOCKER: 'required',
      SHOAL_TEST_IMAGE_STORE: imageStore,
    },
  });
  if (status !== 0) process.exitCode = 1;
}
