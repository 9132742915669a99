// The store: a daemon that serves one copy to the holders of one key. Each of its marks is a bitmap of the writes since
// the mark was made.
//
// Callers make one change at a time. A change that the peer's death interrupts is completed by repeating it.

import { randomBytes } from 'node:crypto';
import { existsSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { Tick } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StoreCall, StoreStatus } from '../../../cluster/ports/replicated-storage.ts';
import { isAlive } from '../../host/proc.ts';
import type { ProcessIdentity } from '../../host/proc.ts';
import { hasNode, nodesOf } from './block-nodes.ts';
import type { Bitmap } from './block-nodes.ts';
import { addTickLine, breakSeal, openCopy, renameCopy, readTick, reserve, tickImage, writeState } from './copy-file.ts';
import type { CopyState } from './copy-file.ts';
import {
  awaitMonitor,
  poll,
  readRecord,
  removeDaemon,
  startDaemon,
  storageDaemon,
  tailOf,
  updateRecord,
  withMonitor,
} from './daemon.ts';
import { withListener } from './listener.ts';
import { tlsArguments, writeDhParameters, writeKey } from './nbd.ts';
import type { Remote } from './nbd.ts';
import { copyFile, safeName, volumePaths } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import type { Monitor } from './qmp.ts';
import { flushPaths } from './tools.ts';

export interface Store extends CopyState {
  readonly copy: string;
  readonly file: string;
  /** Whether it bypasses the page cache. Other readers of the file must do as it does. */
  readonly isDirect: boolean;
  readonly run: string;
  readonly address: StoreStatus['address'];
  readonly export: string | null;
  readonly marks: readonly string[];
  readonly isStarted: boolean;
  /** Unset if release 0.3.0 has started the store. */
  readonly tick?: Tick;
  readonly writeThroughProblem?: string | null;
  /** The seal that it found at its start. `tableBitmap(0)` has then tracked all of its writes. */
  readonly seal?: string | null;
  /** Where it listens since `stopServing`, in place of its address. */
  readonly socket?: string;
}

type Call<Name> = Extract<StoreCall, { call: Name }>;

const daemonOf = ({ run }: VolumePaths): string => join(run, 'store');
const readErrorOf = ({ run }: VolumePaths): string => join(run, 'read-error');
const keysOf = ({ run }: VolumePaths): string => join(run, 'store-key');

export function runningStore(paths: VolumePaths): (Store & ProcessIdentity) | null {
  const record = readRecord<Store>(daemonOf(paths));
  return record?.isStarted === true && isAlive(record) ? record : null;
}

export function requireStore(paths: VolumePaths): Store & ProcessIdentity {
  const store = runningStore(paths);
  if (store === null) throw new Error('the store of this copy is not running');
  return store;
}

/** The store, as this node's own programs reach it. */
export const ownExport = (paths: VolumePaths, name: string): Remote => ({
  address: requireStore(paths).address,
  export: name,
  keys: keysOf(paths),
});

export function servedExport(paths: VolumePaths): Remote {
  const name = requireStore(paths).export;
  if (name === null) throw new Error('the store of this copy serves no export');
  return ownExport(paths, name);
}

