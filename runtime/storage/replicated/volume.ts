// Carries out the calls for one volume, in the order that the port promises.

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { unreachable } from '../../../cluster/assert.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type {
  PublishCall,
  StorageResult,
  StoreStatus,
  VolumeCommand,
  WriterStatus,
} from '../../../cluster/ports/replicated-storage.ts';
import { attach, detach, format, frontStatus, killFront, mount, restoreBarriers, syncMount } from './attachment.ts';
import { removeCopiers } from './copier.ts';
import { deleteCopy, noTick, reserveExactly } from './copy-file.ts';
import { saveDoubtfulBlocks } from './doubtful-blocks.ts';
import { EngineError } from './failure.ts';
import { recordedFront } from './front.ts';
import { growMounted } from './growth.ts';
import { longestRoundTripUs } from './latency.ts';
import { copyFile, namesIn } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { writePublication } from './publication.ts';
import type { Publication } from './publication.ts';
import { blocksOf } from './ranges.ts';
import { completedWrites, createStallMeter } from './stall.ts';
import {
  addMark,
  changedBytes,
  closeStore,
  forgetReadErrors,
  hasReadError,
  openStore,
  removeMarks,
  requireStore,
  runningStore,
  serve,
  servedExport,
  serveFile,
} from './store.ts';
import { changedRanges, hashCopy } from './survey.ts';
import { completeTable } from './table-reads.ts';
import { refreshTable } from './table-refresh.ts';
import { serveTable } from './table.ts';
import { createTransferList } from './transfer-list.ts';
import type { Work } from './transfer-list.ts';
import { greet, probe, resync } from './transfers.ts';
import { compare, vote } from './votes.ts';
import {
  abortStart,
  drainWriter,
  failedNodes,
  flushWriter,
  removeIdleWriters,
  runningWriter,
  startWriter,
  suspendWriter,
  tickWriter,
} from './writer.ts';

export interface Volume {
  run(command: VolumeCommand): Promise<StorageResult | void>;
  /** Ends the transfers. The daemons go on. */
  close(): void;
  /** If no call is under way and no daemon is recorded, removes the volume's directory in /run and returns true. */
  removeIfUnused(): boolean;
}

