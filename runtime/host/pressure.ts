// The pressure port: reads the host's free memory, disk, inodes and process IDs without blocking the event loop.

import { readFileSync } from 'node:fs';
import type { StatsFs } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../cluster/error-message.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type {
  Disk,
  DiskContents,
  PressurePort,
  PressureReading,
  PressureSignal,
  RunningContainer,
  Signal,
  Supply,
  Thresholds,
} from '../../cluster/ports/pressure.ts';
import { createContainerMemory } from './container-memory.ts';
import { readMemoryInfo } from './memory-info.ts';
import { send } from './proc.ts';
import { spaceAt } from './reserve-size.ts';
import { suspendProcesses } from './suspend.ts';

/** Where a container runtime keeps its data, and how much of it belongs to each container. */
export interface RuntimeStorage {
  /** Null if the data is in the peer's directory. */
  root(): Promise<string | null>;
  /** Where logs and images' VOLUMEs go, if that may be another disk. */
  containerRoot?(): Promise<string | null>;
  usedBytes(container: string): Promise<number>;
  /** The same by place. Without it, everything counts as being in `root`. */
  shares?(container: string, unit: DiskUnit): Promise<readonly DiskShare[]>;
}

export type DiskUnit = 'bytes' | 'inodes';

export interface DiskShare {
  /** Null stands for the runtime's `root`. */
  readonly path: string | null;
  readonly amount: number;
  readonly isLog?: boolean;
}

/** Kubernetes' percentages, capped so that a large disk with 100 GB left doesn't count as full. */
export const defaultThresholds: Required<Thresholds> = {
  'memory.available': { amount: 100 * 2 ** 20 },
  'nodefs.available': { percent: 10, amount: 2 ** 30 },
  'imagefs.available': { percent: 15, amount: 2 ** 30 },
  'nodefs.inodesFree': { percent: 5, amount: 10_000 },
  'imagefs.inodesFree': { percent: 5, amount: 10_000 },
  'pid.available': { percent: 5, amount: 1_000 },
};

/** Pods are evicted when less than this is available. */
export function thresholdOf(thresholds: Thresholds | undefined, signal: PressureSignal, capacity: number): number {
  const { amount = Infinity, percent } = thresholds?.[signal] ?? defaultThresholds[signal];
  return Math.min(amount, percent === undefined ? Infinity : Math.floor((capacity * percent) / 100));
}

export interface PressureOptions {
  readonly dir: string;
  /** Where pods' volumes are, if not in `dir`. */
  readonly podsDir?: string;
  readonly storage: RuntimeStorage;
  /** Each replaces the default of its signal. */
  readonly thresholds: Thresholds | undefined;
  /** Finds a container's processes without the engine. */
  readonly processesOf?: (container: string) => readonly number[];
  readonly deliver: (event: HostEvent<'pressure'>) => void;
}

/** How long a reading of the node's memory waits for the figures of its disks. */
const diskWaitMs = 250;

interface Level {
  readonly signal: Signal;
  readonly available: number;
  readonly capacity: number;
}

interface Place {
  readonly disk: Disk;
  readonly path: string;
  readonly device: number | null;
}

