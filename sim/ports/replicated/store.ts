// A simulated copy of a replicated volume, and the store that serves it. A block holds the number of the write that
// filled it. Writes are volatile until they are flushed, and marks live only as long as their store.

import type { Random } from '../../../cluster/random.ts';

export const blockCount = 16;
/** What a block counts for, whatever the volume's size. Four changed blocks call for a checkpoint. */
export const blockBytes = 8 * 2 ** 20;
export const allBlocks: readonly number[] = Array.from({ length: blockCount }, (_, block) => block);

export interface CopyFile {
  /** What a read returns. */
  blocks: number[];
  /** What is certain to survive a power cut. */
  durable: number[];
  sizeBytes: number;
  lastSerial: number;
}

export interface Store {
  readonly copy: string;
  readonly file: CopyFile;
  readonly run: string;
  readonly port: number;
  export: string | null;
  key: string;
  readonly marks: Map<string, Set<number>>;
  published: { readonly changed: readonly number[] } | { readonly hashes: readonly number[] } | null;
}

export const newCopyFile = (sizeBytes: number): CopyFile => ({
  blocks: allBlocks.map(() => 0),
  durable: allBlocks.map(() => 0),
  sizeBytes,
  lastSerial: 0,
});

export function writeBlock({ file, marks }: Store, block: number, value: number): void {
  file.blocks[block] = value;
  for (const changed of marks.values()) changed.add(block);
}

export function flushFile(file: CopyFile): void {
  file.durable = [...file.blocks];
}

/** Each block that was not flushed may or may not have reached the disk. */
export function cutPower(file: CopyFile, random: Random): void {
  file.blocks = file.blocks.map((value, block) =>
    value === file.durable[block] || random.chance(1, 3) ? value : (file.durable[block] ?? 0),
  );
  flushFile(file);
}
