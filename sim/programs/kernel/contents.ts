// A file's bytes as programs see them, and the changes that have not reached the disk yet.

import type { Random } from '../../../cluster/random.ts';
import { programLimits } from '../limits.ts';
import type { FileChange, LostChange } from './disk-events.ts';

/** What a power cut may leave: what ext4 may with its default options, or what POSIX allows. */
export type FileSystemModel = 'ext4' | 'posix';

/** Orders the changes of a volume. */
export interface Stamp {
  readonly serial: number;
  readonly atMs: number;
  /** Absent unless a program has made the change. */
  readonly origin: FileChange | undefined;
  /** The observer wants it to survive. */
  readonly isKept: boolean;
}

export type Loss = readonly [change: Stamp, fate: LostChange['fate']];

interface Change extends Stamp {
  readonly offset: number;
  /** Null if the file's size was set to `offset`. */
  readonly data: Uint8Array | null;
  readonly sizeBefore: number;
  /** What it has overwritten or cut off. */
  readonly replaced: Uint8Array;
}

type Survival = 'whole' | LostChange['fate'];

const fates = ['kept', 'lost', 'torn', 'scattered'] as const;
/** What a power cut does to one file's unsynced changes. */
export type Fate = (typeof fates)[number];

/**
 * The draws with which `cutPower` gives a file this fate. A tear takes the end of the last change, and scattering
 * leaves every sector behind.
 */
export function drawsFor(fate: Fate): Random {
  let isFirst = true;
  function below(bound: number): number {
    const later = fate === 'torn' ? Math.max(0, bound - 1) : 0;
    const drawn = isFirst ? fates.indexOf(fate) : later;
    isFirst = false;
    return drawn;
  }
  return { below, u32: () => 0, between: (low) => low, chance: () => true };
}

/** A disk writes a sector whole or not at all. */
const sectorBytes = 512;
/** The unit of the page cache, and the size of ext4's blocks. */
export const pageBytes = 4_096;

const noBytes = new Uint8Array();

const roundDown = (offset: number, unit: number): number => offset - (offset % unit);

const resizes = ({ offset, data, sizeBefore }: Change): boolean => data === null || offset + data.length > sizeBefore;
const costOf = ({ data, replaced }: Change): number => sectorBytes + (data?.length ?? 0) + replaced.length;

export class Contents {
  size = 0;
  /** The rest of the file has never been written, and takes no memory. */
  filledBytes = 0;
  /** It is zero beyond `filledBytes`. */
  #buffer = noBytes;
  /** The oldest first. */
  #unsynced: Change[] = [];
  #unsyncedBytes = 0;
  /** By their offsets: what the disk holds in place of the pages that it failed to write. */
  #failedPages: Map<number, Uint8Array> | undefined;

  hasUnsynced(): boolean {
    return this.#unsynced.length > 0;
  }

  /** The unsynced writes since the last truncation that have made the file longer, and the part that each has added. */
  unsyncedAppends(): [stamp: Stamp, start: number, end: number][] {
    const writes = this.#unsynced.slice(this.#unsynced.findLastIndex(({ data }) => data === null) + 1);
    return writes
      .filter(resizes)
      .map((each) => [each, Math.max(each.offset, each.sizeBefore), each.offset + (each.data?.length ?? 0)]);
  }

  /** The result is valid until the next change. */
  read(offset: number, length: number): Uint8Array {
    const count = Math.max(0, Math.min(length, this.size - offset));
    const held = this.#buffer.subarray(offset, offset + count);
    if (held.length === count) return held;
    const padded = new Uint8Array(count);
    padded.set(held);
    return padded;
  }

