// The disk space port: watches the disk that holds the node's local claims.

import { stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type {
  DiskSpace,
  DiskSpacePort,
  DiskSpaceReply,
  OpenFile,
  SpaceUnit,
} from '../../../cluster/ports/disk-space.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';
import type { Thresholds } from '../../../cluster/ports/pressure.ts';
import { runTool } from '../command.ts';
import { diskUsage } from '../disk-usage.ts';
import { singleFlight, thresholdOf } from '../pressure.ts';
import type { RuntimeStorage } from '../pressure.ts';
import { erasableAmounts } from '../reserve-size.ts';
import { lastingNewFiles, newScan, writtenBytes, writtenFiles } from './open-files.ts';
import type { WrittenFile } from './open-files.ts';
import { createReserve } from './reserve.ts';

export interface DiskSpaceOptions {
  /** The folder of the local claims. */
  readonly folder: string;
  readonly storage: Pick<RuntimeStorage, 'root'>;
  readonly thresholds: Thresholds | undefined;
  readonly deliver: (event: HostEvent<'diskSpace'>) => void;
}

const tmpfsMagic = 0x0102_1994;
const statTimeoutMs = 2_000;
/** A pod's own volumes, and those that Docker and containerd make for an image's VOLUME. */
const ephemeralFolder = /\/pods\/[\w-]+\/volumes\/|\/volumes\/[0-9a-f]{64}/;

const asOpenFile = ({ container, stats, isInLayer, mountRoot }: WrittenFile): OpenFile => ({
  container,
  mountRoot,
  isEphemeral: isInLayer || ephemeralFolder.test(mountRoot),
  id: `${stats.dev}:${stats.ino}:${stats.birthtimeMs}`,
  bytes: stats.blocks * 512,
  ageMs: Math.round(Date.now() - stats.birthtimeMs),
});

export function createDiskSpace(options: DiskSpaceOptions): DiskSpacePort & { close(): Promise<void> } {
  const { folder, storage, thresholds, deliver } = options;
  const reserve = createReserve(folder);
  let layers: Promise<void> | null = null;
  let holdsLayers = false;
  /** On a tmpfs, a reserve would cost memory. */
  let isInMemory = true;

  // Readings don't wait for this, because the engine may hang just when its disk is full.
  async function findLayers(): Promise<void> {
    try {
      const root = (await storage.root()) ?? folder;
      const [own, engine] = await Promise.all([stat(folder), stat(root)]);
      holdsLayers = own.dev === engine.dev;
    } catch (error) {
      // An engine in a virtual machine has a folder that doesn't exist here. One that is down is asked again.
      if ((error as NodeJS.ErrnoException).syscall !== 'stat') layers = null;
    }
  }

  const readSpace = singleFlight(async (path): Promise<DiskSpace> => {
    layers ??= findLayers();
    const { type, bsize, blocks, bavail, files, ffree } = await statfs(path);
    isInMemory = type === tmpfsMagic;
    return {
      holdsLayers,
      free: { bytes: bavail * bsize + erasableAmounts().bytes, inodes: ffree + erasableAmounts().inodes },
      capacity: { bytes: blocks * bsize, inodes: files },
      threshold: {
        bytes: thresholdOf(thresholds, 'nodefs.available', blocks * bsize),
        inodes: thresholdOf(thresholds, 'nodefs.inodesFree', files),
      },
      reserve: reserve.held(),
    };
  });

  async function listOpenFiles(containers: readonly string[]): Promise<DiskSpaceReply> {
    const scan = newScan();
    const all = await writtenFiles((container) => containers.includes(container), scan);
    return { files: all.filter(await diskFilter()).map(asOpenFile), written: await writtenBytes(containers, scan) };
  }

  async function watchOpenFiles(containers: readonly string[], forMs: number): Promise<DiskSpaceReply> {
    return { files: (await lastingNewFiles(containers, forMs, await diskFilter())).map(asOpenFile) };
  }

  /** Returns a test of whether a file is on this disk. */
  async function diskFilter(): Promise<(file: WrittenFile) => boolean> {
    const { dev } = await stat(folder);
    return ({ stats, isInLayer }) => (isInLayer ? holdsLayers : stats.dev === dev);
  }

  /** Another program looks at the path, because it may be on a network file system that hangs. */
  async function walkNodeFolder(path: string): Promise<DiskSpaceReply> {
    const inside = `${path}/.`;
    const { output } = await runTool('stat', ['-c', '%d', '--', inside], statTimeoutMs);
    return parseInt(output) === (await stat(folder)).dev ? walk(inside, 'bytes') : {};
  }

  async function walk(path: string, unit: SpaceUnit): Promise<DiskSpaceReply> {
    const used = await diskUsage(path, unit, volumeLimits.measureTimeoutMs);
    return used === null ? {} : { used };
  }

  function answer(op: string, work: Promise<DiskSpaceReply>): void {
    void work.catch(() => ({})).then((event) => deliver({ type: 'host', port: 'diskSpace', op, event }));
  }

  return {
    read(op) {
      const reply = readSpace(folder).then((space) => ({ space }));
      answer(op, reply);
    },
    listOpenFiles: (op, containers) => answer(op, listOpenFiles(containers)),
    watchOpenFiles: (op, containers, forMs) => answer(op, watchOpenFiles(containers, forMs)),
    walkClaim: (op, handle, unit) => answer(op, walk(join(folder, handle), unit)),
    walkNodeFolder: (op, path) => answer(op, walkNodeFolder(path)),
    setReserve(wanted) {
      if (!isInMemory) void reserve.resize(wanted);
    },
    close: () => reserve.resize({ bytes: 0, inodes: 0 }),
  };
}
