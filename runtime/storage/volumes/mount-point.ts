// Creates a mount point inside a volume of files. Containers mount those read-only, so the runtime can't.

import { stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { descendingPathErrors } from '../../../cluster/objects/volumes.ts';
import type { MountPointCall } from '../../../cluster/ports/volumes.ts';
import { createDirectories, mountPointMode } from './atomic-writer.ts';
import { ignoring } from './file-tree.ts';

export async function createMountPoint({ volumePath, path, source }: MountPointCall): Promise<void> {
  if (descendingPathErrors(path).length > 0) throw new Error(`invalid path: ${path}`);
  // The engine may have access to a host path that a peer without root hasn't.
  const isDirectory =
    source !== undefined && (await ignoring(['EACCES', 'ENOENT'], stat(source)))?.isDirectory() !== false;
  await createDirectories(volumePath, isDirectory ? path : dirname(path));
  if (!isDirectory)
    await ignoring(['EEXIST'], writeFile(join(volumePath, path), '', { flag: 'wx', mode: mountPointMode }));
}
