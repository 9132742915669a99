// Sets up each kind of volume source.

import { chmod, mkdir, open, realpath, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { unreachable } from '../../../cluster/assert.ts';
import type { SetUpCall, VolumeSource } from '../../../cluster/ports/volumes.ts';
import { podMarker, podUidPattern } from '../../host/data-layout.ts';
import { writeAtomically } from './atomic-writer.ts';
import { exists } from './file-tree.ts';
import { checkHostPath } from './host-path.ts';
import { isMounted, mount } from './mounts.ts';
import type { NodeStorage } from './node-storage.ts';
import { applyFsGroup } from './ownership.ts';
import { removeTree } from './removal.ts';

type Source<Kind> = Extract<VolumeSource, { kind: Kind }>;

export async function createPodDirectory(storage: NodeStorage, pod: string): Promise<void> {
  await mkdir(storage.podPath(pod, 'volumes'), { recursive: true });
  if (!podUidPattern.test(pod)) await writeFile(join(storage.podPath(pod), podMarker), '');
}

/** Returns the volume's path. */
export async function setUpVolume(storage: NodeStorage, call: SetUpCall): Promise<string> {
  const { source } = call;
  switch (source.kind) {
    case 'empty': return setUpEmpty(storage, call, source);
    case 'files': return setUpFiles(storage, call, source);
    case 'image': return setUpImage(storage, call, source);
    case 'nfs': return setUpNfs(storage, call, source);
    case 'host': return withFsGroup(storage, call, await checkHostPath(source.path, source.type));
    case 'local': return withFsGroup(storage, call, await createLocal(storage.localPath(source.handle)));
    default: return unreachable(source);
  }
}

const diskPath = (storage: NodeStorage, { pod, name }: SetUpCall): string => storage.podPath(pod, 'volumes', name);

async function setUpEmpty(storage: NodeStorage, call: SetUpCall, source: Source<'empty'>): Promise<string> {
  const path = source.memory ? await memoryDirectory(storage, call, true) : await directory(diskPath(storage, call), call);
  if (source.shared === true) {
    await requireMounts(storage, 'mount propagation');
    if (!await isMounted(path)) await mount('--bind', path, path);
    await mount('--make-shared', path);
  }
  return path;
}

async function setUpFiles(storage: NodeStorage, call: SetUpCall, source: Source<'files'>): Promise<string> {
  // Hosts usually mount their tmpfs with noexec.
  const hasPrograms = source.files.some(({ mode }) => (mode & 0o111) !== 0);
  const path = source.memory
    ? await memoryDirectory(storage, call, hasPrograms) : await directory(diskPath(storage, call), call);
  await writeAtomically(path, source, call.fsGroup?.id);
  return path;
}

async function setUpImage(storage: NodeStorage, call: SetUpCall, source: Source<'image'>): Promise<string> {
  const path = diskPath(storage, call), draft = `${path}~`;
  if (await exists(path)) return path;
  if (storage.engine?.unpack === undefined) throw new Error('image volumes need a node that uses Docker');
  if (source.pulled !== true) return '';
  await removeTree(storage, draft);
  await mkdir(draft);
  await chmod(draft, 0o755);
  await storage.engine.unpack(source.reference, draft);
  await rename(draft, path);
  return path;
}

async function setUpNfs(storage: NodeStorage, call: SetUpCall, source: Source<'nfs'>): Promise<string> {
  const path = diskPath(storage, call);
  if (await isMounted(path)) return path;
  await requireMounts(storage, 'an nfs volume');
  await mkdir(path, { recursive: true });
  const server = /^[^[].*:/.test(source.server) ? `[${source.server}]` : source.server;
  const options = source.options.length === 0 ? [] : ['-o', source.options.join(',')];
  await mount('-t', 'nfs', ...options, '--', `${server}:${source.path}`, path).catch((error: Error) => {
    throw new Error(`${error.message} (check the export, and that this node has nfs-common or nfs-utils installed)`);
  });
  return path;
}

async function requireMounts(storage: NodeStorage, feature: string): Promise<void> {
  if (await storage.canMount()) return;
  throw new Error(`${feature} needs a peer that runs as root and shares its mounts with the container runtime`);
}

/**
 * Most volumes share a tmpfs that the host already has, which takes no privileges and leaves no mount behind. A volume
 * never moves, because running containers have it mounted.
 */
async function memoryDirectory(storage: NodeStorage, call: SetUpCall, prefersOwnMount: boolean): Promise<string> {
  const path = diskPath(storage, call);
  const memory = await exists(path) ? null : await storage.createMemory(call.pod);
  if (memory !== null) {
    const shared = join(memory, call.name);
    if (!prefersOwnMount || await exists(shared) || !await storage.canMount()) return directory(shared, call);
  }
  if (!await storage.canMount()) {
    storage.warnOnce('the container runtime shares no tmpfs with this peer, so Secrets, tokens and memory volumes '
      + `are kept on disk in ${storage.podPath()}`);
    return directory(path, call);
  }
  if (await isMounted(path)) return path;
  const { source, fsGroup } = call;
  const options = fsGroup === undefined ? ['mode=1777'] : ['mode=3777', `gid=${fsGroup.id}`];
  if (source.kind === 'empty' && source.sizeBytes !== undefined) options.push(`size=${source.sizeBytes}`);
  await mkdir(path, { recursive: true });
  await mount('-t', 'tmpfs', '-o', options.join(','), 'tmpfs', path);
  return path;
}

/** Creates a world-writable directory in one step. An existing one keeps the mode that its pod gave it. */
async function directory(path: string, { fsGroup }: Pick<SetUpCall, 'fsGroup'>): Promise<string> {
  if (await exists(path)) return path;
  const draft = `${path}~`;
  await mkdir(draft, { recursive: true });
  await chmod(draft, 0o777);
  if (fsGroup !== undefined) await applyFsGroup(draft, fsGroup);
  await rename(draft, path);
  return path;
}

/** Pods that share a claim may start together. */
const creatingLocal = new Map<string, Promise<string>>();

function createLocal(path: string): Promise<string> {
  const creation = creatingLocal.get(path) ?? createDurably(path).finally(() => creatingLocal.delete(path));
  creatingLocal.set(path, creation);
  return creation;
}

/** A database syncs its files, but it can't sync the directories above its mount. */
async function createDurably(path: string): Promise<string> {
  await directory(path, {});
  for (const each of [path, dirname(path), dirname(dirname(path))]) {
    const handle = await open(each);
    await handle.sync().finally(() => handle.close());
  }
  return path;
}

/** Applies fsGroup once per pod. Repeating it after a restart of the peer would change modes under a running program. */
async function withFsGroup(storage: NodeStorage, { pod, name, fsGroup }: SetUpCall, path: string): Promise<string> {
  const marker = storage.podPath(pod, 'ready', name);
  if (fsGroup === undefined || await exists(marker)) return path;
  await applyFsGroup(await realpath(path), fsGroup);
  await mkdir(dirname(marker), { recursive: true });
  await writeFile(marker, '');
  return path;
}
