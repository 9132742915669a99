// Carries out one call of the volumes port.

import { stat, utimes, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { unreachable } from '../../../cluster/assert.ts';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { etcVolumeName } from '../../../cluster/objects/kinds/volume-files.ts';
import { descendingPathErrors } from '../../../cluster/objects/volumes.ts';
import type { MountPointCall, VolumeCall, VolumeResult } from '../../../cluster/ports/volumes.ts';
import { podsLayout } from '../../host/data-layout.ts';
import { diskUsage, isAbsent } from '../../host/disk-usage.ts';
import { ownedIn } from '../../host/ownership.ts';
import { deletedBytesIn } from '../../host/sharing/open-files.ts';
import { createDirectories, mountPointMode } from './atomic-writer.ts';
import { updateEtcFile } from './etc-file.ts';
import { ignoring, usageOf } from './file-tree.ts';
import { findVolume, linkClaim } from './kubelet-root.ts';
import { deleteLocalVolume, findDeletedVolume, measureDeletedVolume } from './local.ts';
import { unmountWithin } from './mounts.ts';
import type { NodeStorage } from './node-storage.ts';
import { whileBusy } from './progress.ts';
import { hasPodFiles, tearDownPod } from './removal.ts';
import { createPodDirectory, setUpVolume } from './set-up.ts';
import { prepareSubPath } from './sub-path.ts';

export async function perform(storage: NodeStorage, call: VolumeCall): Promise<VolumeResult> {
  // This comes first, because `list` finds the pod by its directory.
  if (call.call === 'set-up' || call.call === 'write-file') await createPodDirectory(storage, call.pod);
  switch (call.call) {
    case 'set-up': {
      const path = await setUpVolume(storage, call);
      if (call.alias !== undefined) await linkClaim(storage, call.pod, call.alias, path);
      return { path };
    }
    case 'sub-path':
      return { path: await prepareSubPath(storage, call) };
    case 'write-file':
      return { path: await updateEtcFile(storage.podPath(call.pod, 'etc', call.name), call) };
    case 'measure':
      return measure(storage, call.pod, call.names);
    case 'measure-local':
      return measureLocal(storage, call.handle);
    case 'measure-deleted':
      return measureDeletedVolume(storage, call.handle, call.marks === true);
    case 'find-deleted':
      return findDeletedVolume(storage, call.handle);
    case 'list':
      return { pods: listPods(storage) };
    case 'mount-point':
      await createMountPoint(call);
      return {};
    case 'touch':
      await touch(storage, call.pod, call.name);
      return {};
    case 'release-sub-paths':
      await unmountWithin(storage.podPath(call.pod, 'subpaths'));
      return {};
    case 'tear-down':
      await tearDownPod(storage, call.pod);
      return {};
    case 'delete-local':
      await deleteLocalVolume(storage, call.handle);
      return {};
    default:
      return unreachable(call);
  }
}

export const listPods = (storage: NodeStorage): string[] =>
  ownedIn(storage.podPath(), podsLayout)
    .filter(hasPodFiles)
    .map((path) => basename(path));

async function measureLocal(storage: NodeStorage, handle: string): Promise<VolumeResult> {
  const path = storage.localPath(handle);
  const bytes = await whileBusy(diskUsage(path, 'bytes', volumeLimits.measureTimeoutMs));
  if (bytes !== null) return { bytes: { [handle]: bytes + (await deletedBytesIn(handle)) } };
  return { bytes: {}, ...((await whileBusy(isAbsent(path, volumeLimits.measureTimeoutMs))) && { isMissing: true }) };
}

async function measure(storage: NodeStorage, pod: string, names: readonly string[]): Promise<VolumeResult> {
  const memory = await storage.findMemory(pod);
  const bytes: Record<string, number> = {},
    inodes: Record<string, number> = {};
  for (const name of names) {
    const onDisk = await usageOf(name === etcVolumeName ? storage.podPath(pod, 'etc') : findVolume(storage, pod, name));
    bytes[name] = onDisk.bytes + (memory === null ? 0 : (await usageOf(join(memory, name))).bytes);
    inodes[name] = onDisk.inodes;
  }
  return { bytes, inodes };
}

async function touch(storage: NodeStorage, pod: string, name: string): Promise<void> {
  const memory = await storage.findMemory(pod);
  const now = new Date();
  for (const path of [findVolume(storage, pod, name), ...(memory === null ? [] : [join(memory, name)])])
    await ignoring(['ENOENT'], utimes(path, now, now));
}

/** Creates a mount point inside a volume of files. Containers mount those read-only, so the runtime can't. */
async function createMountPoint({ volumePath, path, source }: MountPointCall): Promise<void> {
  if (descendingPathErrors(path).length > 0) throw new Error(`invalid path: ${path}`);
  // The engine may have access to a host path that a peer without root hasn't.
  const isDirectory =
    source !== undefined && (await ignoring(['EACCES', 'ENOENT'], stat(source)))?.isDirectory() !== false;
  await createDirectories(volumePath, isDirectory ? path : dirname(path));
  if (!isDirectory)
    await ignoring(['EEXIST'], writeFile(join(volumePath, path), '', { flag: 'wx', mode: mountPointMode }));
}
