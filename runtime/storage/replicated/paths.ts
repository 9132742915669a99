// Where the engine of replicated volumes keeps its files. In the peer's directory:
//
//     volumes/VOLUME.COPY.img          a copy
//     volumes/VOLUME.COPY.state        its size, its serial number and its last tick
//     volumes/VOLUME.COPY.hashes       its table of hashes, as last saved
//     volumes/VOLUME.COPY.seal         from a clean stop until the next start: that table is current
//     volumes/VOLUME.COPY.saved/       the blocks that this node's votes and resyncs have overwritten
//     volumes/VOLUME.COPY.doubts/      this copy's versions of doubtful blocks, which outlast it until they are dismissed
//     attachments/VOLUME.ID/disk       the mount point of the FUSE export, where there is no /dev/nbd
//     attachments/VOLUME.ID/mount      the mount point of the file system; pods get its `data` directory
//
// Sockets, keys and the records of daemons are in /run: they end with the daemons at a reboot, never reach a disk, and
// have paths that are short enough for a socket.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';

export interface VolumePaths {
  /** The peer's directory, without links. */
  readonly home: string;
  readonly volume: string;
  readonly run: string;
}

export interface AttachmentPaths {
  readonly root: string;
  readonly disk: string;
  readonly mount: string;
  readonly data: string;
}

export const runRoot = '/run/shoal-volumes';

export function volumePaths(dir: string, volume: string): VolumePaths {
  const home = withoutLinks(dir);
  return { home, volume, run: join(runDirectory(home), safeName(volume)) };
}

export const copyFile = ({ home, volume }: VolumePaths, copy: string): string =>
  join(home, 'volumes', `${volume}.${safeName(copy)}.img`);

export function attachmentPaths({ home, volume }: VolumePaths, id: string): AttachmentPaths {
  const root = join(home, 'attachments', `${volume}.${safeName(id)}`);
  return { root, disk: join(root, 'disk'), mount: join(root, 'mount'), data: join(root, 'mount', 'data') };
}

export const runDirectory = (dir: string): string =>
  join(runRoot, createHash('sha256').update(withoutLinks(dir)).digest('hex').slice(0, 12));

/** The second exists only while the volume grows. */
export const frontNames: readonly string[] = ['front', 'next-front'];

/** Each holds the `ProcessIdentity` of a front. Killing those processes fails all of the volume's I/O, stalled or not. */
export const frontRecords = (dir: string, volume: string): string[] =>
  frontNames.map((name) => join(volumePaths(dir, volume).run, `${name}.json`));

/** The volumes for which this peer has started a daemon. */
export const startedVolumes = (dir: string): string[] => namesIn(runDirectory(dir));

/** For directories in /run and /sys. Empty if it is missing, or is root's and this process is not. */
export function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory).sort();
  } catch (error) {
    if (['ENOENT', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return [];
    throw error;
  }
}

/** Returns a name that is safe in a path and in QEMU's options, or throws. */
export function safeName(name: string): string {
  if (!/^\w[\w-]*$/.test(name))
    throw new Error(`${JSON.stringify(name)} can't name a replicated volume or a part of one`);
  return name;
}

const withoutLinks = (dir: string): string => (existsSync(dir) ? realpathSync(dir) : resolve(dir));