export async function openStore(
  paths: VolumePaths,
  host: string,
  { copy, sizeBytes, create, takenFrom }: Call<'open-store'>,
): Promise<void> {
  const daemon = daemonOf(paths),
    running = runningStore(paths),
    file = copyFile(paths, copy);
  if (running?.copy === copy && running.address.host === host && running.socket === undefined) return;
  await closeStore(paths);
  if (takenFrom !== undefined) await renameCopy(copyFile(volumePaths(paths.home, takenFrom), copy), file);
  const state = await openCopy(paths.home, file, create ? sizeBytes : null);
  const tick = await readTick(file);
  const seal = await breakSeal(file);
  writeKey(keysOf(paths), randomBytes(32).toString('hex'));
  writeDhParameters(keysOf(paths));
  async function start(isDirect: boolean): Promise<void> {
    const disk = {
      driver: 'file',
      'node-name': 'disk',
      filename: file,
      ...(isDirect && { cache: { direct: true }, aio: 'native' }),
    };
    const command = storageDaemon(daemon, [
      ...tlsArguments(keysOf(paths), 'server'),
      '--blockdev',
      JSON.stringify(disk),
      '--nbd-server',
      'addr.type=fd,addr.str=3,tls-creds=tls',
      '--chardev',
      `socket,id=backup,path=${join(paths.run, 'backup.qmp')},server=on,wait=off`,
      '--monitor',
      'chardev=backup',
    ]);
    const store = {
      ...state,
      tick,
      copy,
      file,
      isDirect,
      run: randomBytes(8).toString('hex'),
      export: null,
      marks: [],
      isStarted: false,
    };
    await withListener(host, (port, socket) =>
      startDaemon(daemon, command, { ...store, address: { host, port } } satisfies Store, socket),
    );
    await awaitMonitor(daemon);
  }
  await start(true).catch((error: Error) => {
    if (!/O_DIRECT|AIO|Invalid argument/.test(error.message)) throw error;
    return start(false);
  });
  if (seal !== null) await addTableBitmap(paths, tableBitmap(0));
  updateRecord<Store>(daemon, { isStarted: true, seal });
}

/**
 * QEMU's NBD server doesn't answer a read that its disk has failed. It logs this text and closes the connection, so a
 * writer connects again and repeats the read.
 */
export const hasReadError = (paths: VolumePaths): boolean =>
  tailOf(`${daemonOf(paths)}.log`).includes('reading from file failed') || existsSync(readErrorOf(paths));

/** For a read that the store doesn't log, such as a snapshot's. */
export const noteReadError = (paths: VolumePaths): void => writeFileSync(readErrorOf(paths), '');

export function forgetReadErrors(paths: VolumePaths): void {
  truncateSync(`${daemonOf(paths)}.log`);
  rmSync(readErrorOf(paths), { force: true });
}

export async function closeStore(paths: VolumePaths): Promise<void> {
  await removeDaemon(daemonOf(paths));
  rmSync(readErrorOf(paths), { force: true });
}

/** Resolves once no write to an earlier export can reach the copy any more. */
export async function serve(
  paths: VolumePaths,
  { export: name, key, sizeBytes, ticks, writeThrough, forOlderWriters }: Call<'serve'>,
): Promise<void> {
  const daemon = daemonOf(paths),
    store = requireStore(paths);
  if (store.export === name) return;
  updateRecord<Store>(daemon, { export: null });
  writeKey(keysOf(paths), key);
  const writeThroughProblem = await withMonitor(daemon, async (monitor) => {
    for (const id of await exportsOf(monitor)) await removeExport(monitor, id);
    // Delete the `durable` block node first, because it would keep its old size when the disk grows.
    if (await hasNode(monitor, 'durable')) await monitor.execute('blockdev-del', { 'node-name': 'durable' });
    if (store.sizeBytes < sizeBytes) {
      await cancelSnapshot(monitor);
      await reserve(store.file, sizeBytes);
      await monitor.execute('block_resize', { 'node-name': 'disk', size: sizeBytes });
      await flushPaths([store.file]);
      await writeState(store.file, { ...store, sizeBytes });
      updateRecord<Store>(daemon, { sizeBytes });
    }
    await addWritableExport(monitor, { id: 'volume', name });
    if (ticks === true) await serveTicks(monitor, store.file, name);
    if (writeThrough !== true) return null;
    return serveDurably(monitor, store.file, name, forOlderWriters === true ? olderDurableNode : durableNode);
  });
  updateRecord<Store>(daemon, { export: name, writeThroughProblem, tick: await readTick(store.file) });
}

