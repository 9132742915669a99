// Says how full a mounted volume is, and which copies are on the disk. Neither needs the engine. Both use other
// programs, so that a disk that hangs takes none of the peer's threads.

import { join } from 'node:path';
import type { CopyFile } from '../../../cluster/objects/replicated-volume.ts';
import type { VolumeUse } from '../../../cluster/objects/volume-use.ts';
import { runTool } from '../../host/command.ts';
import { attachmentPaths, volumePaths } from './paths.ts';

/** The directory exists only while the file system is mounted, so this never measures the disk below. */
export async function measureMount(dir: string, volume: string, attachment: string): Promise<VolumeUse> {
  const { data } = attachmentPaths(volumePaths(dir, volume), attachment);
  const { ok, output, error } = await runTool('stat', ['--file-system', '--format=%S %b %f %a %c %d', data]);
  if (!ok) throw new Error(`can't measure ${data}: ${error}`);
  const [blockBytes = 0, blocks = 0, free = 0, available = 0, inodes = 0, inodesFree = 0] = output
    .split(' ')
    .map(Number);
  return {
    usedBytes: (blocks - free) * blockBytes,
    availableBytes: available * blockBytes,
    inodesUsed: inodes - inodesFree,
    inodesFree,
  };
}

export async function listCopies(dir: string): Promise<CopyFile[]> {
  const directory = join(dir, 'volumes');
  const search = ['-maxdepth', '1', '-type', 'f', '-name', '*.img', '-printf', '%f %s %T@\\n'];
  const { ok, output, error } = await runTool('find', ['-H', directory, ...search]);
  if (!ok && !error.includes('No such file')) throw new Error(`can't list ${directory}: ${error}`);
  return output
    .split('\n')
    .sort()
    .flatMap((line) => {
      const [, volume, id, bytes, seconds] = /^(\w[\w-]*)\.(\w[\w-]*)\.img (\d+) (\d+)/.exec(line) ?? [];
      if (volume === undefined || id === undefined) return [];
      return { volume, id, sizeBytes: Number(bytes), writtenAtMs: Number(seconds) * 1000 };
    });
}
