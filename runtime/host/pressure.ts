// The pressure port: reads the host's free memory, disk, inodes and process IDs without blocking the event loop.

import { readFile, statfs } from 'node:fs/promises';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { PressurePort, PressureReading, PressureSignal, Supply, Thresholds } from '../../cluster/ports/pressure.ts';

/** Where a container runtime keeps its data, and how much of it belongs to each container. */
export interface RuntimeStorage {
  /** Null if the data is in the peer's directory. */
  root(): Promise<string | null>;
  usedBytes(container: string): Promise<number>;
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

export interface PressureOptions {
  readonly dir: string;
  readonly storage: RuntimeStorage;
  /** Each replaces the default of its signal. */
  readonly thresholds: Thresholds | undefined;
  readonly deliver: (event: HostEvent<'pressure'>) => void;
}

interface Level {
  readonly signal: PressureSignal;
  readonly available: number;
  readonly capacity: number;
}

export function createPressure({ dir, storage, thresholds, deliver }: PressureOptions): PressurePort {
  let root: string | null = null, rootAsked = false;

  // Readings don't wait for this, because the engine may hang just when the node is short of memory.
  function findRoot(): void {
    rootAsked = true;
    storage.root().then((path) => { root = path; }, () => { rootAsked = false; });
  }

  async function read(containers: readonly string[]): Promise<PressureReading> {
    if (!rootAsked) findRoot();
    const diskBytes: Record<string, number> = {}, diskErrors: Record<string, string> = {};
    for (const id of containers) {
      try {
        diskBytes[id] = await storage.usedBytes(id);
      } catch (error) {
        diskErrors[id] = error instanceof Error ? error.message : String(error);
      }
    }
    const sources = [memory(), processIds(), fileSystem('nodefs', dir), fileSystem('imagefs', root)];
    const levels = await Promise.all(sources.map((source) => source.catch(() => [])));
    const signals: Partial<Record<PressureSignal, Supply>> = {};
    for (const { signal, available, capacity } of levels.flat()) {
      const { amount = Infinity, percent } = thresholds?.[signal] ?? defaultThresholds[signal];
      const threshold = Math.min(amount, percent === undefined ? Infinity : Math.floor(capacity * percent / 100));
      // Some file systems, such as btrfs, report no inodes at all.
      if (capacity > 0 && available >= 0) signals[signal] = { available, capacity, threshold };
    }
    return { signals, diskBytes, diskErrors };
  }

  return {
    measure: (op, containers) =>
      void read(containers).then((event) => deliver({ type: 'host', port: 'pressure', op, event })),
  };
}

async function memory(): Promise<Level[]> {
  const text = await readFile('/proc/meminfo', 'utf8');
  const bytes = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1]) * 1024;
  return [{ signal: 'memory.available', available: bytes('MemAvailable'), capacity: bytes('MemTotal') }];
}

async function processIds(): Promise<Level[]> {
  const files = ['loadavg', 'sys/kernel/pid_max', 'sys/kernel/threads-max'];
  const [load = '', ...limits] = await Promise.all(files.map((file) => readFile(`/proc/${file}`, 'utf8')));
  const capacity = Math.min(...limits.map(Number));
  const tasks = Number(/\/(\d+)/.exec(load)?.[1]);
  return [{ signal: 'pid.available', available: Math.max(0, capacity - tasks), capacity }];
}

async function fileSystem(name: 'nodefs' | 'imagefs', path: string | null): Promise<Level[]> {
  if (path === null) return [];
  const { bsize, blocks, bavail, files, ffree } = await statfs(path);
  return [
    { signal: `${name}.available`, available: bavail * bsize, capacity: blocks * bsize },
    { signal: `${name}.inodesFree`, available: ffree, capacity: files },
  ];
}
