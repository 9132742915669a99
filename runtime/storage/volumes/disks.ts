// Notices that the disk of a persistent volume is not mounted. Its mount point is then an ordinary directory, in
// which a database would start empty, and whose contents the disk would hide when it returns.

import { createHash } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { disksLayout } from '../../host/data-layout.ts';
import { ownedIn } from '../../host/ownership.ts';
import { exists } from './file-tree.ts';
import { isWithin, mountsWithin, unescapePath } from './mounts.ts';
import type { NodeStorage } from './node-storage.ts';

const recordsOf = ({ dir }: Pick<NodeStorage, 'dir'>): string => join(dir, 'runtime', 'disks');

/** Throws if `path`, which has no links in it, was on a disk of its own, or is meant to be, and that disk is absent. */
export async function requireDisk(storage: Pick<NodeStorage, 'dir'>, path: string): Promise<void> {
  const mounts = await mountsWithin('/');
  const expected = (await fstabMountPoints()).map((point) => ({ point, undo: 'remove it from /etc/fstab' }));
  for (const record of ownedIn(recordsOf(storage), disksLayout)) {
    expected.push({ point: (await readFile(record, 'utf8')).trimEnd(), undo: `delete ${record}` });
  }
  const missing = expected.find(
    ({ point }) =>
      point.startsWith('/') && isWithin(path, point) && !isWithin(storage.dir, point) && !mounts.includes(point),
  );
  if (missing === undefined) return rememberDisk(storage, path);
  throw new Error(
    `the disk that belongs at ${missing.point} is not mounted; mount it, or, if it is gone for good, ${missing.undo}`,
  );
}

/** Records the mount that holds `path`, unless it holds the peer too. Reads only the mount table, so it can't hang. */
export async function rememberDisk(storage: Pick<NodeStorage, 'dir'>, path: string): Promise<void> {
  const point = (await mountsWithin('/')).findLast((each) => isWithin(path, each));
  if (point === undefined || isWithin(storage.dir, point)) return;
  const record = join(recordsOf(storage), createHash('sha256').update(point).digest('hex').slice(0, 16));
  if ((await exists(record)) && (await readFile(record, 'utf8')) !== '') return;
  await mkdir(recordsOf(storage), { recursive: true, mode: 0o700 });
  await writeFile(record, `${point}\n`, { flush: true });
}

async function fstabMountPoints(): Promise<string[]> {
  const text = await readFile('/etc/fstab', 'utf8').catch(() => '');
  return [...text.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*[^/\s])/gm)].map(([, point = '']) => unescapePath(point));
}
