// The ext4 file system on a volume's device.

import { launchNow } from '../../host/launcher.ts';
import type { AttachmentPaths } from './paths.ts';
import { patientTool, timerMsMax } from './tools.ts';

/** The log allows this only before any pod has had the volume. Even then, a device with any signature is left alone. */
export async function formatIfBlank(device: string): Promise<void> {
  const type = await signatureOf(device);
  if (type === null) {
    const mkfs = (option: string): Promise<string> => patientTool('mkfs.ext4', '-q', '-b', '4096', '-m', '0', '-E', `nodiscard,${option}`, device);
    // A new copy reads as zeros. e2fsprogs knows the first option since 1.47.
    await mkfs('assume_storage_prezeroed=1').catch(() => mkfs('lazy_journal_init=1'));
  } else if (type !== 'ext4') throw notExt4(type);
  await patientTool('sync', device);
}

export async function mountFilesystem(device: string, { mount, data }: AttachmentPaths, grow: boolean): Promise<void> {
  // _netdev has systemd unmount it before it stops the network.
  const mountIt = (): Promise<string> => patientTool('mount', '-t', 'ext4', '-o', 'errors=remount-ro,_netdev', device, mount);
  await mountIt().catch(async (error: unknown) => {
    const type = await signatureOf(device);
    throw type === 'ext4' ? error : notExt4(type);
  });
  // Growing online is journalled, but needs CAP_SYS_RESOURCE, which some containers lack.
  if (grow && !await patientTool('resize2fs', device).then(() => true, () => false)) {
    await patientTool('umount', mount);
    // e2fsck also fails when it has corrected something. resize2fs refuses a file system that still has errors.
    await patientTool('e2fsck', '-f', '-p', device).catch(() => undefined);
    await patientTool('resize2fs', device);
    await mountIt();
  }
  // Pods get a directory in it. That hides lost+found, which initdb refuses, and doesn't exist while nothing is mounted.
  await patientTool('mkdir', '-p', '--mode=777', data);
  await patientTool('sync', '--file-system', data);
}

/** Afterwards the file system is clean and writes nothing more, even if another mount namespace still has it. */
export async function writeOut(device: string, mount: string): Promise<void> {
  await patientTool('sync', '--file-system', mount);
  await patientTool('mount', '-o', 'remount,ro', mount);
  await patientTool('sync', device);
}

async function signatureOf(device: string): Promise<string | null> {
  const { code, stdout, stderr } = await launchNow(['blkid', '--probe', '--output', 'export', device], [], timerMsMax);
  if (code === 0) return /^(?:PT)?TYPE=(.+)$/m.exec(stdout)?.[1] ?? 'an unknown kind';
  if (code !== 2 || stderr !== '') throw new Error(`can't examine ${device}: ${stderr || `blkid exited with code ${code}`}`);
  // blkid gives the same answer for a device that it can't read.
  await patientTool('dd', `if=${device}`, 'of=/dev/null', 'bs=1M', 'count=1', 'iflag=direct', 'status=none');
  return null;
}

const notExt4 = (type: string | null): Error => new Error(`the volume holds ${type === null ? 'no file system' : `a signature of ${type}`} `
  + 'where ext4 should be. It may hold data, so it is not formatted; examine a copy with e2fsck, or restore the claim from a backup');
