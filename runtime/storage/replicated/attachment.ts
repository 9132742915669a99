// A volume on the node that uses it: a file system on the front's device.
//
// The mount may hang at any time, so the peer reads only the mount table and the counters, and leaves the rest to other processes.

import { statfsSync } from 'node:fs';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { FilesystemLayout } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeUse } from '../../../cluster/objects/records/volumes/volume-use.ts';
import type { DeviceCall, FrontStatus } from '../../../cluster/ports/replicated-storage.ts';
import { isAlive } from '../../host/proc.ts';
import type { ProcessIdentity } from '../../host/proc.ts';
import { unescapePath, unmountWithin } from '../volumes/mounts.ts';
import { killDaemon, readRecord, readText, removeDaemon, updateRecord, withMonitor } from './daemon.ts';
import { EngineError } from './failure.ts';
import { checkFilesystem, showLostFiles } from './filesystem-check.ts';
import { formatIfBlank, mountFilesystem, turnOnBarriers, writeOut } from './filesystem.ts';
import {
  frontDaemon,
  isFuse,
  nextFrontDaemon,
  recordedFront,
  releaseLoop,
  skipsFlushes,
  startFront,
  writerConnection,
} from './front.ts';
import type { Front, FrontMode } from './front.ts';
import { forwardFlushes } from './local-flushes.ts';
import { lacksRefusals } from './local-reads.ts';
import { mappingName, removeMapping } from './mapping.ts';
import { attachmentPaths } from './paths.ts';
import type { AttachmentPaths, VolumePaths } from './paths.ts';
import { patientTool, tool } from './tools.ts';
import { isWritingBack, startWriteBack, stopWriteBack } from './write-back.ts';
import { fatallyFailedNode, runningWriter } from './writer.ts';

const stoppedByError = 'its file system has become read-only after an error';

/** Records a failure, so that it outlasts its evidence. A front that is still starting doesn't count. */
export function frontStatus(paths: VolumePaths): FrontStatus | null {
  const front = recordedFront(paths);
  if (front === null || (front.phase === 'starting' && isAlive(front))) return null;
  const { attachment, phase } = front,
    { mount, data } = attachmentPaths(paths, attachment),
    failedNode = fatallyFailedNode(paths);
  const failure =
    front.failure ??
    ((!isAlive(front) || hasLostNextFront(paths)) && phase !== 'removing'
      ? 'the process that serves its block device has ended'
      : failedNode !== undefined
        ? `the disk of its copy on ${failedNode} returned an I/O error`
        : phase === 'mounted'
          ? mountProblem(mount)
          : null);
  if (failure !== front.failure) updateRecord<Front>(frontDaemon(paths), { failure });
  return {
    attachment,
    failure,
    isDamaged: failure === stoppedByError,
    path: phase === 'mounted' ? data : null,
    lacksWriteBack: phase === 'mounted' && !isWritingBack(paths),
    ...(phase === 'mounted' && failure === null && { use: useOfMount(mount) }),
    ...(front.readsLocally === true && { readsLocally: true }),
    ...writeThroughStatus(front),
  };
}

/** The file system may have been switched to it. */
function hasLostNextFront(paths: VolumePaths): boolean {
  const next = readRecord<Front>(nextFrontDaemon(paths));
  return next?.phase === 'started' && !isAlive(next);
}

/** ext4 answers from its counters in memory, so this works while the volume is stalled. */
function useOfMount(point: string): VolumeUse {
  const { bsize, blocks, bfree, bavail, files, ffree } = statfsSync(point);
  return {
    usedBytes: (blocks - bfree) * bsize,
    availableBytes: bavail * bsize,
    inodesUsed: files - ffree,
    inodesFree: ffree,
  };
}

function writeThroughStatus(front: Front): Pick<FrontStatus, 'skipsFlushes' | 'writeThroughProblem'> {
  if (front.writeThrough !== true) return {};
  const isUnfit = isFuse(front) && front.answersFlushes !== true;
  return {
    skipsFlushes: skipsFlushes(front),
    ...(isUnfit && { writeThroughProblem: 'the FUSE device was started without a safe way to skip flushes' }),
  };
}

