// Reads the small files and folders that a compose file mounts from the user's computer.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix, sep } from 'node:path';
import type { LocalFile } from '../translate/context.ts';
import { filesBytesMax } from '../translate/files.ts';
import { machinePath } from '../translate/paths.ts';

/** Each is an item in the pod's spec. This also ends a loop of links. */
const entriesMax = 200;

class Unfit extends Error {}

/** Returns the reason and the remedy if the path can't be copied. `without` are folders inside it to leave out. */
export function readLocal(
  root: string,
  projectDirectory: string,
  without: readonly string[] = [],
): readonly LocalFile[] | string {
  if (/(docker|podman|containerd)\.sock$/.test(root))
    return `${root} would control one node's engine; remove the mount, or run this service outside the cluster`;
  const isInProject = projectDirectory !== sep && `${root}${sep}`.startsWith(`${projectDirectory}${sep}`);
  if (machinePath.test(posix.resolve(root)) && !isInProject)
    return `${root} belongs to one machine; remove the mount, or make it a volume with x-shoal: {kind: data} on the mount`;
  const files: LocalFile[] = [];
  let entries = 0,
    bytes = 0;
  function visit(path: string): void {
    const full = join(root, path);
    if (without.includes(full)) return;
    const stats = statSync(full);
    if (++entries > entriesMax || (bytes += stats.isFile() ? stats.size : 0) > filesBytesMax)
      throw new Unfit(
        `${root} has more than 1 MiB or ${entriesMax} files; copy it into the image, or ${path === '' ? 'mount its folder instead' : `make it a volume with \`shoal compose data import ${root}\``}`,
      );
    if (stats.isDirectory())
      return readdirSync(full)
        .sort()
        .forEach((name) => visit(posix.join(path, name)));
    if (!stats.isFile()) throw new Unfit(`${full} is not a regular file; remove the mount`);
    // Windows has no such bit, and Docker Desktop sets it on every file.
    files.push({
      path,
      data: readFileSync(full),
      isExecutable: process.platform === 'win32' || (stats.mode & 0o100) !== 0,
      mode: process.platform === 'win32' ? undefined : stats.mode & 0o777,
      owner: process.platform === 'linux' ? { uid: stats.uid, gid: stats.gid } : undefined,
    });
  }
  try {
    visit('');
  } catch (error) {
    if (error instanceof Unfit) return error.message;
    const { code, path = root } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT' || path !== join(root, ''))
      return `can't read ${path} (${code}); fix that, or use a named volume for data`;
  }
  return files;
}
