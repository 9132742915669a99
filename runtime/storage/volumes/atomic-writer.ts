// Replaces all files of a volume at once. The layout is the kubelet's, because programs watch `..data` to reload:
//
//     ..2026_01_31_12_00_00.abcdef/app.conf
//     ..data -> ..2026_01_31_12_00_00.abcdef
//     app.conf -> ..data/app.conf

import {
  chmod,
  lstat,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  readlink,
  rename,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { descendingPathErrors, pathSegments } from '../../../cluster/objects/volumes.ts';
import type { FilesSource, VolumeFile } from '../../../cluster/ports/volumes.ts';
import { ignoring } from './file-tree.ts';
import { setFileAccess } from './ownership.ts';
import { noteProgress } from './progress.ts';

const dataLink = '..data';
/** Marks an empty file that is only there to be mounted on. */
export const mountPointMode = 0o000;

export async function writeAtomically(volume: string, source: FilesSource, group: number | undefined): Promise<void> {
  const { files, mountPoints = [] } = source;
  for (const path of [...files.map((file) => file.path), ...mountPoints]) {
    const [first = '..'] = pathSegments(path);
    if (first.startsWith('..') || descendingPathErrors(path).length > 0) throw new Error(`invalid path: ${path}`);
  }
  if (!(await holds(join(volume, dataLink), files))) await publish(volume, files, group);

  const visible = new Set(files.map(({ path }) => pathSegments(path)[0] ?? ''));
  for (const name of visible) await ignoring(['EEXIST'], symlink(join(dataLink, name), join(volume, name)));
  for (const path of mountPoints) await createDirectories(volume, path);

  const current = await readlink(join(volume, dataLink));
  for (const entry of await readdir(volume, { withFileTypes: true })) {
    const { name } = entry;
    const isOurs = entry.isSymbolicLink() || name.startsWith('..');
    const inUse = visible.has(name) || name === dataLink || name === current;
    if (isOurs && !inUse) await rm(join(volume, name), { recursive: true });
  }
}

/** Compares contents, so that a restart of the peer triggers no reload, and files lost in a power cut are rewritten. */
async function holds(directory: string, files: readonly VolumeFile[]): Promise<boolean> {
  const entries = await ignoring(['ENOENT'], readdir(directory, { recursive: true, withFileTypes: true }));
  if (entries === null) return false;
  const wanted = new Set(files.map(({ path }) => join(directory, path)));
  for (const path of entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))) {
    const extra = wanted.has(path) ? null : await lstat(path);
    if (extra !== null && (extra.size > 0 || (extra.mode & 0o777) !== mountPointMode)) return false;
  }
  for (const { path, data, encoding } of files) {
    const found = await readFile(join(directory, path)).catch(() => null);
    if (!found?.equals(Buffer.from(data, encoding))) return false;
  }
  return true;
}

async function publish(volume: string, files: readonly VolumeFile[], group: number | undefined): Promise<void> {
  const timestamp = new Date().toISOString().slice(0, 19).replace(/\D/g, '_');
  const version = await mkdtemp(join(volume, `..${timestamp}.`));
  const nextLink = join(volume, `${dataLink}_tmp`);
  try {
    await chmod(version, 0o755);
    for (const { path, data, encoding, mode, owner, group: ownGroup } of files) {
      noteProgress();
      await createDirectories(version, dirname(path));
      await writeFile(join(version, path), data, { encoding, mode: 0o600 });
      await setFileAccess(join(version, path), mode, owner, group, ownGroup);
    }
    await rm(nextLink, { force: true });
    await symlink(basename(version), nextLink);
    await rename(nextLink, join(volume, dataLink));
  } catch (error) {
    await rm(version, { recursive: true, force: true });
    throw error;
  }
}

/** Like `mkdir -p`, but independent of the umask. */
export async function createDirectories(root: string, path: string): Promise<void> {
  let directory = root;
  for (const segment of pathSegments(path)) {
    directory = join(directory, segment);
    if ((await ignoring(['EEXIST'], mkdir(directory))) !== null) await chmod(directory, 0o755);
  }
}