/**
 * Takes the store off the network for good, and resolves once no write can reach the copy any more. Its bitmaps are then
 * read through a Unix socket, because a host that is shutting down may have lost the store's address.
 */
export async function stopServing(paths: VolumePaths): Promise<void> {
  const socket = join(paths.run, 'store.sock');
  updateRecord<Store>(daemonOf(paths), { export: null, socket });
  await withMonitor(daemonOf(paths), async (monitor) => {
    for (const id of await exportsOf(monitor)) await removeExport(monitor, id);
    await monitor.execute('nbd-server-stop');
    await monitor.execute('nbd-server-start', { addr: { type: 'unix', data: { path: socket } } });
  });
}

/** The export beside `name` that answers a write only once it is on stable storage. */
export const durableExport = (name: string): string => `${name}.durable`;

/**
 * The QEMU block node behind the durable export, which syncs every write. It must not offer FUA (force unit access), so
 * that QEMU sends a separate flush after the `disk` node has counted the write. If FUA reaches `disk`, QEMU may flush
 * before counting the write, and skips that flush if it sees no new writes. A `raw` node passes FUA on since QEMU 10.
 * `blklogwrites` never does, and its log is discarded.
 */
const durableNode = { driver: 'blklogwrites', log: { driver: 'null-co', size: 2 ** 52 } };

/**
 * Replaces `durableNode` for volumes that release 0.6.0 attached through FUSE. Those attachments request fast zeroing,
 * which `blklogwrites` refuses, and that error would mark this copy of the volume as failed.
 */
const olderDurableNode = { driver: 'raw' };

/**
 * Adds the NBD export that syncs every write, and resolves to null. If this QEMU can't do that, resolves to the reason
 * instead.
 */
async function serveDurably(monitor: Monitor, file: string, name: string, options: object): Promise<string | null> {
  // A file system without barriers takes all that it reads for durable, including an earlier mount's last writes.
  await flushPaths([file]);
  const node = { 'node-name': 'durable' };
  const exported = {
    ...node,
    type: 'nbd',
    id: 'durable',
    name: durableExport(name),
    writable: true,
    writethrough: true,
  };
  try {
    await attachWriter(monitor, async (top) => {
      // QEMU may notice only at the export that an earlier attempt's node bypasses a snapshot.
      if (await hasNode(monitor, 'durable')) await monitor.execute('blockdev-del', node);
      await monitor.execute('blockdev-add', { ...node, ...options, file: top });
      await monitor.execute('block-export-add', exported);
    });
  } catch (error) {
    return `QEMU can't sync each write (${(error as Error).message})`;
  }
  return null;
}

export const ticksExport = (name: string): string => `${name}.ticks`;

async function serveTicks(monitor: Monitor, file: string, name: string): Promise<void> {
  const node = { 'node-name': 'ticks' };
  if (!(await hasNode(monitor, 'ticks'))) {
    await addTickLine(file);
    await monitor.execute('blockdev-add', { ...node, ...tickImage(file) });
  }
  await monitor.execute('block-export-add', {
    ...node,
    type: 'nbd',
    id: 'ticks',
    name: ticksExport(name),
    writable: true,
  });
}

export async function addMark(paths: VolumePaths, { mark, serial }: Call<'mark'>): Promise<void> {
  const daemon = daemonOf(paths),
    store = requireStore(paths);
  if (serial !== undefined && serial !== store.lastSerial) {
    await writeState(store.file, { ...store, lastSerial: serial });
    updateRecord<Store>(daemon, { lastSerial: serial });
  }
  if (store.marks.includes(mark)) return;
  await withMonitor(daemon, async (monitor) => {
    await dropMark(monitor, mark);
    await monitor.execute('block-dirty-bitmap-add', {
      node: 'disk',
      name: mark,
      granularity: volumeEngineLimits.chunkBytes,
    });
  });
  updateRecord<Store>(daemon, { marks: [...store.marks, mark] });
}

