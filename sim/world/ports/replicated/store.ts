// A simulated copy of a replicated volume, and the store that serves it. A block holds the number of the write that
// filled it. Writes are volatile until they are flushed, and marks live only as long as their store.

import type { Tick } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { unreadableHash, zerosHash } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import type { Rounds, Row } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import type { Hashes } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Random } from '../../../../cluster/random.ts';

export const blockCount = 16;
/** What a block counts for, whatever the volume's size. Four changed blocks call for a checkpoint. */
export const blockBytes = 8 * 2 ** 20;
/** The speed to which a host's `hashMs` refers. */
export const diskBytesPerSecond = 150e6;
export const allBlocks: readonly number[] = Array.from({ length: blockCount }, (_, block) => block);
/** The block that only the format writes, so that damage to it stays. */
export const coldBlock = blockCount - 1;
/** The blocks that programs write. */
export const dataBlocks: readonly number[] = allBlocks.slice(1, coldBlock);
/** Equal for volumes with equal files. */
export const contentsText = (blocks: readonly number[]): string => dataBlocks.map((at) => blocks[at] ?? 0).join();
/** Damage is negative, and no two cases are alike. */
export const isDamage = (value: number | undefined): boolean => (value ?? 0) < 0;

/** The damage of a bad sector. A read of the block fails until it is written again. */
export const badSector = -1e9;

export interface CopyFile {
  /** What a read returns. */
  blocks: number[];
  /** What is certain to survive a power cut. */
  durable: number[];
  sizeBytes: number;
  /** It has the space to grow to this size. */
  reservedBytes?: number;
  lastSerial: number;
  tick: Tick;
  /** Its disk has been put back, and no epoch has opened on it since. */
  isRolledBack: boolean;
  /** The table of hashes as it was last saved. The next store takes a `sealed` one, and removes the seal. */
  table: { readonly id: string; readonly rows: readonly Row[]; readonly sealed?: Table } | null;
  /** By name and block, what `save-blocks` has saved beside it. */
  doubtful?: Record<string, Record<number, number>>;
}

export interface Table {
  readonly id: string;
  readonly rows: Row[];
  /** The blocks that have been written since the last fold. */
  readonly written: Set<number>;
  generation: number;
  refreshedAt: number;
  rounds: Rounds;
}

export interface Store {
  readonly copy: string;
  readonly file: CopyFile;
  readonly run: string;
  readonly port: number;
  export: string | null;
  key: string;
  /** Its export also serves a writer that writes through. */
  offersWriteThrough: boolean;
  writeThroughProblem?: string | null;
  readonly marks: Map<string, Set<number>>;
  readonly host: string;
  /** The file's tick at the store's start or last fence. */
  tick: Tick;
  hasReadError?: boolean;
  table?: Table;
  /** The hashing that the next publication waits for. */
  survey?: { percent: number } | null;
  published: { readonly changed?: readonly number[]; readonly hashes?: Hashes } | null;
}

export const takenBytes = ({ sizeBytes, reservedBytes = 0 }: CopyFile): number => Math.max(sizeBytes, reservedBytes);

export const newCopyFile = (sizeBytes: number): CopyFile => ({
  blocks: allBlocks.map(() => 0),
  durable: allBlocks.map(() => 0),
  sizeBytes,
  lastSerial: 0,
  tick: { epoch: 0, count: 0 },
  isRolledBack: false,
  table: null,
});

export function hashOf(value: number): string {
  if (value === 0) return zerosHash;
  return value === badSector ? unreadableHash : String(value);
}

export function hashesOf({ blocks }: CopyFile, only?: readonly number[]): Hashes {
  const hashes: Record<number, string> = {};
  for (const [block, value] of blocks.entries()) {
    if (value !== 0 && (only?.includes(block) ?? true)) hashes[block] = hashOf(value);
  }
  return hashes;
}

export function writeBlock({ file, marks, table }: Store, block: number, value: number): void {
  table?.written.add(block);
  file.blocks[block] = value;
  for (const changed of marks.values()) changed.add(block);
}

/** Whether what the block holds now has been saved beside the copy. */
export const isSavedBeside = ({ blocks, doubtful = {} }: CopyFile, block: number): boolean =>
  Object.values(doubtful).some((saved) => saved[block] === blocks[block]);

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
