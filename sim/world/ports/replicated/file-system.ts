// The simulated file system on a replicated volume, and the program that uses it. Block 0 is the superblock. The
// program writes other blocks, sometimes flushes, and reads back what it wrote.

import type { StorageReply } from '../../../../cluster/ports/replicated-storage.ts';
import type { Front } from './device.ts';
import type { StorageFabric } from './network.ts';
import { coldBlock, dataBlocks } from './store.ts';

/** Hears what one attachment asks of its disk and what it is told, in order to judge that. */
export interface DiskWitness {
  formats(): void;
  mounted(blocks: readonly number[]): void;
  /** Returns the value to write, which is new unless one is given. */
  writes(block: number, value?: number): number;
  acknowledged(block: number, value: number): void;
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
  /** Waits for the writes under way, and flushes. */
  sync(reply: Reply): void;
}

type Reply = (reply: StorageReply) => void;

const ioError: StorageReply = { ok: false, message: 'input/output error' };
const superblock = 1;

/** `pauseMs` gives the time until the program's next burst, or null if it will never write again. */
export function createFileSystem(
  fabric: StorageFabric,
  front: Front,
  witness: DiskWitness,
  program: { isRunning(): boolean; pauseMs(): number | null },
): FileSystem {
  const { random } = fabric;
  /** The blocks that are being written. A file system never has two writes to one block under way. */
  const busy = new Set<number>();
  const whenIdle: (() => void)[] = [];

  function flush(reply: Reply): void {
    const flushed = witness.flushes();
    front.submit({ type: 'flush' }, (answer) => {
      if (answer !== null) flushed();
      reply(answer === null ? ioError : { ok: true });
    });
  }

  function write(block: number, given?: number): void {
    if (busy.has(block)) return;
    const value = witness.writes(block, given);
    busy.add(block);
    front.submit({ type: 'write', block, value }, (answer) => {
      busy.delete(block);
      if (answer !== null) witness.acknowledged(block, value);
      if (answer !== null && random.chance(1, 3)) flush(() => {});
      if (busy.size === 0) for (const next of whenIdle.splice(0)) next();
    });
  }

  function burst(): void {
    const pauseMs = program.pauseMs();
    if (pauseMs === null || front.failure !== null) return;
    fabric.later(pauseMs, burst);
    if (!program.isRunning() || busy.size > 3) return;
    for (let count = random.between(1, 2); count > 0; count -= 1) write(random.between(1, coldBlock - 1));
    if (!random.chance(1, 4)) return;
    const read = witness.reads();
    front.submit({ type: 'read' }, (blocks) => blocks !== null && read(blocks));
  }

  function afterWrites(next: () => void): void {
    if (busy.size === 0) next();
    else whenIdle.push(next);
  }

  return {
    fill: (blocks, reply) =>
      afterWrites(() => {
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
              burst();
              reply({ ok: true });
            }),
      );
    },
    sync: (reply) => afterWrites(() => flush(reply)),
  };
}
