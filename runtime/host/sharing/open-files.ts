// Finds the files that containers have open for writing. A walk of their folders misses those that are deleted, and is
// too slow to tell who is filling a disk now.
//
// The calls are synchronous, and touch only /proc and the cached inodes of local file systems, which can't hang.

import { closeSync, fstatSync, openSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

export interface WrittenFile {
  readonly container: string;
  readonly stats: Stats;
  /** Its descriptor's path under /proc. */
  readonly link: string;
  /** Whether it is in the container's writable layer. Its device may then be the overlay's, and not the disk's. */
  readonly isInLayer: boolean;
  /** The folder that is mounted where the file is, as a path within its file system. */
  readonly mountRoot: string;
}

interface Mount {
  readonly root: string;
  readonly point: string;
  readonly type: string;
}

/** The processes and the mounts of each container. */
export interface Scan {
  readonly atMs: number;
  readonly processes: Promise<Map<string, string[]>>;
  readonly mounts: Map<string, Map<string, Mount>>;
}

export const newScan = (): Scan => ({ atMs: performance.now(), processes: processesByContainer(), mounts: new Map() });

/** A node measures its claims one after another, and they share a scan of this age. */
const scanReuseMs = 5_000;
let recentScan: Scan | null = null;

const localFileSystems = new Set(['ext2', 'ext3', 'ext4', 'xfs', 'btrfs', 'zfs', 'f2fs', 'overlay', 'tmpfs']);
/** A proxy has tens of thousands of sockets. Files get the lowest free numbers, so most are among the first. */
const descriptorsPerProcessMax = 4_096;
const descriptorsPerContainerMax = 32_768;
const accessModeMask = 0o3;
/** The scan lets other work run after this many processes. */
const processesPerTurn = 64;
/** A watch pauses between two looks for this long, or for this multiple of the time that the last one took. */
const watchPauseMsMin = 5;
const watchPauseFactor = 9;
const releasePauseMs = 20;
const watchedFilesMax = 256;
/** Linux's O_PATH, which neither reads the file nor disturbs its locks and leases. */
const pathOnly = 0o10_000_000;

/** `isWanted` chooses the containers, by their ID and the folders that they mount. */
export async function writtenFiles(
  isWanted: (container: string, mountRoots: () => readonly string[]) => boolean,
  scan: Scan = newScan(),
): Promise<WrittenFile[]> {
  const files: WrittenFile[] = [];
  for (const [container, pids] of await scan.processes) {
    const mountsOnce = (): Map<string, Mount> => {
      const mounts = scan.mounts.get(container) ?? mountsOf(pids[0] ?? '');
      scan.mounts.set(container, mounts);
      return mounts;
    };
    if (!isWanted(container, () => [...mountsOnce().values()].map(({ root }) => root))) continue;
    const seen = new Set<string>();
    let budget = descriptorsPerContainerMax;
    for (const pid of pids) {
      const descriptors = descriptorsOf(pid).slice(0, Math.min(budget, descriptorsPerProcessMax));
      budget -= descriptors.length;
      for (const descriptor of descriptors) {
        const file = unlessGone(() => writtenFile(pid, descriptor, mountsOnce()));
        const key = `${file?.stats.dev}:${file?.stats.ino}`;
        if (file !== undefined && !seen.has(key)) files.push({ ...file, container });
        seen.add(key);
      }
      if (budget === 0) break;
      if (descriptors.length > processesPerTurn) await nextTurn();
    }
  }
  return files;
}

/**
 * Looks again and again at the files that the containers have open, and returns new ones that still exist a moment
 * later. Those of a pod that fills a folder do, and a database's journal doesn't.
 */
export async function lastingNewFiles(
  containers: readonly string[],
  forMs: number,
  isWanted: (file: WrittenFile) => boolean,
): Promise<WrittenFile[]> {
  const held = new Map<string, { readonly file: WrittenFile; readonly descriptor: number }>();
  const known = new Map<string, string | undefined>();
  const mounts: Scan['mounts'] = new Map();
  const bornAfterMs = Date.now() - forMs;

  function hold(file: WrittenFile): void {
    const key = `${file.stats.dev}:${file.stats.ino}`;
    if (file.stats.birthtimeMs < bornAfterMs || held.has(key) || held.size >= watchedFilesMax) return;
    const descriptor = unlessGone(() => openSync(file.link, pathOnly));
    if (descriptor !== undefined) held.set(key, { file, descriptor });
  }

  /** A deleted file keeps its blocks for as long as it is held. */
  function releaseDeleted(): void {
    for (const [key, { descriptor }] of held) {
      if (fstatSync(descriptor).nlink > 0) continue;
      held.delete(key);
      closeSync(descriptor);
    }
  }

  try {
    await processesByContainer(known);
    for (const untilMs = performance.now() + forMs; performance.now() < untilMs;) {
      const scan = { atMs: performance.now(), processes: processesByContainer(known), mounts };
      (await writtenFiles((container) => containers.includes(container), scan)).filter(isWanted).forEach(hold);
      releaseDeleted();
      await sleep(Math.max(watchPauseMsMin, watchPauseFactor * (performance.now() - scan.atMs)));
    }
    for (const untilMs = performance.now() + forMs / 2; held.size > 0 && performance.now() < untilMs;) {
      await sleep(releasePauseMs);
      releaseDeleted();
    }
    return [...held.values()].flatMap(({ file, descriptor }) => {
      const stats = fstatSync(descriptor);
      return stats.nlink > 0 && stats.ino === file.stats.ino ? { ...file, stats } : [];
    });
  } finally {
    for (const { descriptor } of held.values()) closeSync(descriptor);
  }
}

/** The bytes that each container has written. The kernel adds those of a process that has ended to its parent's. */
export async function writtenBytes(containers: readonly string[], scan: Scan): Promise<Record<string, number>> {
  const processes = await scan.processes;
  const written: Record<string, number> = {};
  let count = 0;
  for (const container of containers) {
    for (const pid of processes.get(container) ?? []) {
      const counters = unlessGone(() => readFileSync(`/proc/${pid}/io`, 'latin1')) ?? '';
      written[container] = (written[container] ?? 0) + Number(/^write_bytes: (\d+)/m.exec(counters)?.[1] ?? 0);
      if (++count % processesPerTurn === 0) await nextTurn();
    }
  }
  return written;
}

/** The bytes of the files in a local claim that are deleted, but that a container still writes to. */
export async function deletedBytesIn(handle: string): Promise<number> {
  if (process.platform !== 'linux') return 0;
  if (recentScan === null || performance.now() - recentScan.atMs > scanReuseMs) recentScan = newScan();
  const isInClaim = (root: string): boolean => root.split('/').includes(handle);
  const files = await writtenFiles((_, mountRoots) => mountRoots().some(isInClaim), recentScan);
  const deleted = files.filter(({ stats, mountRoot }) => stats.nlink === 0 && isInClaim(mountRoot));
  const bytesByInode = new Map(deleted.map(({ stats }) => [stats.ino, stats.blocks * 512]));
  return bytesByInode.values().reduce((sum, bytes) => sum + bytes, 0);
}

/** Every engine names a container's cgroup after its ID. `known` remembers each process's container for the next call. */
async function processesByContainer(known = new Map<string, string | undefined>()): Promise<Map<string, string[]>> {
  const found = new Map<string, string[]>();
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  for (const [index, pid] of pids.filter((each) => !known.has(each)).entries()) {
    const cgroups = unlessGone(() => readFileSync(`/proc/${pid}/cgroup`, 'latin1')) ?? '';
    known.set(pid, cgroups.match(/[0-9a-f]{64}/g)?.at(-1));
    if (index % processesPerTurn === processesPerTurn - 1) await nextTurn();
  }
  for (const [id, own] of Map.groupBy(pids, (pid) => known.get(pid)))
    if (id !== undefined) found.set(id, own.slice(0, descriptorsPerProcessMax));
  return found;
}

const descriptorsOf = (pid: string): string[] =>
  (unlessGone(() => readdirSync(`/proc/${pid}/fd`)) ?? []).sort((a, b) => Number(a) - Number(b));

function writtenFile(
  pid: string,
  descriptor: string,
  mounts: ReadonlyMap<string, Mount>,
): Omit<WrittenFile, 'container'> | undefined {
  const link = `/proc/${pid}/fd/${descriptor}`;
  if (!readlinkSync(link).startsWith('/')) return undefined;
  const info = readFileSync(`/proc/${pid}/fdinfo/${descriptor}`, 'latin1');
  const flags = parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? '0', 8);
  const mount = mounts.get(/^mnt_id:\s*(\d+)/m.exec(info)?.[1] ?? '');
  if ((flags & accessModeMask) === 0 || mount === undefined || !localFileSystems.has(mount.type)) return undefined;
  const stats = statSync(link);
  return stats.isFile() ? { stats, link, isInLayer: mount.point === '/', mountRoot: mount.root } : undefined;
}

function mountsOf(pid: string): Map<string, Mount> {
  const table = unlessGone(() => readFileSync(`/proc/${pid}/mountinfo`, 'utf8')) ?? '';
  const rows = table.matchAll(/^(\d+) \d+ \S+ (\S+) (\S+) .* - (\S+) /gm);
  return new Map(rows.map(([, id = '', root = '', point = '', type = '']) => [id, { root, point, type }]));
}

/** Processes end and files are closed during the scan, and a peer without root can't see those of other users. */
function unlessGone<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
