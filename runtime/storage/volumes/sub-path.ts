// Resolves a subPath inside its volume. Containers control the volume's contents, and could swap a directory for a link
// between our check and the runtime's mount. So we open it without following links and bind-mount the open file.

import { chmod, chown, link, mkdir, opendir, realpath, rmdir, unlink, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { pathSegments } from '../../../cluster/objects/volumes.ts';
import type { SubPathCall } from '../../../cluster/ports/volumes.ts';
import { ignoring, resolveExisting, withPinned } from './file-tree.ts';
import type { Pinned } from './file-tree.ts';
import { fillFromImage } from './image-files.ts';
import { isWithin, mount, unmountWithin } from './mounts.ts';
import type { NodeStorage } from './node-storage.ts';

export async function prepareSubPath(storage: NodeStorage, call: SubPathCall): Promise<string> {
  if (pathSegments(call.subPath).length > volumeLimits.directoryDepthMax) throw new Error('the path is too deep');
  const volume = await realpath(call.volumePath);
  const resolved = await resolveExisting(join(volume, call.subPath));
  if (!isWithin(resolved, volume)) throw new Error('the path leads outside the volume');

  // A restarted container gets the file as it is now, so the old pin goes.
  const pin = storage.podPath(call.pod, 'subpaths', call.name);
  await mkdir(dirname(pin), { recursive: true });
  await unmountWithin(pin);
  await unlink(pin).catch(() => ignoring(['ENOENT'], rmdir(pin)));

  const segments = pathSegments(relative(volume, resolved));
  return withPinned(volume, (root) =>
    descend(root, segments, root.stats.mode & 0o7777, async ({ path, stats }) => {
      if (call.forImageVolume !== undefined) {
        await ignoring(['EPERM', 'EACCES'], openIfUnused({ path, stats }, root, call.forImageVolume.owner));
        await fillFromImage(storage, call.forImageVolume, { path, stats }, `${pin}.image`);
      }
      if (await storage.canMount()) {
        await (stats.isDirectory() ? mkdir(pin) : writeFile(pin, ''));
        await mount('--no-canonicalize', '--bind', path, pin);
        return pin;
      }
      // A hard link keeps a ConfigMap's file mountable after an update has deleted its version of the volume.
      return stats.isFile()
        ? link(resolved, pin).then(
            () => pin,
            () => resolved,
          )
        : resolved;
    }),
  );
}

/** An engine that once mounted an unnamed volume here has left an empty mount point, which only root can write to. */
async function openIfUnused({ path, stats }: Pinned, volume: Pinned, owner: number | undefined): Promise<void> {
  if (!stats.isDirectory() || stats.uid !== 0) return;
  await using entries = await opendir(path);
  if ((await entries.read()) !== null) return;
  await chmod(path, volume.stats.mode & 0o7777);
  if (owner !== undefined) await chown(path, owner, -1);
}

/** Opens each segment from the one before, and creates those that are missing as directories with this mode. */
async function descend(
  parent: Pinned,
  segments: readonly string[],
  mode: number,
  use: (file: Pinned) => Promise<string>,
): Promise<string> {
  const [name, ...rest] = segments;
  if (name === undefined) return use(parent);
  const path = join(parent.path, name);
  const created = (await ignoring(['EEXIST'], mkdir(path))) !== null;
  return withPinned(path, async (child) => {
    if (child.stats.isSymbolicLink()) throw new Error('the path contains a link to nothing inside the volume');
    if (created && child.stats.isDirectory()) await chmod(child.path, mode);
    return descend(child, rest, mode, use);
  });
}
