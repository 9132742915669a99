// The simulated file system on a replicated volume, and the program that uses it. Block 0 is the superblock. The
// program writes other blocks, sometimes flushes, and reads back what it wrote. It may also keep files that it never
// syncs, whose writes go only to the page cache.

import type { StorageReply } from '../../../../cluster/ports/replicated-storage.ts';
import type { DiskAnswer, DiskRequest, Front } from './device.ts';
import type { StorageFabric } from './network.ts';
import { createPageCache } from './page-cache.ts';
import { coldBlock, dataBlocks } from './store.ts';

/** Hears what one attachment asks of its disk and what it is told, in order to judge that. */
export interface DiskWitness {
  formats(): void;
  mounted(blocks: readonly number[]): void;
  /** Returns the value to write, which is new unless one is given. */
  writes(block: number, value?: number): number;
  acknowledged(block: number, value: number): void;
  /** Records a write to the page cache, and returns the value to write. */
  caches(block: number, isAttached: () => boolean): number;
  /** Records the start of a write or flush. Returns a function to call when it completes. */
  requests(): () => void;
  /** Returns the function to call when the flush is acknowledged. */
  flushes(): () => void;
  /** Likewise for a read. */
  reads(): (blocks: readonly number[]) => void;
}

export interface FileSystem {
  format(reply: Reply): void;
  mount(path: string, reply: Reply): void;
  /** Writes these values to the program's blocks, and flushes. */
  fill(blocks: readonly number[], reply: Reply): void;
  /** Writes back the page cache, waits for the writes under way, and flushes. */
  sync(reply: Reply): void;
  /** Writes block 1 and flushes, as the journal does when a user's program syncs. By default the value is new. */
  commit(reply: Reply, value?: number): void;
  isWorking(): boolean;
  /** Everything was written out before its device went away. */
  wasUnmounted: boolean;
}

type Reply = (reply: StorageReply) => void;

const ioError: StorageReply = { ok: false, message: 'input/output error' };
export const superblock = 1;
/** The data blocks from this index on hold the files that are never synced, if the program has any. */
export const firstUnsyncedBlock = coldBlock - 4;

export interface Program {
  isRunning(): boolean;
  /** The time until the program's next burst of writes, or null if it will never write again. */
  pauseMs(): number | null;
  readonly hasUnsyncedFiles: boolean;
}

export function createFileSystem(
  fabric: StorageFabric,
  front: Front,
  witness: DiskWitness,
  program: Program,
): FileSystem {
  const { random } = fabric;
  /** The blocks that are being written. A file system never has two writes to one block under way. */
  const busy = new Set<number>();
  const whenIdle: (() => void)[] = [];
  const isWorking = (): boolean => front.failure === null;
  const cache = createPageCache(fabric, { isWorking, store });
  const lastSyncedBlock = (program.hasUnsyncedFiles ? firstUnsyncedBlock : coldBlock) - 1;

  function submit(request: DiskRequest, done: (answer: DiskAnswer) => void): void {
    const answered = witness.requests();
    front.submit(request, (answer) => {
      answered();
      done(answer);
    });
  }

  function flush(reply: Reply): void {
    const flushed = witness.flushes();
    submit({ type: 'flush' }, (answer) => {
      if (answer !== null) flushed();
      reply(answer === null ? ioError : { ok: true });
    });
  }

  function write(block: number, given?: number): void {
    if (busy.has(block)) return;
    const value = witness.writes(block, given);
    busy.add(block);
    submit({ type: 'write', block, value }, (answer) => {
      busy.delete(block);
      if (answer !== null) witness.acknowledged(block, value);
      if (answer !== null && random.chance(1, 3)) flush(() => {});
      if (busy.size === 0) for (const next of whenIdle.splice(0)) next();
    });
  }

  function store(values: ReadonlyMap<number, number>, done: () => void): void {
    let open = values.size;
    for (const [block, value] of values) {
      witness.writes(block, value);
      submit({ type: 'write', block, value }, (answer) => {
        if (answer !== null) witness.acknowledged(block, value);
        open -= 1;
        if (open === 0) flush(done);
      });
    }
  }

  function burst(): void {
    const pauseMs = program.pauseMs();
    if (pauseMs === null || front.failure !== null) return;
    fabric.later(pauseMs, burst);
    if (!program.isRunning()) return;
    if (program.hasUnsyncedFiles && random.chance(1, 2)) {
      const block = random.between(firstUnsyncedBlock, coldBlock - 1);
      cache.put(block, witness.caches(block, isWorking));
    }
    if (busy.size > 3) return;
    for (let count = random.between(1, 2); count > 0; count -= 1) write(random.between(1, lastSyncedBlock));
    if (!random.chance(1, 4)) return;
    const read = witness.reads();
    front.submit({ type: 'read' }, (blocks) => blocks !== null && read(blocks));
  }

  function afterWrites(next: () => void): void {
    if (busy.size === 0) next();
    else whenIdle.push(next);
  }

  const afterAllWrites = (next: () => void): void => cache.writeBack(() => afterWrites(next));

  return {
    fill: (blocks, reply) =>
      afterAllWrites(() => {
        for (const block of dataBlocks) write(block, blocks[block] ?? 0);
        afterWrites(() => flush(reply));
      }),
    // Unlike the real engine, it doesn't look for a file system first: the protocol must not rely on that.
    format(reply) {
      witness.formats();
      const fill = (block: number, next: () => void): void =>
        front.submit({ type: 'write', block, value: superblock }, (answer) =>
          answer === null ? reply(ioError) : next(),
        );
      fill(coldBlock, () => fill(0, () => flush(reply)));
    },
    mount(path, reply) {
      if (front.path !== null) return reply({ ok: true });
      // Like ext4, it flushes what it has found before it relies on that.
      flush((flushed) =>
        !flushed.ok
          ? reply(flushed)
          : front.submit({ type: 'read' }, (blocks) => {
              if (blocks === null) return reply(ioError);
              if (front.path !== null) return reply({ ok: true });
              witness.mounted(blocks);
              if (blocks[0] !== superblock) return reply({ ok: false, message: 'the device has no file system' });
              front.path = path;
              if (program.hasUnsyncedFiles) cache.startTimer();
              burst();
              reply({ ok: true });
            }),
      );
    },
    sync: (reply) => afterAllWrites(() => flush(reply)),
    commit: (reply, value) =>
      afterWrites(() => {
        write(1, value);
        afterWrites(() => flush(reply));
      }),
    isWorking,
    wasUnmounted: false,
  };
}
