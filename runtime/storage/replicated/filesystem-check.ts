// Checks and repairs a volume's file system before it is mounted.

import { join } from 'node:path';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import type { FileSystemCheck } from '../../../cluster/ports/replicated-storage.ts';
import { launchNow } from '../../host/launcher.ts';
import { createCopy, freeBytes, sizeOf } from './copy-file.ts';
import { copyFile, safeName } from './paths.ts';
import type { AttachmentPaths, VolumePaths } from './paths.ts';
import { patientTool, timerMsMax } from './tools.ts';

/** Bits of e2fsck's exit code. */
const exit = { uncorrected: 4, couldNotRun: 8 };

/** The superblock's `s_state` that demands a check. */
const cleanWithErrors = 3;

/**
 * By default e2fsprogs updates the superblock in pieces, so a program that is killed among them leaves a wrong
 * checksum, which `e2fsck -p` refuses. With this variable, it updates the superblock in one write.
 */
export const wholeSuperblock = 'UNIX_IO_FORCE_BOUNCE=1';

/**
 * To learn whether an image is mounted, e2fsprogs asks every mounted loop device for its file, and hangs at one whose
 * volume is stalled. With this variable it assumes a read-only mount instead. A device that is free needs no such search.
 */
export const withoutMountSearch = 'EXT2FS_PRETEND_RO_MOUNT=1';

/** Resolves to what is still wrong with the file system, or null if it may be mounted. */
export async function checkFilesystem(
  paths: VolumePaths,
  device: string,
  { isForced, repair }: FileSystemCheck,
): Promise<string | null> {
  if (repair !== null)
    return repairFilesystem(paths, device, repair).then(
      () => null,
      ({ message }: Error) => `the repair ${repair} failed: ${message}`,
    );
  const { code, stdout } = await launchNow(['dumpe2fs', '-h', device], [], timerMsMax);
  const features = /^Filesystem features:(.*)/m.exec(stdout)?.[1]?.split(' ') ?? [];
  // Tools that can't remove the feature don't know its name either.
  const hasOrphanFile = features.includes('orphan_file');
  // A failover must not wait for a check that only serves to remove it.
  const isConversionDue = hasOrphanFile && !features.includes('needs_recovery');
  if (code === 0 && !recordsError(stdout) && !isForced && !isConversionDue) return null;
  let found = await e2fsck(device, '-p');
  if (found === null && hasOrphanFile) found = await removeOrphanFile(device);
  if (found === null) return null;
  // Only a device that can be read says anything about its file system.
  await patientTool('qemu-io', '-r', '-U', '-f', 'raw', '--nocache', '-c', 'read 0 1M', device);
  return `its file system has damage that is not safe to repair automatically: ${found}`;
}

/**
 * Earlier releases formatted with the host's defaults, which on Debian 13 include a feature that e2fsprogs 1.46 refuses.
 * The device must be unmounted, and have just passed a check. If a step fails, the file system keeps the feature.
 *
 * An interruption at any write leaves a state that `e2fsck -p` mends. `tune2fs -O ^orphan_file` would free the file's
 * inode while the superblock still names it, and e2fsck doesn't notice that.
 */
async function removeOrphanFile(device: string): Promise<string | null> {
  /** The changes are on the disk when it resolves. debugfs exits with 0 even if a request fails. */
  const debugfs = (...requests: string[]): Promise<string> =>
    patientTool('sh', '-c', `printf '%s\\n' "$@" | ${wholeSuperblock} debugfs -w -f - "$0"`, device, ...requests);
  async function detachFile(): Promise<void> {
    // Until the last check has passed, no node may mount the file system without one.
    const superblock = await debugfs(`set_super_value state ${cleanWithErrors}`, 'show_super_stats -h');
    const inode = /^Orphan file inode: +(\d+)$/m.exec(superblock)?.[1];
    if (inode === undefined || !recordsError(superblock)) return;
    const emptied = await debugfs(`set_inode_field <${inode}> size 0`, `punch <${inode}> 0`, `stat <${inode}>`);
    if (!/ Blockcount: 0$/m.test(emptied)) return;
    await debugfs('feature -orphan_file', 'set_super_value orphan_file_inum 0');
  }
  await detachFile().catch(() => undefined);
  // This frees the inode, which is now an empty file without a name.
  return e2fsck(device, '-p');
}

