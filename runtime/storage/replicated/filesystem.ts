// The ext4 file system on a volume's device.

import { stat } from 'node:fs/promises';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { FilesystemLayout } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { launchNow } from '../../host/launcher.ts';
import { poll } from './daemon.ts';
import { OldToolsError, wholeSuperblock, withoutMountSearch } from './filesystem-check.ts';
import type { AttachmentPaths } from './paths.ts';
import { flushPaths, mkdirCommand, patientTool, timerMsMax } from './tools.ts';

/**
 * What e2fsprogs 1.46 and the kernels of all supported systems know. A host's own defaults may be newer, and a volume
 * must work on every node. `none` clears those defaults.
 */
const portableFeatures =
  'none,64bit,dir_index,dir_nlink,ext_attr,extent,extra_isize,filetype,flex_bg,has_journal,huge_file,large_file,' +
  'metadata_csum,resize_inode,sparse_super';

/** The log allows this only before any pod has had the volume. Even then, a device with any signature is left alone. */
export async function formatIfBlank(device: string, layout?: FilesystemLayout): Promise<void> {
  const type = await signatureOf(device);
  if (type === null) await makeFilesystem(device, Number(await patientTool('blockdev', '--getsize64', device)), layout);
  else if (type !== 'ext4') throw notExt4(type);
  await flushPaths([device], timerMsMax);
}

/** The device or file must read as zeros. */
export async function makeFilesystem(path: string, sizeBytes: number, layout?: FilesystemLayout): Promise<void> {
  const sizes = layout === undefined ? [] : layoutOptions(sizeBytes, layout);
  const format = ['-b', '4096', '-I', '256', '-m', '0', '-O', portableFeatures];
  // Given twice, -F overrides the assumed mount.
  const program: [string, ...string[]] = (await stat(path)).isFile()
    ? ['env', withoutMountSearch, 'mkfs.ext4', '-F', '-F']
    : ['mkfs.ext4'];
  const mkfs = (option: string): Promise<string> =>
    patientTool(...program, '-q', ...format, ...sizes, '-E', `nodiscard,${option}`, path);
  // e2fsprogs knows the first option since 1.47.
  await mkfs('assume_storage_prezeroed=1').catch(() => mkfs('lazy_journal_init=1'));
}

/** Never fewer inodes than mkfs.ext4 would choose: one for each 4 KiB below 512 MiB, and for each 16 KiB above. */
function layoutOptions(bytes: number, { inodes, journalMiB }: FilesystemLayout): string[] {
  const usual = bytes / (bytes < 512 * 2 ** 20 ? 4_096 : 16_384);
  return [...(inodes > usual ? ['-N', String(inodes)] : []), ...(journalMiB ? ['-J', `size=${journalMiB}`] : [])];
}

export interface MountOptions {
  readonly grow: boolean;
  readonly barriers: boolean;
  /**
   * Whether files' contents go through the journal. Otherwise a commit can store a file's new size before what was
   * appended, so that the file ends in zeros after a crash. `nodelalloc` and `dioread_lock` don't prevent that, because
   * `data=ordered` never waits for an append within a block that the file already has.
   */
  readonly journalsData: boolean;
}

export async function mountFilesystem(
  device: string,
  { mount, data }: AttachmentPaths,
  options: MountOptions,
): Promise<void> {
  await mountDevice(device, mount, options);
  // Growing online is journalled, but needs CAP_SYS_RESOURCE, which some containers lack.
  if (
    options.grow &&
    !(await patientTool('resize2fs', device).then(
      () => true,
      () => false,
    ))
  ) {
    await patientTool('umount', mount);
    // A container that has started meanwhile may have a copy of the mount. Removing the mount point unmounts that too.
    await patientTool('rmdir', mount);
    await growOffline(device);
    await mountDevice(device, mount, options);
  }
  // Pods get a directory in it. That hides lost+found, which initdb refuses, and doesn't exist while nothing is mounted.
  await patientTool(...mkdirCommand(0o777, data));
  await patientTool('sync', '-f', data);
}

async function mountDevice(device: string, mount: string, { barriers, journalsData }: MountOptions): Promise<void> {
  // `journal_async_commit` would save a round trip, but with `metadata_csum` a torn commit then fails the next mount.
  const dataMode = journalsData ? 'journal' : 'ordered';
  // _netdev has systemd unmount it before it stops the network.
  const options = `data=${dataMode},errors=remount-ro,barrier=${Number(barriers)},_netdev,X-mount.mkdir=0700`;
  await patientTool('mount', '-t', 'ext4', '-o', options, device, mount).catch(async (error: unknown) => {
    const type = await signatureOf(device);
    throw type === 'ext4' ? error : notExt4(type);
  });
}

export async function turnOnBarriers(mount: string): Promise<void> {
  await patientTool('mount', '-o', 'remount,barrier=1', mount);
}

/** Tries again for a while, since a mount namespace that is just ending keeps the device busy. */
async function growOffline(device: string): Promise<void> {
  let failure: unknown = null;
  const hasGrown = async (): Promise<boolean> => {
    // e2fsck also fails when it has corrected something. resize2fs refuses a file system that still has errors.
    await patientTool('env', wholeSuperblock, 'e2fsck', '-f', '-p', device).catch(() => undefined);
    failure = await patientTool('resize2fs', device).then(
      () => null,
      (error: unknown) => error,
    );
    if (OldToolsError.explains(String(failure))) throw new OldToolsError('grow');
    return failure === null;
  };
  if (!(await poll(hasGrown, volumeEngineLimits.releaseMs))) throw failure;
}

/** Afterwards the file system is clean and writes nothing more, even if another mount namespace still has it. */
export async function writeOut(device: string, mount: string): Promise<void> {
  await patientTool('sync', '-f', mount);
  await patientTool('mount', '-o', 'remount,ro', mount);
  await flushPaths([device], timerMsMax);
}

async function signatureOf(device: string): Promise<string | null> {
  const { code, stdout, stderr } = await launchNow(['blkid', '--probe', '--output', 'export', device], [], timerMsMax);
  if (code === 0) return /^(?:PT)?TYPE=(.+)$/m.exec(stdout)?.[1] ?? 'an unknown kind';
  if (code !== 2 || stderr !== '')
    throw new Error(`can't examine ${device}: ${stderr || `blkid exited with code ${code}`}`);
  // blkid gives the same answer for a device that it can't read.
  await patientTool('qemu-io', '-r', '-U', '-f', 'raw', '--nocache', '-c', 'read 0 1M', device);
  return null;
}

const notExt4 = (type: string | null): Error =>
  new Error(
    `the volume holds ${type === null ? 'no file system' : `a signature of ${type}`} ` +
      'where ext4 should be. It may hold data, so it is not formatted; examine a copy with e2fsck, or restore the claim from a backup',
  );
