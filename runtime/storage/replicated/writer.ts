// The writer: a daemon that sends each write to all stores of one epoch, and acknowledges it when all of them have.
//
// A front whose connection breaks tries again at once, and then after ever longer pauses. So an outdated writer is only
// suspended, for good, and is killed when its successor already listens in its place.

import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { StoreTarget, WriterCall } from '../../../cluster/ports/replicated-storage.ts';
import { isAlive, send } from '../../host/proc.ts';
import type { ProcessIdentity } from '../../host/proc.ts';
import {
  killDaemon,
  readRecord,
  removeDaemon,
  startDaemon,
  storageDaemon,
  updateRecord,
  withMonitor,
} from './daemon.ts';
import { startWithTrap, storeErrors, trapExtensions } from './error-trap.ts';
import type { StoreError } from './error-trap.ts';
import { exportReads } from './local-reads.ts';
import { nbdOptions, tlsArguments, writeKey } from './nbd.ts';
import { namesIn } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { durableExport, ticksExport } from './store.ts';
import { sendTick, tickExport } from './tick.ts';
import { patientTool } from './tools.ts';

interface Details {
  readonly epoch: number;
  readonly phase: 'starting' | 'writing' | 'suspended';
  readonly nodes: readonly string[];
  /** The last tick that all stores have acknowledged. */
  readonly ticks?: number;
  /** It freezes at a store's error. Those that release 0.4.0 has started pass the error on. */
  readonly hasTrap?: true;
  /**
   * False if the durable export is just an alias of the plain export, because the block device now forwards flushes.
   */
  readonly syncsWrites?: boolean;
  /** It has the export of local-reads.ts. Writers of release 0.7.0 don't. */
  readonly exportsReads?: true;
}

type Writer = Details & ProcessIdentity;

export const writerSocket = ({ run }: VolumePaths): string => join(run, 'volume.sock');
/**
 * The name of the NBD export that the block device's daemon (front.ts) connects to. In every release, the writer syncs
 * each write to the durable export before acknowledging it, unless the mount has turned write barriers back on.
 */
export const frontExport = (writeThrough: boolean): string => (writeThrough ? durableExport('v') : 'v');
const daemonOf = ({ run }: VolumePaths, epoch: number): string => join(run, `writer-${epoch}`);

export const runningWriter = (paths: VolumePaths): Writer | null =>
  writersOf(paths).find((writer) => writer.phase === 'writing' && isAlive(writer)) ?? null;

/** The nodes whose stores have answered a writer with an error, also while the peer was down. */
export const failedNodes = (paths: VolumePaths, writers: readonly Writer[] = writersOf(paths)): string[] => [
  ...new Set(writers.flatMap((writer) => errorsOf(paths, writer).map(({ node }) => node))),
];

/**
 * The node of a store whose error the file system must not outlive. Either a writer has passed the error on, or the
 * store is in use again although it may have lost writes that it had acknowledged, or can't be read.
 * With write-through, a failed sync shows as a failed write. That is right: all that was acknowledged had been synced.
 */
export function fatallyFailedNode(paths: VolumePaths): string | undefined {
  const writers = writersOf(paths);
  return writers.flatMap((writer) => {
    const inUse = writers.flatMap(({ epoch, nodes }) => (epoch > writer.epoch ? nodes : []));
    return errorsOf(paths, writer).filter(
      ({ node, name, request }) =>
        !name.startsWith('tick') && (writer.hasTrap !== true || (request !== 'write' && inUse.includes(node))),
    );
  })[0]?.node;
}

/** A tick that failed counts only if it has frozen the writer. */
function errorsOf(paths: VolumePaths, { epoch, nodes, hasTrap }: Writer): (StoreError & { node: string })[] {
  const prefixes = hasTrap === true ? ['store', 'read', 'tick'] : ['store'];
  return storeErrors(daemonOf(paths, epoch)).flatMap((error) =>
    nodes
      .filter((_, index) => prefixes.some((prefix) => error.name === `${prefix}${index}`))
      .map((node) => ({ ...error, node })),
  );
}

export interface WriterSurroundings {
  /**
   * True if a write-through block device has started forwarding flushes. It still uses the durable export, but its
   * writes needn't be synced.
   */
  readonly hasBarriersBack: boolean;
  /** Called before the outdated writer daemons are removed, as the last chance to read their errors. */
  beforeRemoval(): void;
}