export async function removeMarks(paths: VolumePaths, removed: readonly string[]): Promise<void> {
  const marks = requireStore(paths).marks.filter((mark) => !removed.includes(mark));
  updateRecord<Store>(daemonOf(paths), { marks });
  await withMonitor(daemonOf(paths), async (monitor) => {
    for (const { name } of await bitmapsOf(monitor))
      if (!marks.includes(name) && !isTableBitmap(name)) await dropMark(monitor, name);
  });
}

/** The table of hashes has bitmaps of its own. They are read like marks, but the protocol doesn't see them. */
export const tableBitmap = (generation: number): string => `table-${generation}`;
const frozenTableBitmap = 'table-frozen';
const isTableBitmap = (name: string): boolean => name.startsWith('table-');

export const addTableBitmap = (paths: VolumePaths, name: string): Promise<void> =>
  withMonitor(daemonOf(paths), async (monitor) => {
    if ((await bitmapsOf(monitor)).some((bitmap) => bitmap.name === name)) return;
    const granularity = volumeEngineLimits.hashBlockBytes;
    await monitor.execute('block-dirty-bitmap-add', { node: 'disk', name, granularity });
  });

/** Removes the table's other bitmaps. */
export const keepTableBitmap = (paths: VolumePaths, kept: string): Promise<void> =>
  withMonitor(daemonOf(paths), async (monitor) => {
    for (const { name } of await bitmapsOf(monitor))
      if (isTableBitmap(name) && name !== kept) await dropMark(monitor, name);
  });

/** By mark, the bytes that have changed since. */
export const changedBytes = (paths: VolumePaths): Promise<Map<string, number>> =>
  withMonitor(
    daemonOf(paths),
    async (monitor) => new Map((await bitmapsOf(monitor)).map(({ name, count }) => [name, count])),
  );

const markExport = (mark: string): string => `mark-${safeName(mark)}`;
export type ServedFile = 'published' | 'table';
export const fileExport = (name: string, id: ServedFile): string => `${name}.${id}`;

/** Serves a file beside the export `name`. Fails if the store no longer serves that export. */
export async function serveFile(
  paths: VolumePaths,
  name: string,
  id: ServedFile,
  filename: string,
  { replaces }: { readonly replaces: boolean },
): Promise<void> {
  await withMonitor(daemonOf(paths), async (monitor) => {
    if (requireStore(paths).export !== name) throw new Error('the store has moved on to another export');
    const node = { 'node-name': id };
    if ((await exportsOf(monitor)).includes(id)) {
      if (!replaces) return;
      await removeExport(monitor, id);
    }
    if (await hasNode(monitor, id)) await monitor.execute('blockdev-del', node);
    await monitor.execute('blockdev-add', { ...node, driver: 'file', filename, 'read-only': true });
    await monitor.execute('block-export-add', { ...node, type: 'nbd', id, name: fileExport(name, id) });
  });
}

/** The block node above `disk` that saves each range for a lasting snapshot before a write changes it. */
export const lastingFilter = 'saving';
/** The driver of a snapshot's filter, and its name in older versions of QEMU. */
const filterDrivers = ['copy-before-write', 'backup-top'];
/** An attempt fails if a snapshot begins or ends in the middle of it. */
const attachAttemptsMax = 8;

/**
 * Calls `attach` with the block node that takes writes. During a snapshot, QEMU allows none that bypass its filter, so
 * a snapshot that isn't lasting is cancelled. QEMU moves what is attached when a filter comes or goes.
 */
async function attachWriter(monitor: Monitor, attach: (node: string) => Promise<unknown>): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const filter = (await nodesOf(monitor)).find(({ drv }) => filterDrivers.includes(drv))?.['node-name'];
    if (filter !== undefined && filter !== lastingFilter) await cancelSnapshot(monitor);
    try {
      await attach(filter === lastingFilter ? filter : 'disk');
      return;
    } catch (error) {
      if (attempt === attachAttemptsMax) throw error;
    }
  }
}

