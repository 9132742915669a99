// The peer's files as containerd sees them, and the files of its images. The peer is root on containerd's host.

import { mkdir, realpath, rmdir } from 'node:fs/promises';
import { messageOf } from '../../../cluster/error-message.ts';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { runProgram } from '../../host/run-program.ts';
import { ignoring } from '../../storage/volumes/file-tree.ts';
import { isWithin, run, unmountWithin } from '../../storage/volumes/mounts.ts';
import type { EngineFiles } from '../../storage/volumes/node-storage.ts';
import type { CriClient } from './client.ts';
import { ctrFlags, findImage } from './images.ts';

/** `localName` gives the name by which the engine knows a pod's image. */
export function engineFiles(cri: CriClient, localName: (image: string) => string): EngineFiles {
  return {
    sees: async () => true,
    erase: (path) => Promise.reject(new Error(`can't delete ${path}: permission denied`)),
    unpack: (image, path, folder = '/') => unpack(cri, localName(image), path, folder),
  };
}

/**
 * Mounts the image beside `path` and copies it, because CRI has image volumes only from containerd 2.1 on. If the peer
 * dies meanwhile, the next attempt or the removal of the pod's volumes unmounts it, and its snapshot expires in a day.
 */
async function unpack(cri: CriClient, name: string, path: string, folder: string): Promise<void> {
  const image = await findImage(cri, name);
  if (image === null) throw new Error(`No such image: ${name}`);
  const root = `${path}~`;
  const snapshotter = await snapshotterFlags(cri);
  const ctrArgs = [...ctrFlags(cri.socket), 'images'];
  async function release(): Promise<void> {
    await unmountWithin(root);
    // This fails if there is no snapshot.
    await runProgram(['ctr', ...ctrArgs, 'unmount', ...snapshotter, '--rm', root], {
      timeoutMs: volumeLimits.mountTimeoutMs,
    });
  }

  const isLeftOver = (await mkdir(root, { recursive: true })) === undefined;
  if (isLeftOver) await release();
  try {
    await run('ctr', [...ctrArgs, 'mount', ...snapshotter, image.id, root], volumeLimits.unpackTimeoutMs, '/');
    // Links are copied, never followed. A copy that outlives the peer keeps its directory, and can't reach a new one.
    const source = await ignoring(['ENOENT', 'ENOTDIR', 'ELOOP'], realpath(`${root}${folder}/`));
    if (source !== null && isWithin(source, await realpath(root)))
      await run('cp', ['-a', `${source}/.`, '.'], volumeLimits.unpackTimeoutMs, path);
  } catch (error) {
    throw new Error(`can't unpack ${name}: ${messageOf(error)}`, { cause: error });
  } finally {
    await release();
    await rmdir(root);
  }
}

/** The snapshotter that CRI unpacks images for, which names its directory. */
async function snapshotterFlags(cri: CriClient): Promise<string[]> {
  const [filesystem] = (await cri.call('ImageFsInfo', {})).filesystems;
  const name = /io\.containerd\.snapshotter\.v1\.([^/]+)$/.exec(filesystem?.mount?.path ?? '')?.[1];
  return name === undefined ? [] : ['--snapshotter', name];
}