export function openVolume(paths: VolumePaths, host: () => string): Volume {
  const storeLane = createLane(),
    writerLane = createLane(),
    deviceLane = createLane(),
    tickLane = createLane();
  const transfers = createTransferList();
  /** A scan has nothing to do with an export, so it outlasts `serve`. */
  const scans = createTransferList();
  /** Nothing waits for a refresh, so it shows no progress. */
  const refreshes = createTransferList();
  const storeStatus = createStoreWatch(paths, host, transfers.progress),
    writerStatus = createWriterWatch(paths, (epoch) =>
      ticking?.epoch === epoch ? performance.now() - ticking.sinceMs : 0,
    );
  let calls = 0,
    ticking: { readonly epoch: number; readonly sinceMs: number } | null = null;

  async function endTransfers(): Promise<void> {
    transfers.abort();
    refreshes.abort();
    await removeCopiers(paths);
  }

  async function stopStore(): Promise<void> {
    scans.abort();
    await endTransfers();
    await closeStore(paths);
  }

  async function scan(work: Work): Promise<StorageResult> {
    const { unreadable } = await hashCopy(paths, work, { listsUnreadable: true, onHash() {} });
    forgetReadErrors(paths);
    return { unreadable: [...blocksOf(unreadable, volumeEngineLimits.hashBlockBytes)] };
  }

  async function hash(call: PublishCall, work: Work): Promise<Partial<Publication>> {
    if (call.table === undefined) return hashCopy(paths, work, { ...call, skipsQueue: call.blocks !== undefined });
    return { unreadable: await completeTable(paths, call.table, call, work) };
  }

  async function publish(call: PublishCall, work: Work): Promise<void> {
    const { since, hashes, table } = call;
    refreshes.abort();
    const { export: name } = await storeLane(async () => servedExport(paths));
    const { sizeBytes } = requireStore(paths);
    const found = {
      ...(hashes && (await hash(call, work))),
      ...(since !== null && { ranges: await changedRanges(paths, since, work) }),
    };
    await storeLane(async () => {
      work.signal.throwIfAborted();
      if (table !== undefined) await serveTable(paths, name, { replaces: true });
      await serveFile(paths, name, 'published', writePublication(paths, { sizeBytes, ...found }), { replaces: true });
    });
  }

  async function flush(epoch: number): Promise<void> {
    function check(): void {
      const writer = runningWriter(paths);
      if (writer?.epoch !== epoch) throw new Error(`the writer of epoch ${epoch} is gone`);
      const [node] = failedNodes(paths, [writer]);
      if (node !== undefined) throw new Error(`the copy on ${node} has returned an I/O error`);
    }
    check();
    await drainWriter(paths, epoch).catch(({ message }: Error) => {
      check();
      throw new EngineError('busy', message);
    });
    check();
    await flushWriter(paths).finally(check);
  }

  /** A front that isn't there needs no connection kept open. */
  async function removeUnneededWriters(): Promise<void> {
    if (recordedFront(paths) === null) await removeIdleWriters(paths);
  }

  async function carryOut(command: VolumeCommand): Promise<StorageResult | void> {
    switch (command.call) {
      case 'status':
        return { status: { store: await storeStatus(), writer: writerStatus(), front: frontStatus(paths) } };
      case 'open-store':
        return storeLane(() => openStore(paths, host(), command));
      case 'serve':
        return storeLane(async () => {
          if (runningStore(paths)?.export !== command.export) await endTransfers();
          await serve(paths, command);
          // Only the others' refreshes need it this early, so the epoch doesn't wait.
          serveTable(paths, command.export, { replaces: false }).catch(() => undefined);
        });
      case 'reserve':
        return storeLane(() => reserveExactly(paths.home, requireStore(paths).file, command.sizeBytes));
      case 'mark':
        return storeLane(() => addMark(paths, command));
      case 'unmark':
        return storeLane(() => removeMarks(paths, command.marks));
      case 'close-store':
        return storeLane(stopStore);
      case 'delete-copy':
        return storeLane(async () => {
          if ((runningStore(paths)?.copy ?? command.copy) === command.copy) await stopStore();
          await deleteCopy(paths.home, copyFile(paths, command.copy), command.keepsDoubtful);
        });
      case 'publish':
        return transfers.run('publish', null, (work) => publish(command, work));
      case 'resync':
        return transfers.run('resync', command.target.node, (work) => resync(paths, command, work));
      case 'compare':
        return transfers.run('compare', null, (work) => compare(paths, command, work));
      case 'vote':
        return transfers.run('vote', null, (work) => vote(paths, command, work));
      case 'save-blocks':
        return transfers.run('save', null, (work) => saveDoubtfulBlocks(paths, command, work));
      case 'scan':
        return scans.run('scan', null, scan);
      case 'refresh-table':
        return refreshes.run('refresh', null, (work) => refreshTable(paths, command, work));
      case 'probe':
        return probe(paths, command);
      case 'greet':
        return greet(command);
      case 'time-round-trip':
        return { roundTripUs: await longestRoundTripUs(command.addresses, command.timeoutMs, command.asksKernel) };
      case 'start-writer':
        abortStart(paths, command.epoch).catch(() => undefined);
        return writerLane(() =>
          startWriter(paths, command, {
            hasBarriersBack: hasBarriersBack(paths),
            beforeRemoval: () => void frontStatus(paths),
          }),
        );
      case 'stop-writer':
        abortStart(paths, null).catch(() => undefined);
        return writerLane(() => {
          suspendWriter(paths);
          return removeUnneededWriters();
        });
      case 'start-front':
        return deviceLane(() => attach(paths, command));
      case 'format':
        return deviceLane(() => format(paths, command.layout));
      case 'mount':
        return deviceLane(() => mount(paths, command));
      case 'grow':
        return deviceLane(() => growMounted(paths, command.sizeBytes));
      case 'restore-barriers':
        return deviceLane(() => restoreBarriers(paths));
      case 'sync':
        return deviceLane(() => syncMount(paths));
      case 'flush':
        return flush(command.epoch);
      case 'tick':
        return tickLane(() => {
          ticking = { epoch: command.epoch, sinceMs: performance.now() };
          return tickWriter(paths, command.epoch).finally(() => {
            ticking = null;
          });
        });
      case 'detach': {
        const kill = (): Promise<void> => (command.force ? killFront(paths) : Promise.resolve());
        // The first ends the calls in the lane. The second is for a front that one of them has started meanwhile.
        kill().catch(() => undefined);
        const epoch = runningWriter(paths)?.epoch;
        const isWrittenOut = await deviceLane(() => kill().then(() => detach(paths)));
        const isClean = isWrittenOut && runningWriter(paths)?.epoch === epoch && failedNodes(paths).length === 0;
        await writerLane(removeUnneededWriters);
        return isClean && epoch !== undefined ? { cleanEpoch: epoch } : {};
      }
      default:
        return unreachable(command);
    }
  }

  return {
    run(command) {
      calls += 1;
      return carryOut(command).finally(() => {
        calls -= 1;
      });
    },
    close() {
      transfers.abort();
      scans.abort();
      refreshes.abort();
    },
    removeIfUnused() {
      if (calls > 0 || namesIn(paths.run).some((name) => name.endsWith('.json'))) return false;
      rmSync(paths.run, { recursive: true, force: true });
      return true;
    },
  };
}

