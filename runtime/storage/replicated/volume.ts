// Carries out the calls for one volume, in the order that the port promises.

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { unreachable } from '../../../cluster/assert.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type {
  StorageResult,
  StoreStatus,
  VolumeCommand,
  WriterStatus,
} from '../../../cluster/ports/replicated-storage.ts';
import { attach, detach, format, frontStatus, killFront, mount, syncMount } from './attachment.ts';
import { removeCopiers } from './copier.ts';
import { deleteCopy } from './copy-file.ts';
import { EngineError } from './failure.ts';
import { recordedFront } from './front.ts';
import { copyFile, namesIn } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { writePublication } from './publication.ts';
import { createStallMeter } from './stall.ts';
import {
  addMark,
  changedBytes,
  closeStore,
  openStore,
  removeMarks,
  requireStore,
  runningStore,
  serve,
  servePublication,
} from './store.ts';
import { changedRanges, hashCopy } from './survey.ts';
import { compare, probe, resync } from './transfers.ts';
import {
  abortStart,
  drainWriter,
  failedNodes,
  flushWriter,
  removeIdleWriters,
  runningWriter,
  startWriter,
  suspendWriter,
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
    deviceLane = createLane();
  const transfers = new Map<string, { readonly abort: AbortController; readonly ended: Promise<unknown> }>();
  const storeStatus = createStoreWatch(paths),
    writerStatus = createWriterWatch(paths);
  let calls = 0;

  /** Aborts the transfer of the same name, and starts when that has ended. */
  function transfer<Result>(name: string, work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const previous = transfers.get(name),
      abort = new AbortController(),
      { signal } = abort;
    previous?.abort.abort(new Error('a newer transfer has replaced this one'));
    const result = Promise.resolve(previous?.ended)
      .then(() => work(signal))
      .finally(() => signal.throwIfAborted());
    const ended = result
      .catch(() => undefined)
      .then(() => transfers.get(name)?.abort === abort && transfers.delete(name));
    transfers.set(name, { abort, ended });
    return result;
  }

  function abortTransfers(): void {
    for (const { abort } of transfers.values())
      abort.abort(new Error('the transfer was interrupted by a change of its store'));
  }

  async function endTransfers(): Promise<void> {
    abortTransfers();
    await removeCopiers(paths);
  }

  async function publish(since: string | null, signal: AbortSignal): Promise<void> {
    const { export: name, sizeBytes } = await storeLane(async () => requireStore(paths));
    if (name === null) throw new Error('the store of this copy serves no export');
    const found =
      since === null
        ? { hashes: await hashCopy(paths, signal) }
        : { ranges: await changedRanges(paths, since, signal) };
    await storeLane(() => {
      signal.throwIfAborted();
      return servePublication(paths, name, writePublication(paths, { sizeBytes, ...found }));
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
        });
      case 'mark':
        return storeLane(() => addMark(paths, command));
      case 'unmark':
        return storeLane(() => removeMarks(paths, command.marks));
      case 'close-store':
        return storeLane(() => endTransfers().then(() => closeStore(paths)));
      case 'delete-copy':
        return storeLane(async () => {
          if ((runningStore(paths)?.copy ?? command.copy) === command.copy)
            await endTransfers().then(() => closeStore(paths));
          await deleteCopy(paths.home, copyFile(paths, command.copy));
        });
      case 'publish':
        return transfer('publish', (signal) => publish(command.since, signal));
      case 'resync':
        return transfer(`resync ${command.target.node}`, (signal) => resync(paths, command, signal));
      case 'compare':
        return transfer(`compare ${command.target.node}`, (signal) => compare(paths, command, signal));
      case 'probe':
        return probe(paths, command);
      case 'start-writer':
        abortStart(paths, command.epoch).catch(() => undefined);
        return writerLane(() => startWriter(paths, command, () => void frontStatus(paths)));
      case 'stop-writer':
        abortStart(paths, null).catch(() => undefined);
        return writerLane(() => {
          suspendWriter(paths);
          return removeUnneededWriters();
        });
      case 'start-front':
        return deviceLane(() => attach(paths, command.attachment));
      case 'format':
        return deviceLane(() => format(paths));
      case 'mount':
        return deviceLane(() => mount(paths, command.grow));
      case 'sync':
        return deviceLane(() => syncMount(paths));
      case 'flush':
        return flush(command.epoch);
      case 'detach': {
        const kill = (): Promise<void> => (command.force ? killFront(paths) : Promise.resolve());
        // The first ends the calls in the lane. The second is for a front that one of them has started meanwhile.
        kill().catch(() => undefined);
        await deviceLane(() => kill().then(() => detach(paths)));
        return writerLane(removeUnneededWriters);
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
    close: abortTransfers,
    removeIfUnused() {
      if (calls > 0 || namesIn(paths.run).some((name) => name.endsWith('.json'))) return false;
      rmSync(paths.run, { recursive: true, force: true });
      return true;
    },
  };
}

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
function createStoreWatch(paths: VolumePaths): () => Promise<StoreStatus | null> {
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
    const { copy, run, address, lastSerial } = store;
    return {
      copy,
      run,
      address,
      lastSerial,
      export: store.export,
      marks: Object.fromEntries(store.marks.map((mark) => [mark, sizes.get(mark) ?? 0])),
    };
  };
}

function createWriterWatch(paths: VolumePaths): () => WriterStatus | null {
  let meter: { readonly epoch: number; readonly stalledMs: (device: string) => number } | null = null;
  return () => {
    const writer = runningWriter(paths),
      device = recordedFront(paths)?.device ?? null;
    if (writer === null) return null;
    const { epoch } = writer;
    if (meter?.epoch !== epoch) meter = { epoch, stalledMs: createStallMeter(() => flushWriter(paths)) };
    return {
      epoch,
      stalledMs: device === null ? 0 : meter.stalledMs(device),
      failedNodes: failedNodes(paths, [writer]),
    };
  };
}
