// The simulated writer and front of a replicated volume on one node. The writer sends each write and flush to all of
// its stores, separately, and freezes at the first error. The front keeps a request until a writer has answered it.

import type { Tick } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StoreTarget, WriterStatus } from '../../../../cluster/ports/replicated-storage.ts';
import { sendRequest } from './network.ts';
import type { StorageFabric, StorageHost } from './network.ts';
import { badSector, coldBlock, flushFile, writeBlock } from './store.ts';
import type { Store } from './store.ts';

export type DiskRequest =
  | { readonly type: 'write'; readonly block: number; readonly value: number }
  | { readonly type: 'flush' }
  | { readonly type: 'tick'; readonly tick: Tick }
  /** Programs leave the cold blocks alone, so a bad sector there holds up only a read of the `whole` volume. */
  | { readonly type: 'read'; readonly whole?: boolean };

/** A read gives all blocks. Null is an I/O error. */
export type DiskAnswer = readonly number[] | null;

export interface Writer {
  readonly epoch: number;
  readonly writeThrough: boolean;
  /** Those of its stores. */
  readonly nodes: readonly string[];
  submit(request: DiskRequest, done: (blocks: readonly number[]) => void): void;
  /** Waits for the writes under way, then flushes. */
  drain(done: (ok: boolean) => void): void;
  tick(done: (ok: boolean) => void): void;
  status(): WriterStatus;
  kill(): void;
  /** The next write reaches only one store, and then `die` is called. */
  tear(die: () => void): void;
}

export interface WriterOptions {
  readonly epoch: number;
  readonly key: string;
  readonly stores: readonly StoreTarget[];
  readonly writeThrough?: boolean;
}

export function startWriter(
  fabric: StorageFabric,
  from: StorageHost,
  volume: string,
  { epoch, key, stores, writeThrough = false }: WriterOptions,
): Writer {
  const pending = new Set<object>(),
    failedNodes = new Set<string>();
  const drains = new Set<{ readonly awaited: Set<object>; readonly done: (ok: boolean) => void }>();
  let isAlive = true,
    progressMs = 0,
    tickSentMs = 0,
    writes = 0,
    ticks = 0;
  const ticking: ((ok: boolean) => void)[] = [];
  let tearing: (() => void) | null = null;

  function submit(request: DiskRequest, done: (blocks: readonly number[]) => void): void {
    const token = {},
      targets = request.type === 'read' ? stores.slice(0, 1) : stores;
    let open = targets.length;
    if (failedNodes.size > 0) return;
    if (pending.size === 0) progressMs = fabric.nowMs();
    pending.add(token);
    const die = request.type === 'write' ? tearing : null;
    if (die !== null) fabric.later(0, () => isAlive && die());
    for (const target of die === null ? targets : targets.slice(fabric.random.below(open)).slice(0, 1)) {
      sendRequest(fabric, {
        from,
        volume,
        target,
        key,
        writeThrough,
        isDurable: request.type === 'write' ? writeThrough : request.type !== 'read',
        isWanted: () => isAlive,
        isDropped: (store) => request.type === 'read' && failsRead(store, request.whole === true),
        perform: (store) => perform(store, request, writeThrough),
        done(result) {
          if (failedNodes.size > 0) return;
          if (result === 'error') return void failedNodes.add(target.node);
          open -= 1;
          if (open > 0) return;
          // Ticks don't pass through the device.
          if (request.type === 'write' || request.type === 'flush') writes += 1;
          pending.delete(token);
          progressMs = fabric.nowMs();
          for (const { awaited } of drains) if (awaited.delete(token) && awaited.size === 0) finishDrains();
          done(result);
        },
      });
    }
  }

  /** One at a time. */
  function sendTick(): void {
    tickSentMs = fabric.nowMs();
    submit({ type: 'tick', tick: { epoch, count: ticks + 1 } }, () => {
      ticks += 1;
      ticking.shift()?.(true);
      if (ticking.length > 0) sendTick();
    });
  }

  function finishDrains(): void {
    submit({ type: 'flush' }, () => {
      for (const drain of drains) if (drain.awaited.size === 0 && drains.delete(drain)) drain.done(true);
    });
  }

  return {
    epoch,
    writeThrough,
    nodes: stores.map(({ node }) => node),
    submit,
    drain(done) {
      drains.add({ awaited: new Set(pending), done });
      if (pending.size === 0) finishDrains();
    },
    tick(done) {
      if (ticking.push(done) === 1) sendTick();
    },
    status: () => ({
      epoch,
      reader: stores[0]?.node,
      writes,
      stalledMs: pending.size === 0 ? 0 : Math.floor(fabric.nowMs() - progressMs),
      tickMs: ticking.length === 0 ? 0 : Math.floor(fabric.nowMs() - tickSentMs),
      failedNodes: [...failedNodes].sort(),
    }),
    tear: (die) => void (tearing = die),
    kill() {
      isAlive = false;
      for (const { done } of drains) done(false);
      for (const done of ticking.splice(0)) done(false);
      drains.clear();
    },
  };
}