const hasBarriersBack = (paths: VolumePaths): boolean => recordedFront(paths)?.hasBarriers === true;

/** Runs work in the order in which it was given. */
function createLane(): <Result>(work: () => Promise<Result>) => Promise<Result> {
  let last: Promise<unknown> = Promise.resolve(),
    length = 0;
  return (work) => {
    if (length >= volumeEngineLimits.queuedCallsMax)
      return Promise.reject(new Error('earlier calls for this volume have not ended'));
    length += 1;
    const result = last.then(work).finally(() => {
      length -= 1;
    });
    last = result.catch(() => undefined);
    return result;
  };
}

/** A store that doesn't answer keeps the sizes of its marks as they were last seen. */
function createStoreWatch(
  paths: VolumePaths,
  host: () => string,
  progress: () => StoreStatus['progress'],
): () => Promise<StoreStatus | null> {
  let sizes = new Map<string, number>(),
    asking: Promise<unknown> | null = null;
  return async () => {
    if (asking === null && (runningStore(paths)?.marks.length ?? 0) > 0) {
      asking = changedBytes(paths)
        .then(
          (found) => {
            sizes = found;
          },
          () => undefined,
        )
        .finally(() => {
          asking = null;
        });
      await Promise.race([asking, sleep(volumeEngineLimits.statusWaitMs, undefined, { ref: false })]);
    }
    const store = runningStore(paths);
    if (store === null) return null;
    const { copy, run, address, lastSerial, writeThroughProblem } = store;
    return {
      copy,
      run,
      address,
      lastSerial,
      tick: store.tick ?? noTick,
      hasMoved: address.host !== host() || store.socket !== undefined,
      ...(hasReadError(paths) && { hasReadError: true }),
      progress: progress(),
      export: store.export,
      ...(writeThroughProblem && { writeThroughProblem }),
      marks: Object.fromEntries(store.marks.map((mark) => [mark, sizes.get(mark) ?? 0])),
    };
  };
}

function createWriterWatch(paths: VolumePaths, tickMs: (epoch: number) => number): () => WriterStatus | null {
  let meter: { readonly epoch: number; readonly stalledMs: ReturnType<typeof createStallMeter> } | null = null;
  return () => {
    const writer = runningWriter(paths),
      device = recordedFront(paths)?.device ?? null;
    if (writer === null) return null;
    const { epoch } = writer;
    if (meter?.epoch !== epoch) meter = { epoch, stalledMs: createStallMeter(() => flushWriter(paths)) };
    return {
      epoch,
      reader: writer.nodes[0],
      stalledMs: device === null ? 0 : meter.stalledMs(device, tickMs(epoch) > 0),
      tickMs: Math.round(tickMs(epoch)),
      writes: device === null ? 0 : completedWrites(device),
      failedNodes: failedNodes(paths, [writer]),
      ...(writer.syncsWrites !== false && hasBarriersBack(paths) && { syncsNeedlessly: true }),
    };
  };
}
