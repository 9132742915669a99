// The front: a daemon that makes a block device of the volume. It holds I/O while the writer is replaced, and then
// sends it again. Killing it fails all of the volume's I/O, stalled or not.

import { constants, existsSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { runTool } from '../../host/command.ts';
import type { ProcessIdentity } from '../../host/proc.ts';
import {
  awaitMonitor,
  awaitStart,
  readRecord,
  readText,
  startDaemon,
  storageDaemon,
  updateRecord,
  withMonitor,
} from './daemon.ts';
import type { Daemon } from './daemon.ts';
import { answerFlushes } from './local-flushes.ts';
import { withLocalReads } from './local-reads.ts';
import { createMapping, mappingName } from './mapping.ts';
import { attachmentPaths, frontNames, namesIn, runRoot } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { mkdirCommand, patientTool, tool } from './tools.ts';
import { frontExport, writerSocket } from './writer.ts';

export interface Front {
  readonly attachment: string;
  /** Whether this daemon connects to the writer daemon's durable NBD export, which syncs every write. */
  readonly writeThrough?: boolean;
  /** Whether this daemon reads through an export of one copy alone. See local-reads.ts. */
  readonly readsLocally?: boolean;
  /**
   * Whether this daemon uses FUSE, and was started to acknowledge flushes without forwarding them. See
   * local-flushes.ts.
   */
  readonly answersFlushes?: boolean;
  /**
   * Set once `restoreBarriers` has run: flushes reach the volume's copies despite `writeThrough`, so writes needn't be
   * synced.
   */
  readonly hasBarriers?: boolean;
  readonly phase: 'starting' | 'started' | 'mounted' | 'unmounting' | 'removing';
  /** Its name in /dev. */
  readonly device: string | null;
  /** The name in /dev of the device above it, if the file system is on one. See mapping.ts. */
  readonly mapped?: string;
  readonly failure: string | null;
  /** What the last check could not mend, and the repair that it was part of. It is not worth repeating. */
  readonly damage?: { readonly message: string; readonly repair: string | null };
}

/** Which of the writer's exports a front uses. */
export type FrontMode = Pick<Front, 'writeThrough' | 'readsLocally'>;

export const frontDaemon = ({ run }: VolumePaths): string => join(run, 'front');
/** The larger front that is about to take over, while the volume grows. */
export const nextFrontDaemon = ({ run }: VolumePaths): string => join(run, 'next-front');

/** The record of a volume's front daemon, which stays after the daemon has died. */
export const recordedFront = (paths: VolumePaths): (Front & ProcessIdentity) | null =>
  readRecord<Front>(frontDaemon(paths));

export const isFuse = ({ device }: Front): boolean => device?.startsWith('loop') === true;

/**
 * Whether the block device sends no flushes to the volume's copies, and so relies on every completed write being
 * durable.
 */
export const skipsFlushes = ({ writeThrough, hasBarriers }: Front): boolean =>
  writeThrough === true && hasBarriers !== true;

/** The options of a QEMU block node that connects to the volume's writer daemon over NBD. */
export function writerConnection(paths: VolumePaths, { writeThrough, readsLocally }: FrontMode): object {
  const connection = {
    driver: 'nbd',
    server: { type: 'unix', path: writerSocket(paths) },
    export: frontExport(writeThrough === true),
    'reconnect-delay': volumeEngineLimits.reconnectSeconds,
  };
  return readsLocally === true ? withLocalReads(connection) : connection;
}

export async function startFront(
  paths: VolumePaths,
  attachment: string,
  mode: FrontMode,
  canGrow = false,
): Promise<void> {
  const front: Front = { attachment, ...mode, phase: 'starting', device: null, failure: null };
  const { mount } = attachmentPaths(paths, attachment);
  await tool(...mkdirCommand(0o700, mount));
  const nbd = await connectNbd(paths, front, frontDaemon(paths));
  const device = nbd ?? (await connectLoop(paths, front));
  const mapped = canGrow && nbd !== null ? await createMapping(mappingName(paths, attachment), nbd) : null;
  updateRecord<Front>(frontDaemon(paths), { phase: 'started', device, ...(mapped !== null && { mapped }) });
}

/** Null if the kernel has no free NBD device. */
export async function connectNbd(paths: VolumePaths, front: Front, daemon: Daemon): Promise<string | null> {
  if (!existsSync('/sys/block/nbd0'))
    await runTool('modprobe', ['nbd', `nbds_max=${volumeEngineLimits.nbdDevices}`, 'max_part=0']);
  const socket = `${daemon}.sock`;
  const image = `json:${JSON.stringify(writerConnection(paths, front))}`;
  for (const device of namesIn('/sys/block').filter((name) => /^nbd\d+$/.test(name))) {
    const isConnected = (): boolean => readText(`/sys/block/${device}/pid`) !== '';
    // This fails while a file system is left on the device in any mount namespace, which would write into the new volume.
    // Holding it also keeps out other attachments, of this peer or another.
    const claim = isConnected()
      ? null
      : await open(`/dev/${device}`, constants.O_RDONLY | constants.O_EXCL).catch(() => null);
    if (claim === null) continue;
    try {
      if (isConnected() || devicesOfFronts().includes(device)) continue;
      rmSync(socket, { force: true });
      // Without --verbose, it would fork.
      startDaemon(daemon, ['qemu-nbd', '--verbose', '--socket', socket, '--connect', `/dev/${device}`, image], {
        ...front,
        device,
      });
      await awaitStart(daemon, () => isConnected() && Number(readText(`/sys/block/${device}/size`)) > 0);
      return device;
    } finally {
      await claim.close();
    }
  }
  return null;
}

/** Includes those of dead fronts, at which a command may still be aimed until they are detached. */
const devicesOfFronts = (): string[] =>
  namesIn(runRoot).flatMap((peer) =>
    namesIn(join(runRoot, peer)).flatMap((volume) =>
      frontNames.flatMap((name) => readRecord<Front>(join(runRoot, peer, volume, name))?.device ?? []),
    ),
  );

async function connectLoop(paths: VolumePaths, front: Front): Promise<string> {
  if (!existsSync('/dev/fuse'))
    throw new Error('replicated volumes need the kernel module nbd, or else fuse and loop; load one');
  const daemon = frontDaemon(paths),
    { disk } = attachmentPaths(paths, front.attachment);
  const connection = { ...writerConnection(paths, front), 'node-name': 'v' };
  await tool('touch', disk);
  startDaemon(daemon, storageDaemon(daemon, ['--blockdev', JSON.stringify(connection)]), front);
  await awaitMonitor(daemon);
  await withMonitor(daemon, async (monitor) => {
    const answering = front.writeThrough === true ? await answerFlushes(monitor, 'v') : null;
    updateRecord<Front>(daemon, { answersFlushes: answering !== null });
    await monitor.execute('block-export-add', {
      type: 'fuse',
      id: 'v',
      'node-name': answering ?? 'v',
      mountpoint: disk,
      writable: true,
      'allow-other': 'off',
    });
  });
  // With direct I/O, QEMU's FUSE export before 10.2.2 silently corrupts data.
  return (await patientTool('losetup', '--find', '--show', '--direct-io=off', disk)).replace('/dev/', '');
}

/** Has the kernel free the loop device on this file as soon as nothing uses it, whatever happens to the peer. */
export async function releaseLoop(disk: string): Promise<void> {
  for (const name of namesIn('/sys/block').filter((each) => each.startsWith('loop'))) {
    const read = (file: string): string => readText(`/sys/block/${name}/loop/${file}`);
    if (read('backing_file') === `${disk}\n` && read('autoclear') === '0\n')
      await runTool('losetup', ['--detach', `/dev/${name}`]);
  }
}