  /** Writes the data, or without any sets the size to `offset`. A change without a stamp is durable at once. */
  change(offset: number, data: Uint8Array | null, stamp: Stamp | null): void {
    if (stamp !== null) {
      const replaced = this.#copy(offset, data?.length ?? this.filledBytes - offset);
      const { serial, atMs, origin, isKept } = stamp;
      const change = { serial, atMs, origin, isKept, offset, data, sizeBefore: this.size, replaced };
      this.#unsynced.push(change);
      this.#unsyncedBytes += costOf(change);
      if (this.#unsyncedBytes > programLimits.dirtyBytesMax) this.store(() => true);
    }
    this.#retryFailedPages(offset, data === null ? this.filledBytes : offset + data.length);
    this.#apply(offset, data);
  }

  /** Makes room for so many bytes, so that a file that grows to that size is never copied. */
  reserve(bytes: number): void {
    if (bytes <= this.#buffer.length) return;
    const larger = new Uint8Array(bytes);
    larger.set(this.read(0, this.filledBytes));
    this.#buffer = larger;
  }

  #copy(offset: number, length: number): Uint8Array {
    const count = Math.min(length, this.size - offset);
    if (count <= 0) return noBytes;
    const copy = new Uint8Array(count);
    // Untouched zeros take no memory.
    copy.set(this.#buffer.subarray(offset, Math.min(offset + count, this.filledBytes)));
    return copy;
  }

  /** A page that changes again is written again, whole. */
  #retryFailedPages(start: number, end: number): void {
    if (this.#failedPages === undefined) return;
    for (let page = roundDown(start, pageBytes); page < end; page += pageBytes) this.#failedPages.delete(page);
  }

  /** Makes the oldest changes durable, for as long as they qualify. */
  store(qualifies: (change: Stamp) => boolean): void {
    const firstLeft = this.#unsynced.findIndex((change) => !qualifies(change));
    for (const change of this.#unsynced.splice(0, firstLeft < 0 ? Infinity : firstLeft)) {
      this.#unsyncedBytes -= costOf(change);
    }
  }

  /** Linux marks the pages as clean. So programs still read them, but no later sync writes them. */
  failSync(): Loss[] {
    const lastStored = this.#unsynced.findLastIndex(({ data, isKept }) => data === null || isKept);
    const writes = this.#unsynced.slice(lastStored + 1);
    this.store(() => true);
    this.#undo(writes);
    this.#failedPages ??= new Map();
    for (const { offset, data } of writes) {
      for (let page = roundDown(offset, pageBytes); page < offset + (data?.length ?? 0); page += pageBytes) {
        if (!this.#failedPages.has(page)) this.#failedPages.set(page, this.read(page, pageBytes).slice());
      }
    }
    this.#redo(writes);
    return writes.map((change) => [change, 'undone']);
  }

  /**
   * Keeps, tears or loses the unsynced changes. No change of size survives from `uncommittedSerial` on.
   * With `journalsData`, no size is stored before its data, so appends come back as a prefix.
   */
  cutPower(random: Random, model: FileSystemModel, uncommittedSerial: number, journalsData = false): Loss[] {
    const changes = this.#unsynced;
    this.#unsynced = [];
    this.#unsyncedBytes = 0;
    this.#undo(changes);
    const firstUncommitted = changes.findIndex((change) => change.serial >= uncommittedSerial && resizes(change));
    const candidates = firstUncommitted < 0 ? changes : changes.slice(0, firstUncommitted);
    const survivors = this.#redoSome(candidates, random, model, journalsData);
    for (const [page, stored] of this.#failedPages ?? []) {
      const cached = this.read(page, pageBytes);
      cached.fill(0).set(stored.subarray(0, cached.length));
      if (cached.length > 0) this.#apply(page, cached);
    }
    this.#failedPages = undefined;
    return changes.flatMap((change): Loss[] => {
      const fate = survivors.get(change) ?? 'undone';
      return fate === 'whole' ? [] : [[change, fate]];
    });
  }

  #redoSome(
    changes: readonly Change[],
    random: Random,
    model: FileSystemModel,
    journalsData: boolean,
  ): Map<Change, Survival> {
    const survivors = new Map<Change, Survival>();
    if (changes.length === 0) return survivors;
    const fate = fates[random.below(fates.length)];
    let drawn = fate === 'kept' ? changes.length : 0;
    if (fate === 'torn' || fate === 'scattered') drawn = random.below(changes.length);
    const whole = changes.slice(0, Math.max(drawn, changes.findLastIndex(({ isKept }) => isKept) + 1));
    this.#redo(whole);
    for (const change of whole) survivors.set(change, 'whole');
    const rest = changes.slice(whole.length);
    const [next] = rest;
    if (next === undefined || fate === 'lost' || whole.length > drawn) return survivors;
    if (fate === 'torn' || (journalsData && rest.some(resizes))) {
      return survivors.set(next, this.#tear(next, random, model));
    }
    const behind = new Set<number>();
    for (const change of rest) {
      if (change.data === null) break;
      const isInOrder = model === 'ext4' && resizes(change);
      survivors.set(change, this.#scatter(change.offset, change.data, behind, isInOrder, random));
    }
    return survivors;
  }

  /** Keeps the beginning of a write. ext4 extends a file page by page. */
  #tear({ offset, data }: Change, random: Random, model: FileSystemModel): Survival {
    if (data === null) return 'undone';
    const end = offset + random.below(data.length);
    const appendUnit = model === 'ext4' ? pageBytes : 1;
    const keptEnd = roundDown(end, end > this.size ? appendUnit : sectorBytes);
    if (keptEnd <= offset) return 'undone';
    this.#apply(offset, data.subarray(0, keptEnd - offset));
    return 'torn';
  }

  /**
   * Sectors reach the disk in any order, and those that are `behind` miss all further changes. The new size may be
   * stored before the data, which leaves zeros. On ext4 they are at the end of what was appended.
   */
  #scatter(offset: number, data: Uint8Array, behind: Set<number>, isInOrder: boolean, random: Random): Survival {
    let hasTrace = offset + data.length > this.size;
    let isWhole = true;
    if (hasTrace) this.#resize(offset + data.length);
    for (let start = offset; start < offset + data.length;) {
      const end = roundDown(start, sectorBytes) + sectorBytes;
      // A new block of ext4 counts as written whole, or not at all.
      const isInsideNewBlock = isInOrder && start % pageBytes > 0 && roundDown(start, pageBytes) >= offset;
      if ((!isInsideNewBlock && random.chance(1, 2)) || (isInOrder && behind.size > 0)) behind.add(end);
      if (behind.has(end)) {
        isWhole = false;
      } else {
        this.#apply(start, data.subarray(start - offset, end - offset));
        hasTrace = true;
      }
      start = end;
    }
    if (isWhole) return 'whole';
    return hasTrace ? 'torn' : 'undone';
  }

  #undo(changes: readonly Change[]): void {
    for (const { offset, replaced, sizeBefore } of changes.toReversed()) {
      this.#apply(offset, replaced);
      this.#resize(sizeBefore);
    }
  }

  #redo(changes: readonly Change[]): void {
    for (const { offset, data } of changes) this.#apply(offset, data);
  }

  #apply(offset: number, data: Uint8Array | null): void {
    if (data === null) return this.#resize(offset);
    const end = offset + data.length;
    this.size = Math.max(this.size, end);
    if (data.length === 0) return;
    if (end > this.#buffer.length) this.reserve(Math.max(end, Math.ceil(this.#buffer.length * 1.5)));
    this.#buffer.set(data, offset);
    this.filledBytes = Math.max(this.filledBytes, end);
  }

  #resize(size: number): void {
    this.#buffer.fill(0, size, this.filledBytes);
    this.filledBytes = Math.min(this.filledBytes, size);
    this.size = size;
  }
}
