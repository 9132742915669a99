// Pods' volumes in the kubelet's root directory, and the mount that lets CSI drivers' mounts reach other pods.
//
// A pod's directory in the data directory has a link to its folder in the root that was in use when the pod arrived.
// Without that link, its volumes are in the data directory. So a new root never moves the files of a running pod.

import { existsSync, readlinkSync } from 'node:fs';
import { mkdir, readFile, readlink, rmdir, stat, symlink, unlink } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import type { VolumeSource } from '../../../cluster/ports/volumes.ts';
import { isLinuxRoot } from '../../host/command.ts';
import { kubeletPodLink } from '../../host/data-layout.ts';
import { exists, ignoring } from './file-tree.ts';
import { isWithin, mount, mountsWithin, unescapePath, unmountWithin } from './mounts.ts';
import type { StoragePaths } from './node-storage.ts';

export interface KubeletRoot {
  readonly path: string;
  /** New pods get their volumes here, and not in the data directory. */
  readonly holdsVolumes: boolean;
}

/** The kubelet's names. `kubernetes.io~csi` is not among them, because only a volume's driver may unmount it. */
const folders = {
  empty: 'kubernetes.io~empty-dir',
  files: 'kubernetes.io~projected',
  image: 'kubernetes.io~image',
  nfs: 'kubernetes.io~nfs',
} as const satisfies Partial<Record<VolumeSource['kind'], string>>;

export type StoredKind = keyof typeof folders;

/** Holds links to the pod's claims. Backup agents search every folder of a pod's volumes, whatever its name. */
const claimLinks = 'shoal.dev~claim';

/** Call before the pod's `volumes` folder is created, which shows that the pod has been here before. */
export async function linkNewPod(storage: StoragePaths, pod: string): Promise<void> {
  if (storage.kubeletRoot?.holdsVolumes !== true || (await exists(storage.podPath(pod, 'volumes')))) return;
  const folder = join(storage.kubeletRoot.path, 'pods', pod);
  await mkdir(storage.podPath(pod), { recursive: true });
  await ignoring(['EEXIST'], symlink(folder, storage.podPath(pod, kubeletPodLink)));
  await mkdir(join(folder, 'volumes'), { recursive: true });
}

function linkedFolder(storage: StoragePaths, pod: string): string | null {
  try {
    return readlinkSync(storage.podPath(pod, kubeletPodLink));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

/** The place of a volume that Shoal creates. Its parent directory exists. */
export async function volumePath(storage: StoragePaths, pod: string, name: string, kind: StoredKind): Promise<string> {
  const own = storage.podPath(pod, 'volumes', name),
    folder = linkedFolder(storage, pod);
  if (folder === null) return own;
  const path = join(folder, 'volumes', folders[kind], name);
  await mkdir(dirname(path), { recursive: true });
  return path;
}

/** A link, and not a kubelet's bind mount: it keeps no replicated volume in use, and `rm -r` of the root spares the data. */
export async function linkClaim(storage: StoragePaths, pod: string, alias: string, path: string): Promise<void> {
  const folder = linkedFolder(storage, pod);
  // An agent wants exactly one match.
  if (folder === null || path === join(folder, 'volumes', folders.nfs, alias)) return;
  const link = join(folder, 'volumes', claimLinks, alias),
    target = await ignoring(['ENOENT'], readlink(link));
  if (target === path) return;
  await (target === null ? mkdir(dirname(link), { recursive: true }) : unlink(link));
  await symlink(path, link);
}

export function findVolume(storage: StoragePaths, pod: string, name: string): string {
  const own = storage.podPath(pod, 'volumes', name);
  return (
    linkedVolumeFolders(storage, pod)
      .map((folder) => join(folder, name))
      .find((path) => existsSync(path)) ?? own
  );
}

/** The folders in the kubelet's root that hold the pod's volumes. */
export function linkedVolumeFolders(storage: StoragePaths, pod: string): string[] {
  const folder = linkedFolder(storage, pod);
  if (folder === null) return [];
  return [...Object.values(folders), claimLinks]
    .map((name) => join(folder, 'volumes', name))
    .filter((path) => existsSync(path));
}

/** Leaves the pod's folder if a CSI volume is still in it. */
export async function removeLinkedFolder(storage: StoragePaths, pod: string): Promise<void> {
  const folder = linkedFolder(storage, pod);
  if (folder === null) return;
  for (const path of [join(folder, 'volumes'), folder]) await ignoring(['ENOENT', 'ENOTEMPTY', 'EEXIST'], rmdir(path));
}

/** A root in the data directory gets its shared mount only when a pod mounts the folders that CSI drivers use. */
export async function shareFolderOfDriver({ kubeletRoot }: StoragePaths, hostPath: string): Promise<void> {
  const root = kubeletRoot?.path,
    path = resolve(hostPath);
  if (root !== undefined && (path === root || ['pods', 'plugins'].some((name) => isWithin(path, join(root, name)))))
    await shareMounts(root);
}

/** Mounts propagate only below a shared mount. systemd makes all mounts shared; other hosts need this one. */
export async function shareMounts(root: string): Promise<void> {
  if (!isLinuxRoot()) return;
  const nearest = await mountOf(root);
  if (nearest?.tags.some((tag) => tag.startsWith('shared:'))) return;
  await (nearest?.path === root ? mount('--make-rshared', root) : mount('--rbind', '--make-rshared', root, root));
}

/** Detaches the volumes that drivers have left, and undoes `shareMounts`. A disk that is mounted on `root` stays. */
export async function unmountKubeletRoot(root: string): Promise<void> {
  for (const path of await mountsWithin(root)) if (path !== root) await unmountWithin(path);
  const nearest = await mountOf(root);
  if (nearest?.path !== root || nearest.source === '/' || !root.endsWith(nearest.source)) return;
  if ((await stat(root)).dev === (await stat(dirname(root))).dev) await unmountWithin(root);
}

interface Mount {
  readonly path: string;
  readonly source: string;
  readonly tags: readonly string[];
}

/** The mount that a directory is on. */
async function mountOf(directory: string): Promise<Mount | undefined> {
  const lines = ((await ignoring(['ENOENT'], readFile('/proc/self/mountinfo', 'utf8'))) ?? '')
    .split('\n')
    .filter((line) => line !== '');
  return lines
    .map((line) => line.split(' - ')[0]?.split(' ') ?? [])
    .map((fields) => ({
      source: unescapePath(fields[3] ?? ''),
      path: unescapePath(fields[4] ?? ''),
      tags: fields.slice(6),
    }))
    .filter(({ path }) => isWithin(directory, path))
    .sort((a, b) => a.path.length - b.path.length)
    .at(-1);
}