/** Like QEMU, a store only logs that its disk has failed a read. */
function failsRead(store: Store, isWhole: boolean): boolean {
  const fails = store.file.blocks.some((value, block) => value === badSector && (isWhole || block < coldBlock));
  store.hasReadError ||= fails;
  return fails;
}

function perform(store: Store, request: DiskRequest, writeThrough: boolean): readonly number[] {
  if (request.type === 'write') writeBlock(store, request.block, request.value);
  else if (request.type === 'tick') store.file.tick = request.tick;
  else if (request.type === 'flush') flushFile(store.file);
  if (request.type === 'write' && writeThrough) store.file.durable[request.block] = request.value;
  return [...store.file.blocks];
}

export interface Front {
  readonly attachment: string;
  path: string | null;
  failure: string | null;
  skipsFlushes: boolean;
  /**
   * The writer daemon that was running when this device stopped skipping flushes. That writer still syncs each write.
   */
  syncingWriter: Writer | null;
  submit(request: DiskRequest, done: (answer: DiskAnswer) => void): void;
  /** Identifies the request that has waited longest. */
  oldestRequest(): object | undefined;
  /** Sends all unanswered requests to a new writer. */
  reconnect(): void;
  /** Every request fails from now on. */
  fail(why: string): void;
}

/**
 * Starts the simulated block device. While it drops the file system's flushes, every write must be durable, so it
 * flushes after each write unless the writer daemon writes through.
 */
export function startFront(attachment: string, writeThrough: boolean, writer: () => Writer | null): Front {
  const held = new Set<{ readonly request: DiskRequest; readonly done: (answer: DiskAnswer) => void }>();

  function send(entry: { readonly request: DiskRequest; readonly done: (answer: DiskAnswer) => void }): void {
    const current = writer();
    const syncsWrites = front.skipsFlushes || front.syncingWriter === current;
    const needsFlush = entry.request.type === 'write' && syncsWrites && current?.writeThrough === false;
    function finish(answer: DiskAnswer): void {
      if (held.delete(entry)) entry.done(answer);
    }
    current?.submit(entry.request, needsFlush ? () => current.submit({ type: 'flush' }, finish) : finish);
  }

  const front: Front = {
    attachment,
    path: null,
    failure: null,
    skipsFlushes: writeThrough,
    syncingWriter: null,
    submit(request, done) {
      if (front.failure !== null) return done(null);
      // The file system has no barriers, so its flushes go nowhere.
      if (front.skipsFlushes && request.type === 'flush') return done([]);
      const entry = { request, done };
      held.add(entry);
      send(entry);
    },
    oldestRequest: () => held.values().next().value,
    reconnect: () => held.forEach(send),
    fail(why) {
      front.failure ??= why;
      for (const entry of held) if (held.delete(entry)) entry.done(null);
    },
  };
  return front;
}