export async function attach(
  paths: VolumePaths,
  { attachment, writeThrough = false, canGrow = false }: Extract<DeviceCall, { call: 'start-front' }>,
): Promise<void> {
  const status = frontStatus(paths);
  if (status !== null && status.attachment !== attachment)
    throw new Error(`attachment ${status.attachment} has not been detached`);
  if (status !== null) return void requireDevice(paths);
  // What a peer that died has left half started.
  await removeFront(paths);
  const writer = runningWriter(paths);
  if (writer === null) throw new Error('the volume has no writer');
  if (writeThrough && writer.syncsWrites === false) throw new Error("the volume's writer doesn't sync its writes");
  const readsLocally = writer.exportsReads === true;
  try {
    await startOrRemoveFront(paths, attachment, { writeThrough, readsLocally }, canGrow);
  } catch (error) {
    if (!readsLocally || !lacksRefusals(error as Error)) throw error;
    await startOrRemoveFront(paths, attachment, { writeThrough, readsLocally: false }, canGrow);
  }
}

async function startOrRemoveFront(
  paths: VolumePaths,
  attachment: string,
  mode: FrontMode,
  canGrow: boolean,
): Promise<void> {
  try {
    await startFront(paths, attachment, mode, canGrow);
  } catch (error) {
    await removeFront(paths);
    await removeMountPoints(attachmentPaths(paths, attachment));
    throw error;
  }
}

export const format = (paths: VolumePaths, layout?: FilesystemLayout): Promise<void> =>
  formatIfBlank(requireDevice(paths).devicePath, layout);

export async function mount(
  paths: VolumePaths,
  { grow, check, skipsDataJournal = false }: Extract<DeviceCall, { call: 'mount' }>,
): Promise<void> {
  const front = requireDevice(paths);
  const { devicePath, attachment, phase, damage } = front;
  const where = attachmentPaths(paths, attachment);
  if (phase === 'mounted') return startWriteBack(paths, devicePath, where.mount);
  if (phase === 'unmounting' || phase === 'removing') throw new Error('the volume is being detached');
  await stopWriteBack(paths);
  await unmountWithin(where.mount);
  if (check !== undefined) {
    const { repair } = check;
    const message = damage?.repair === repair ? damage.message : await checkFilesystem(paths, devicePath, check);
    if (message !== null) {
      updateRecord<Front>(frontDaemon(paths), { damage: { message, repair } });
      throw new EngineError('damaged', message);
    }
  }
  const barriers = !skipsFlushes(front) || isFuse(front);
  await mountFilesystem(devicePath, where, { grow, barriers, journalsData: !skipsDataJournal });
  if (check?.repair) await showLostFiles(where, check.repair);
  await startWriteBack(paths, devicePath, where.mount);
  updateRecord<Front>(frontDaemon(paths), { phase: 'mounted' });
  await releaseLoop(where.disk);
}

/**
 * Makes a write-through mount, which skips flushes, start sending them to the volume's copies. `hasBarriers` is
 * recorded last, because that field allows the next writer daemon to stop syncing each write.
 */
export async function restoreBarriers(paths: VolumePaths): Promise<void> {
  const front = requireDevice(paths);
  if (!skipsFlushes(front)) return;
  const { mount: point } = attachmentPaths(paths, front.attachment);
  const connection = writerConnection(paths, { ...front, writeThrough: false });
  if (front.answersFlushes === true)
    await withMonitor(frontDaemon(paths), (monitor) => forwardFlushes(monitor, connection));
  else if (optionsOf(point) !== null) await turnOnBarriers(point);
  updateRecord<Front>(frontDaemon(paths), { hasBarriers: true });
}

