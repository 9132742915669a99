// Keeps a session's snapshot on the node, for a restore point that has no repository, and restores from it. A local
// volume's copy is a directory. A replicated volume's is the image of its file system.

import { existsSync, renameSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Snapshot } from '../../../cluster/objects/records/backups/volume-task.ts';
import { mountImageScript } from '../loop-mount.ts';
import { replaceScript, runKeepingAttributes } from './copy-scripts.ts';
import { diskBytesOf, runChecked, script } from './programs.ts';
import type { Source } from './restic.ts';
import { layoutOf } from './store-snapshot.ts';

const describeScript = 'cd "$1"; stat -c "%u %g %a $(du -sb . | cut -f1)" .';

/** In a mount namespace of its own, the mount ends with the command. $1 is the `data` of the image $4. */
function withImage(options: string, text: string, ...args: readonly string[]): string[] {
  const mount = mountImageScript('"$4"', '"${1%/data}"', `${options},nodev,nosuid,noexec`);
  return ['unshare', '--mount', '--propagation', 'slave', ...script(mount + text, ...args)];
}

/** Moves the snapshot to `path`, where it is durable before this resolves. */
export async function keepCopy(
  { directory, image, isLive }: Source,
  path: string,
  signal: AbortSignal,
): Promise<Omit<Snapshot, 'id'>> {
  if (isLive === true) throw new Error("only a copy can be kept on the node, and this is the volume's own folder");
  // Mounting replays the journal, as after a power cut. Trimming gives the image's unused blocks back, where it can.
  const command =
    image === undefined
      ? script(describeScript, directory)
      : withImage('rw', `fstrim "$1" 2>/dev/null || true; ${describeScript}`, directory, '', '', image);
  const [uid = '', gid = '', mode = '', bytes = ''] = (await runChecked(command, { signal })).trim().split(' ');
  const root = { uid: Number(uid), gid: Number(gid), mode: Number.parseInt(mode, 8) };
  const rest =
    image === undefined ? { diskBytes: await diskBytesOf(directory, signal) } : { layout: await layoutOf(image) };
  // Once the session has ended, the node may have looked for this copy to erase it.
  signal.throwIfAborted();
  renameSync(image ?? directory, path);
  await runChecked(['sync', '-f', dirname(path)], { signal });
  return { bytes: Number(bytes), root, ...rest };
}

/** Replaces all that `target` holds with the copy's files, and verifies them. `mountPoint` is an empty directory. */
export async function restoreCopy(
  path: string,
  target: string,
  mountPoint: string,
  signal: AbortSignal,
): Promise<void> {
  if (!existsSync(path)) throw new Error(`the restore point's copy is missing: there is no ${path}`);
  const command = statSync(path).isDirectory()
    ? script(replaceScript, path, target, 'auto')
    : withImage('ro', replaceScript, `${mountPoint}/data`, target, 'auto', path);
  await runKeepingAttributes(command, signal);
}