const recordsError = (superblock: string): boolean =>
  /^(Filesystem state:.*error|FS Error count:|Journal errno:)/m.test(superblock);

/** The file system has a feature that this node's e2fsprogs doesn't know. That says nothing about damage. */
export class OldToolsError extends Error {
  constructor(action: 'check' | 'grow') {
    super(
      `this node's e2fsprogs is too old to ${action} the volume's file system; upgrade it to 1.47, ` +
        'or start the pod once on a node that has that version, which makes the volume work on every node',
    );
  }

  static explains(output: string): boolean {
    return /unsupported (read-only )?feature/.test(output);
  }
}

/** First keeps the device's contents as a leftover copy, from which a salvage can go back. */
async function repairFilesystem(paths: VolumePaths, device: string, id: string): Promise<void> {
  const file = copyFile(paths, id);
  if ((await sizeOf(file)) === null) {
    const sizeBytes = Number(await patientTool('blockdev', '--getsize64', device));
    if ((await freeBytes(paths.home)) < sizeBytes)
      throw new Error(`this node needs ${mebibytes(sizeBytes)} of free space to keep the volume as it is now`);
    await createCopy(file, sizeBytes, (draft) =>
      patientTool('qemu-img', 'convert', '-n', '--target-is-zero', '-U', '-f', 'raw', '-O', 'raw', device, draft),
    );
  }
  const found = await e2fsck(device, '-y');
  if (found !== null) throw new Error(found);
}

/** Pods see only `data`, so the files that a repair has found without a name are moved there. */
export async function showLostFiles({ mount, data }: AttachmentPaths, id: string): Promise<void> {
  const script = '[ -z "$(ls -A "$0")" ] || { chmod 755 "$0" && mv "$0" "$1"; }';
  await patientTool('sh', '-c', script, join(mount, 'lost+found'), join(data, `lost+found-${safeName(id)}`));
}

/** Checks a file system without changing it. The image must be cleanly unmounted, or mounted read-only. */
export const damageOf = (image: string): Promise<string | null> => e2fsck(image, '-n');

/** Resolves to e2fsck's complaint, or null if it has left the file system sound. Its output can be of any length. */
async function e2fsck(device: string, mode: '-n' | '-p' | '-y'): Promise<string | null> {
  const variables = mode === '-n' ? withoutMountSearch : wholeSuperblock;
  const script = `{ ${variables} e2fsck -f "$0" "$1" 2>&1; echo "exit $?"; } | tail -n 20`;
  const lines = (await patientTool('sh', '-c', script, mode, device)).split('\n');
  const code = Number(lines.pop()?.replace('exit ', ''));
  if (code < exit.uncorrected) return null;
  if (lines.some(OldToolsError.explains)) throw new OldToolsError('check');
  const isNoise = (line: string): boolean =>
    /^(e2fsck \d|Pass \d)|^Warning!.* is mounted|WARNING: Filesystem still has|contiguous\)/.test(line);
  const said = lines
    .filter((line) => !isNoise(line))
    .join(' ')
    .replaceAll(`${device}: `, '');
  const complaint = said.replace(/UNEXPECTED INCONSISTENCY.*|The superblock could not be read.*/, '');
  const text = complaint.replace(/\s+/g, ' ').trim().slice(0, 300) || `e2fsck exited with code ${code}`;
  if (code > exit.couldNotRun + exit.uncorrected || said.includes('is in use')) throw new Error(`e2fsck: ${text}`);
  return text;
}