export function createPressure(options: PressureOptions): PressurePort {
  const { dir, podsDir = join(dir, 'pods'), storage, thresholds, deliver } = options;
  let root: string | null = null,
    containerRoot: string | null = null,
    rootAsked = false;
  const deviceOf = singleFlight((path) =>
    stat(path).then(
      ({ dev }) => dev,
      () => null,
    ),
  );
  const spaceOf = singleFlight(spaceAt);
  const containerMemory = createContainerMemory();
  let isReadingDisks = false;
  let unreportedDisks: PressureReading | null = null;

  // Readings don't wait for this, because the engine may hang just when the node is short of memory.
  function findRoots(): void {
    rootAsked = true;
    Promise.all([storage.root(), storage.containerRoot?.() ?? null]).then(
      (paths) => {
        [root, containerRoot] = paths;
      },
      () => {
        rootAsked = false;
      },
    );
  }

  /** If pods have another disk than the peer, `nodefs` is the one with less room. */
  async function nodeDisk(): Promise<string> {
    if (options.podsDir === undefined) return dir;
    const [own = 0, pods = 0] = await Promise.all(
      [dir, podsDir].map((path) =>
        spaceOf(path).then(
          ({ bavail, bsize }) => bavail * bsize,
          () => Infinity,
        ),
      ),
    );
    return pods < own ? podsDir : dir;
  }

  async function findDisks(): Promise<Place[]> {
    const places: Place[] = [];
    for (const [disk, path] of [
      ['nodefs', await nodeDisk()],
      ['imagefs', root],
      ['containerfs', containerRoot],
    ] as const) {
      if (path === null) continue;
      const device = await deviceOf(path);
      if (disk !== 'containerfs' || places.every((place) => place.device !== device))
        places.push({ disk, path, device });
    }
    return places;
  }

  async function readSignals(places: readonly Place[]): Promise<Partial<Record<Signal, Supply>>> {
    const disks = places.map(async ({ disk, path }) => fileSystem(disk, await spaceOf(path)));
    const levels = await Promise.all([memory(), processIds(), ...disks].map((source) => source.catch(() => [])));
    const signals: Partial<Record<Signal, Supply>> = {};
    for (const { signal, available, capacity } of levels.flat()) {
      const name = signal.replace('containerfs', 'imagefs') as PressureSignal;
      const threshold = thresholdOf(thresholds, name, capacity);
      // Some file systems, such as btrfs, report no inodes at all.
      if (capacity > 0 && available >= 0) signals[signal] = { available, capacity, threshold };
    }
    return signals;
  }

  async function sharesOf(id: string, unit: DiskUnit): Promise<{ byDevice: Map<number | null, number>; logs: number }> {
    const shares: readonly DiskShare[] =
      (await storage.shares?.(id, unit)) ??
      (unit === 'bytes' ? [{ path: null, amount: await storage.usedBytes(id) }] : []);
    const byDevice = new Map<number | null, number>();
    for (const { path, amount } of shares.filter((share) => share.amount > 0)) {
      const device = await deviceOf(path ?? root ?? dir);
      byDevice.set(device, (byDevice.get(device) ?? 0) + amount);
    }
    return { byDevice, logs: shares.reduce((sum, { amount, isLog }) => sum + (isLog ? amount : 0), 0) };
  }

  async function read(containers: readonly string[]): Promise<PressureReading> {
    if (!rootAsked) findRoots();
    const places = await findDisks(),
      before = await readSignals(places);
    const lacksInodes = Object.entries(before).some(
      ([signal, each]) => signal.endsWith('inodesFree') && each.available < each.threshold,
    );
    const podsDevice = (await deviceOf(podsDir)) ?? places[0]?.device,
      imagesDevice = root === null ? undefined : await deviceOf(root);
    const contents = places.map(({ disk, device }) => {
      const used: Record<DiskUnit, Record<string, number>> = { bytes: {}, inodes: {} };
      return { disk, device, used };
    });
    const diskBytes: Record<string, number> = {},
      diskErrors: Record<string, string> = {};
    const logBytes: Record<string, number> = {};
    for (const id of containers) {
      try {
        for (const unit of lacksInodes ? (['bytes', 'inodes'] as const) : (['bytes'] as const)) {
          const { byDevice: shares, logs } = await sharesOf(id, unit);
          if (unit === 'bytes') logBytes[id] = logs;
          for (const { device, used } of contents) used[unit][id] = shares.get(device) ?? 0;
          if (unit === 'bytes') diskBytes[id] = [...shares.values()].reduce((a, b) => a + b, 0);
        }
      } catch (error) {
        diskErrors[id] = messageOf(error);
      }
    }
    const disks = Object.fromEntries(
      contents.map(({ disk, device, used }): [Disk, DiskContents] => [
        disk,
        { ...used, holdsPods: device === podsDevice, holdsImages: device === imagesDevice },
      ]),
    );
    // Measuring containers takes long enough for the first figures to be out of date.
    return {
      signals: containers.length === 0 ? before : await readSignals(places),
      disks,
      diskBytes,
      logBytes,
      diskErrors,
    };
  }

  /**
   * Reads the memory of the node and its containers without the thread pool, which stalls when the node thrashes. Disk
   * figures that come late are reported with the next reading.
   */
  async function readNode(
    containers: readonly string[],
    running: readonly RunningContainer[],
  ): Promise<PressureReading> {
    if (!isReadingDisks) {
      const disksRead = readDisks(containers);
      if (!(await isShortOfMemory())) await Promise.race([disksRead, sleep(diskWaitMs, undefined, { ref: false })]);
    }
    const disks = unreportedDisks;
    unreportedDisks = null;
    const reading = { diskBytes: {}, ...disks, signals: { ...disks?.signals, ...(await readSignals([])) } };
    const totalBytes = reading.signals['memory.available']?.capacity;
    if (totalBytes === undefined) return reading;
    const heldBytes = containerMemory.read(running);
    void containerMemory.rank(running, totalBytes);
    return { ...reading, heldBytes };
  }

  async function readDisks(containers: readonly string[]): Promise<void> {
    isReadingDisks = true;
    unreportedDisks = await read(containers);
    isReadingDisks = false;
  }

  async function isShortOfMemory(): Promise<boolean> {
    const { 'memory.available': supply } = await readSignals([]);
    return supply !== undefined && supply.available < supply.threshold;
  }

  function findProcesses(container: string): readonly number[] {
    try {
      return options.processesOf?.(container) ?? [];
    } catch {
      // /proc can't be read. The engine has been asked to stop the container too.
      return [];
    }
  }

  return {
    measure(op, containers, running) {
      const reading = running === undefined ? read(containers) : readNode(containers, running);
      void reading.then((event) => deliver({ type: 'host', port: 'pressure', op, event }));
    },
    kill(container) {
      for (const pid of findProcesses(container)) send(pid, 'SIGKILL');
    },
    suspend: (container, forMs) => suspendProcesses(findProcesses(container), forMs),
  };
}

