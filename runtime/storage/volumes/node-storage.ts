// Where volumes go on this node, and what the peer is allowed to do there.

import { createHash } from 'node:crypto';
import { constants, mkdirSync, readdirSync, realpathSync } from 'node:fs';
import { access, lstat, mkdir, mkdtemp, readdir, realpath, rmdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring } from './file-tree.ts';
import type { KubeletRoot } from './kubelet-root.ts';
import { mount, ProgramTimeout, unmountWithin } from './mounts.ts';

export interface NodeStorageOptions {
  /** The peer's directory. */
  readonly dir: string;
  /** Omitted if containers run as the peer's own processes. */
  readonly engine?: EngineFiles | undefined;
  readonly kubeletRoot?: KubeletRoot | undefined;
  readonly log: (line: string) => void;
}

/** A container engine may run in a virtual machine or another mount namespace, and as another user. */
export interface EngineFiles {
  /** Whether the engine can mount this path. Rejects if the engine is down. */
  sees(path: string): Promise<boolean>;
  /** Deletes a directory with the engine's privileges. */
  erase(path: string): Promise<void>;
  /** Copies the files of an image that the engine has into an empty directory: all, or those in one `folder`. */
  unpack?(image: string, path: string, folder?: string): Promise<void>;
  /** Removes what these operations leave behind if the peer dies during one. */
  removeScratch?(): Promise<void>;
}

export interface StoragePaths {
  /** The peer's directory, without links. */
  readonly dir: string;
  readonly kubeletRoot?: KubeletRoot | undefined;
  podPath(...names: string[]): string;
  /** Without a handle, the directory of all claims. It may be a link, or on a disk that hangs. */
  localPath(...handle: string[]): string;
}

export interface NodeStorage extends StoragePaths {
  readonly engine: Pick<EngineFiles, 'erase' | 'unpack'> | undefined;
  /** Whether the peer can make mounts that containers will see. */
  canMount(): Promise<boolean>;
  /** The pod's private directory on one of the host's tmpfs mounts, or null if none is usable. */
  createMemory(pod: string): Promise<string | null>;
  findMemory(pod: string): Promise<string | null>;
  warnOnce(line: string): void;
}

export interface PeerStorage extends NodeStorage {
  /** Cleans up after a peer that died while it probed the engine. */
  removeProbes(): Promise<void>;
}

const tmpfsMagic = 0x01021994;

export function openNodeStorage({ dir, engine, kubeletRoot, log }: NodeStorageOptions): PeerStorage {
  // Volumes are world-writable so that any container user can write to them. These two keep the host's users out.
  const pods = privateDirectory(join(dir, 'pods'));
  if (!readdirSync(dir).includes('volumes')) privateDirectory(join(dir, 'volumes'));
  const memoryPrefix = `shoal-${createHash('sha256').update(pods).digest('hex').slice(0, 12)}`;
  const podPrefix = (pod: string): string => `${memoryPrefix}-${fileName(pod)}.`;
  const warned = new Set<string>();
  const tmpfsMounts = cached(writableTmpfsMounts);

  async function isSharedWithEngine(directory: string): Promise<boolean> {
    if (engine === undefined) return true;
    const probe = await mkdtemp(join(directory, `${memoryPrefix}.probe`));
    return engine.sees(probe).finally(() => rmdir(probe));
  }

  const sharedTmpfs = cached(async () => {
    for (const path of await tmpfsMounts()) if (await isSharedWithEngine(path)) return path;
    return null;
  });

  const canMount = cached(async () => {
    if (process.platform !== 'linux' || process.geteuid?.() !== 0) return false;
    const probe = join(pods, '.probe');
    await mkdir(probe, { recursive: true });
    try {
      const mounted = await mount('-t', 'tmpfs', 'tmpfs', probe).then(
        () => true,
        (error: unknown) => {
          if (error instanceof ProgramTimeout) throw error;
          return false;
        },
      );
      return mounted && (await isSharedWithEngine(probe));
    } finally {
      await unmountWithin(probe);
      await rmdir(probe);
    }
  });

  async function findMemory(pod: string): Promise<string | null> {
    for (const root of await tmpfsMounts()) {
      const names = (await ignoring(['ENOENT'], readdir(root))) ?? [];
      for (const name of names.filter((each) => each.startsWith(podPrefix(pod)))) {
        // Any user can create a name in /dev/shm.
        const stats = await ignoring(['ENOENT'], lstat(join(root, name)));
        if (stats?.isDirectory() && stats.uid === process.geteuid?.()) return join(root, name);
      }
    }
    return null;
  }

  return {
    engine,
    kubeletRoot,
    canMount,
    findMemory,
    ...storagePaths(realpathSync(dir), pods),
    async createMemory(pod) {
      const root = await sharedTmpfs();
      return root === null ? null : ((await findMemory(pod)) ?? mkdtemp(join(root, podPrefix(pod))));
    },
    async removeProbes() {
      await engine?.removeScratch?.();
      await unmountWithin(join(pods, '.probe'));
      for (const root of [dir, ...(await tmpfsMounts())]) {
        const prefix = root === dir ? '.probe' : `${memoryPrefix}.probe`;
        for (const name of (await readdir(root)).filter((each) => each.slice(0, -'XXXXXX'.length) === prefix)) {
          await ignoring(['ENOENT', 'ENOTDIR', 'ENOTEMPTY', 'EPERM'], rmdir(join(root, name)));
        }
      }
    },
    warnOnce(line) {
      if (!warned.has(line)) log(line);
      warned.add(line);
    },
  };
}

export const storagePaths = (dir: string, pods: string): StoragePaths => ({
  dir,
  podPath: (...names) => join(pods, ...names.map(fileName)),
  localPath: (...handle) => join(dir, 'volumes', ...handle.map(fileName)),
});

function privateDirectory(path: string): string {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  return realpathSync(path);
}

function fileName(name: string): string {
  if (!/^\w[\w.-]*$/.test(name)) throw new Error(`${JSON.stringify(name)} is not a valid file name`);
  return name;
}

async function writableTmpfsMounts(): Promise<string[]> {
  const found: string[] = [];
  for (const path of ['/run', '/dev/shm']) {
    const writable = await access(path, constants.W_OK).then(
      () => true,
      () => false,
    );
    if (writable && (await statfs(path)).type === tmpfsMagic) found.push(await realpath(path));
  }
  return found;
}

/** Remembers the first success. */
function cached<T>(compute: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | null = null;
  return () => {
    result ??= compute().catch((error: unknown) => {
      result = null;
      throw error;
    });
    return result;
  };
}