export async function syncMount(paths: VolumePaths): Promise<void> {
  const path = frontStatus(paths)?.path ?? null;
  if (path !== null) await patientTool('sync', '-f', path);
}

/** Writes out the file system first, unless the front has failed. Resolves to whether it has done so. */
export async function detach(paths: VolumePaths): Promise<boolean> {
  let isWrittenOut = false;
  if (frontStatus(paths)?.failure === null && recordedFront(paths)?.phase !== 'removing') {
    const { devicePath, attachment } = requireDevice(paths),
      where = attachmentPaths(paths, attachment);
    updateRecord<Front>(frontDaemon(paths), { phase: 'unmounting' });
    isWrittenOut = optionsOf(where.mount) !== null;
    if (isWrittenOut) await writeOut(devicePath, where.mount);
    // From here on, the end of the front is no failure.
    updateRecord<Front>(frontDaemon(paths), { phase: 'removing' });
    await releaseDevice(paths, attachment);
  }
  await removeFront(paths);
  return isWrittenOut;
}

/**
 * Unmounts while the front still serves. An NBD device that is open when it disconnects keeps its size, and udev's
 * next probe then fills the kernel's log with I/O errors. `qemu-nbd --disconnect` would hold it open too.
 * If the volume stalls, killing the front ends the wait.
 */
async function releaseDevice(paths: VolumePaths, attachment: string): Promise<void> {
  const timer = setTimeout(() => killFront(paths).catch(() => undefined), volumeEngineLimits.releaseMs);
  try {
    await stopWriteBack(paths);
    await unmountWithin(attachmentPaths(paths, attachment).mount);
    await removeMapping(mappingName(paths, attachment));
  } catch {
    // `removeFront` repeats these steps once the front is dead.
  } finally {
    clearTimeout(timer);
  }
}

/** Fails all pending I/O at once. */
export async function killFront(paths: VolumePaths): Promise<void> {
  await Promise.all([frontDaemon(paths), nextFrontDaemon(paths)].map(killDaemon));
}

async function removeFront(paths: VolumePaths): Promise<void> {
  const front = recordedFront(paths);
  if (front === null) return;
  await killFront(paths);
  await stopWriteBack(paths);
  await removeMountPoints(attachmentPaths(paths, front.attachment));
  await removeMapping(mappingName(paths, front.attachment));
  await removeDaemon(nextFrontDaemon(paths));
  await removeDaemon(frontDaemon(paths));
}

export async function removeMountPoints({ root, mount: point, disk }: AttachmentPaths): Promise<void> {
  await unmountWithin(point);
  await releaseLoop(disk);
  await unmountWithin(disk);
  // Removing a mount point also unmounts it in the other mount namespaces.
  await tool('sh', '-ec', 'rm -f "$0"; for each; do [ ! -e "$each" ] || rmdir "$each"; done', disk, point, root);
}

/** `devicePath` is that of the file system. */
export function requireDevice(paths: VolumePaths): Front & ProcessIdentity & { readonly devicePath: string } {
  const status = frontStatus(paths),
    front = recordedFront(paths);
  if (status === null || front === null) throw new Error('the volume is not attached');
  if (status.failure !== null) throw new Error(`the volume has failed: ${status.failure}`);
  return { ...front, devicePath: `/dev/${front.mapped ?? front.device}` };
}

function mountProblem(point: string): string | null {
  const options = optionsOf(point);
  if (options === null) return 'its file system was unmounted';
  return options.some((option) => ['ro', 'emergency_ro', 'shutdown'].includes(option)) ? stoppedByError : null;
}

/** Null if nothing is mounted there. */
function optionsOf(point: string): string[] | null {
  const find = (): string[] | undefined =>
    readText('/proc/self/mounts')
      .split('\n')
      .map((line) => line.split(' '))
      .findLast(([, path = '']) => unescapePath(path) === point)?.[3]
      ?.split(',');
  // Before Linux 5.8, a reader may miss a line while other mounts come and go.
  return find() ?? find() ?? null;
}