export async function startWriter(
  paths: VolumePaths,
  { epoch, key, stores, ticks, writeThrough }: Extract<WriterCall, { call: 'start-writer' }>,
  { hasBarriersBack, beforeRemoval }: WriterSurroundings,
): Promise<void> {
  const daemon = daemonOf(paths, epoch),
    keys = join(paths.run, 'writer-key');
  if (runningWriter(paths)?.epoch !== epoch) {
    // Writes of the first one may still be on their way, and only a fence keeps them from overtaking newer ones.
    if (writersOf(paths).some((writer) => writer.epoch === epoch && writer.phase !== 'starting')) {
      throw new Error(`the writer of epoch ${epoch} has ended, and only a new epoch gets another`);
    }
    suspendWriter(paths);
    await removeWriter(daemon);
    writeKey(keys, key);
    const tickStores = stores.map((store) => ({ ...store, export: ticksExport(store.export) }));
    const durableStores = stores.map((store) => ({ ...store, export: durableExport(store.export) }));
    const syncsWrites = writeThrough === true || !hasBarriersBack;
    // If the daemons that serve the copies don't sync each write, send them a flush after each one. That is slow, but
    // all of them support it.
    const flushesWrites = syncsWrites && writeThrough !== true;
    await startWithTrap(daemon, (trap, descriptor) =>
      startDaemon(
        daemon,
        storageDaemon(daemon, [
          ...tlsArguments(keys, 'client'),
          '--nbd-server',
          `addr.type=unix,addr.path=${daemon}.sock`,
          ...exportOf('v', 'store', writeThrough === true ? durableStores : stores),
          ...nbdExport(frontExport(true), 'v', flushesWrites),
          ...quorumOf('first', 'read', stores.slice(0, 1)),
          ...(ticks === true ? exportOf(tickExport, 'tick', tickStores) : []),
          ...trap,
        ]),
        {
          epoch,
          phase: 'starting',
          nodes: stores.map(({ node }) => node),
          hasTrap: true,
          syncsWrites,
        } satisfies Details,
        descriptor,
      ),
    );
    await withMonitor(daemon, (monitor) => exportReads(monitor, { firstStore: 'first', allStores: 'v' }));
    updateRecord<Details>(daemon, { phase: 'writing', exportsReads: true });
  }
  beforeRemoval();
  if (existsSync(`${daemon}.sock`)) renameSync(`${daemon}.sock`, writerSocket(paths));
  await Promise.all(
    writersOf(paths)
      .filter((old) => old.epoch !== epoch)
      .map((old) => removeWriter(daemonOf(paths, old.epoch))),
  );
}

/** The arguments for an export whose writes go to all of these stores. */
function exportOf(name: string, prefix: string, stores: readonly StoreTarget[]): string[] {
  return [...quorumOf(name, prefix, stores), ...nbdExport(name, name)];
}

/** The arguments for a block node whose errors reach the trap. They name a store by `prefix` and its index. */
function quorumOf(name: string, prefix: string, stores: readonly StoreTarget[]): string[] {
  const children = stores.map((store, index) => ({
    ...nbdOptions(store),
    'node-name': `${prefix}${index}`,
    'reconnect-delay': volumeEngineLimits.reconnectSeconds,
  }));
  const quorum = {
    driver: 'quorum',
    'node-name': name,
    'vote-threshold': children.length,
    'read-pattern': 'fifo',
    children,
  };
  return ['--blockdev', JSON.stringify(quorum)];
}

const nbdExport = (name: string, node: string, flushesWrites = false): string[] => [
  '--export',
  `nbd,id=${name},name=${name},node-name=${node},writable=on,writethrough=${flushesWrites ? 'on' : 'off'}`,
];

/** Ticks must not overlap. One that fails is not counted, so the next call sends it again. */
export async function tickWriter(paths: VolumePaths, epoch: number): Promise<void> {
  const writer = runningWriter(paths);
  if (writer?.epoch !== epoch) throw new Error(`the writer of epoch ${epoch} is gone`);
  const count = (writer.ticks ?? 0) + 1;
  await sendTick(writerSocket(paths), { epoch, count });
  updateRecord<Details>(daemonOf(paths, epoch), { ticks: count });
}

/** From now on no write is sent or acknowledged, and the front holds them all. */
export function suspendWriter(paths: VolumePaths): void {
  const writer = runningWriter(paths);
  if (writer === null) return;
  updateRecord<Details>(daemonOf(paths, writer.epoch), { phase: 'suspended' });
  send(writer.pid, 'SIGSTOP');
}

/** Ends the start of any other epoch's writer, which may be waiting for a store that is cut off. */
export async function abortStart(paths: VolumePaths, keptEpoch: number | null): Promise<void> {
  for (const { epoch, phase } of writersOf(paths))
    if (phase === 'starting' && epoch !== keptEpoch) await killDaemon(daemonOf(paths, epoch));
}

/** For when there is no front left to keep connected. */
export async function removeIdleWriters(paths: VolumePaths): Promise<void> {
  const idle = writersOf(paths).filter((writer) => writer.phase === 'suspended' || !isAlive(writer));
  await Promise.all(idle.map(({ epoch }) => removeWriter(daemonOf(paths, epoch))));
}

/** Resolves once the requests that the writer has begun are complete on all stores. A transaction drains them first. */
export async function drainWriter(paths: VolumePaths, epoch: number): Promise<void> {
  await withMonitor(daemonOf(paths, epoch), (monitor) => monitor.execute('transaction', { actions: [] }));
}

/** Waits for as long as the writer does. */
export async function flushWriter(paths: VolumePaths): Promise<void> {
  await patientTool('qemu-io', '-f', 'raw', '-c', 'flush', `nbd+unix:///v?socket=${writerSocket(paths)}`);
}

async function removeWriter(daemon: string): Promise<void> {
  await removeDaemon(daemon);
  for (const extension of ['sock', ...trapExtensions]) rmSync(`${daemon}.${extension}`, { force: true });
}

const writersOf = (paths: VolumePaths): Writer[] =>
  namesIn(paths.run).flatMap((name) =>
    /^writer-\d+\.json$/.test(name) ? (readRecord<Details>(join(paths.run, name.replace('.json', ''))) ?? []) : [],
  );
