// The rounds of `npm run test:newer`: which programs each puts before the host's, and which tests it runs.

import { join } from 'node:path';
import { hasNftablesBackend } from '../e2e/docker-setup.ts';
import { newerNode } from './node.ts';
import { enginesPath, newerKubectl, newerPrograms } from './programs.ts';
import type { Folder } from './programs.ts';

export interface Options {
  readonly suite: string;
  /** A folder with a dockerd to run instead of Debian's. */
  readonly docker?: string | undefined;
}

export interface Round {
  /** Shell commands that run in the round's own mount namespace, before the tests. `$0` is `mounted`. */
  readonly script: string;
  readonly mounted: string;
  /** Goes before the host's PATH. */
  readonly path: string;
  /** The Node that runs the tests, if not this one. */
  readonly node?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The flags that choose the tests, as for test/run.ts. */
  readonly tests: readonly string[];
}

/** Each function downloads what its round needs. */
export const rounds: Readonly<Record<string, (options: Options) => Round>> = {
  classic: (options) => ({
    ...enginePrograms(options, 'uutils', ['qemu']),
    env: { SHOAL_TEST_IMAGE_STORE: 'classic' },
    tests: only([...engineTests, '/containerd.', 'contract/lending.', 'contract/new-layers.']),
  }),

  containerd(options) {
    const programs = enginePrograms(options, 'busybox', ['qemu-without-aio', 'qemu']);
    const dockerd = join(options.docker ?? join(newerPrograms(options.suite), 'engines'), 'dockerd');
    const firewall = hasNftablesBackend(dockerd) ? 'nftables' : 'iptables';
    return {
      ...programs,
      env: { SHOAL_TEST_IMAGE_STORE: 'containerd', SHOAL_TEST_FIREWALL: firewall },
      tests: only(engineTests),
    };
  },

  clients({ suite }) {
    const folder = newerKubectl(suite);
    return {
      script: `${coverUsrBin}; kubectl version --client; helm version --short`,
      mounted: folder,
      path: folder,
      tests: only(clientTests),
    };
  },

  node() {
    const folder = newerNode();
    return {
      // The `shoal` command and npm's scripts take the checkout's own Node, whatever the PATH says.
      script: 'mount --bind "$0/node" node_modules/.bin/node; node --version',
      mounted: folder,
      path: folder,
      node: join(folder, 'node'),
      tests: only(['test/tidy.', 'test/types.', 'test/unit/', 'test/scenario/', 'e2e/process.']),
    };
  },
};

export const only = (words: readonly string[]): string[] => words.flatMap((word) => ['--only', word]);

const engineTests = [
  ...['containers', 'docker', 'large-logs', 'mounts', 'watchdog'].map((name) => `contract/${name}.`),
  ...[
    'bad-sectors',
    'hash-tables',
    'local-flushes',
    'local-reads',
    'power-cuts',
    'replicated-storage',
    'store-snapshots',
    'volume-tasks',
    'volumes',
    'write-back',
  ].map((name) => `contract/${name}.`),
  'e2e/three-hosts.',
  'engines/process-runtime.',
  'engines/runtime-storage.',
];

const clientTests = [
  'access',
  'aggregation',
  'certificates',
  'commands',
  'debug',
  'drain',
  'helm-program',
  'jobs',
  'kubectl',
  'streams-process',
  'tokens',
].map((name) => `e2e/${name}.`);

/** The PATH isn't enough for the process runtime, which takes programs from fixed places. */
const coverUsrBin = 'mount -t overlay overlay -o "lowerdir=$0:/usr/bin" /usr/bin';

/** Docker would use a containerd that runs on the host, so that one is hidden. */
const enginesScript = `${coverUsrBin}
mkdir -p /run/containerd; mount -t tmpfs tmpfs /run/containerd
dockerd --version; containerd --version; restic version; qemu-storage-daemon --version | head -n 1
cp --help 2>&1 | grep BusyBox || cp --version`;

function enginePrograms({ suite, docker }: Options, coreutils: Folder, qemu: readonly Folder[]): Omit<Round, 'tests'> {
  const dir = newerPrograms(suite);
  const path = [enginesPath(dir, docker), ...qemu.map((folder) => join(dir, folder))].join(':');
  return { script: enginesScript, mounted: join(dir, coreutils), path };
}