const addWritableExport = (monitor: Monitor, options: object): Promise<void> =>
  attachWriter(monitor, (node) =>
    monitor.execute('block-export-add', { ...options, type: 'nbd', 'node-name': node, writable: true }),
  );

async function cancelSnapshot(monitor: Monitor): Promise<void> {
  const isRunning = async (): Promise<boolean> =>
    (await monitor.execute<{ status: string }[]>('query-block-jobs')).some(({ status }) => status !== 'concluded');
  if (!(await isRunning())) return;
  await monitor.execute('block-job-cancel', { device: 'snapshot', force: true }).catch(() => undefined);
  await poll(async () => !(await isRunning()), volumeEngineLimits.commandTimeoutMs);
}

/**
 * Exports a mark's bitmap. Only an NBD client can read a bitmap, and QEMU exports one that is still recording only for
 * writing. Such an export cancels a snapshot that isn't lasting. A table's bitmap is read every few minutes, so it is
 * exported as a frozen copy.
 */
export function exportMark(paths: VolumePaths, mark: string): Promise<{ remote: Remote; bitmap: string }> {
  const bitmap = isTableBitmap(mark) ? frozenTableBitmap : mark;
  const name = markExport(bitmap);
  const options = { id: name, name, bitmaps: [bitmap] };
  return withMonitor(daemonOf(paths), async (monitor) => {
    if (isTableBitmap(mark)) {
      await freezeTableBitmap(monitor, mark);
      await monitor.execute('block-export-add', { ...options, type: 'nbd', 'node-name': 'disk' });
    } else {
      if (!requireStore(paths).marks.includes(mark)) throw new Error(`the store has no mark ${mark}`);
      if (!(await exportsOf(monitor)).includes(name)) await addWritableExport(monitor, options);
    }
    return { remote: ownExport(paths, name), bitmap };
  });
}

/** The original goes on recording, so that a fold that is cut short misses no write when it is repeated. */
async function freezeTableBitmap(monitor: Monitor, original: string): Promise<void> {
  const name = frozenTableBitmap;
  const granularity = volumeEngineLimits.hashBlockBytes;
  await dropMark(monitor, name);
  await monitor.execute('block-dirty-bitmap-add', { node: 'disk', name, granularity, disabled: true });
  await monitor.execute('block-dirty-bitmap-merge', { node: 'disk', target: name, bitmaps: [original] });
}

/** Waits for the writes in flight, which marks record only when they end. QEMU does that before any transaction. */
export async function drainStore(paths: VolumePaths): Promise<void> {
  await withMonitor(daemonOf(paths), (monitor) => monitor.execute('transaction', { actions: [] }));
}

async function dropMark(monitor: Monitor, mark: string): Promise<void> {
  if ((await exportsOf(monitor)).includes(markExport(mark))) await removeExport(monitor, markExport(mark));
  if ((await bitmapsOf(monitor)).some(({ name }) => name === mark)) {
    await monitor.execute('block-dirty-bitmap-remove', { node: 'disk', name: mark });
  }
}

/** The event comes after the export's last request has finished. */
async function removeExport(monitor: Monitor, id: string): Promise<void> {
  await monitor.executeUntil('BLOCK_EXPORT_DELETED', 'block-export-del', { id, mode: 'hard' });
}

/** A backup's bitmap has no name. */
const bitmapsOf = async (monitor: Monitor): Promise<Bitmap[]> =>
  ((await nodesOf(monitor)).find((node) => node['node-name'] === 'disk')?.['dirty-bitmaps'] ?? []).filter(
    (bitmap): bitmap is Bitmap => bitmap.name !== undefined,
  );

const exportsOf = async (monitor: Monitor): Promise<string[]> =>
  (await monitor.execute<{ id: string }[]>('query-block-exports')).map(({ id }) => id);