/** Shares a call that is under way, so that a disk that hangs takes one thread, however often it is asked. */
export function singleFlight<T>(read: (path: string) => Promise<T>): (path: string) => Promise<T> {
  const pending = new Map<string, Promise<T>>();
  return (path) => {
    const result = pending.get(path) ?? read(path).finally(() => pending.delete(path));
    pending.set(path, result);
    return result;
  };
}

/** These files never block, and the thread pool would take four round trips for each. */
const readProc = (file: string): string => readFileSync(`/proc/${file}`, 'utf8');

async function memory(): Promise<Level[]> {
  const { availableBytes, totalBytes } = readMemoryInfo();
  return [{ signal: 'memory.available', available: availableBytes, capacity: totalBytes }];
}

async function processIds(): Promise<Level[]> {
  return [{ signal: 'pid.available', ...countProcessIds() }];
}

/** How many process ids are left. Undefined if /proc doesn't tell. */
export function readProcessIds(thresholds: Thresholds | undefined): Supply | undefined {
  try {
    const { available, capacity } = countProcessIds();
    return available >= 0 ? { available, threshold: thresholdOf(thresholds, 'pid.available', capacity) } : undefined;
  } catch {
    return undefined;
  }
}

function countProcessIds(): Omit<Level, 'signal'> {
  const files = ['loadavg', 'sys/kernel/pid_max', 'sys/kernel/threads-max'];
  const [load = '', ...limits] = files.map(readProc);
  const capacity = Math.min(...limits.map(Number));
  const tasks = Number(/\/(\d+)/.exec(load)?.[1]);
  return { available: Math.max(0, capacity - tasks), capacity };
}

function fileSystem(name: Disk, { bsize, blocks, bavail, files, ffree }: StatsFs): Level[] {
  return [
    { signal: `${name}.available`, available: bavail * bsize, capacity: blocks * bsize },
    { signal: `${name}.inodesFree`, available: ffree, capacity: files },
  ];
}
