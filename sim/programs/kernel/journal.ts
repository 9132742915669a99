// A volume's changes of names and sizes that aren't durable yet, and which of them a sync stores and a power cut loses.

import type { Random } from '../../../cluster/random.ts';
import { programLimits } from '../limits.ts';
import type { FileSystemModel, Stamp } from './contents.ts';
import type { Inode, NameChange } from './volume.ts';

export interface JournalEntry extends Stamp {
  readonly undo: readonly NameChange[];
  /** This file's changes so far are durable once the entry is. */
  readonly flushes?: Inode | undefined;
  /** This part of a file reads as zeros if the entry is lost. */
  readonly unwritten?: readonly [inode: Inode, start: number, end: number];
}

/** A sync that ends this soon after ext4 began to write a file out may have overtaken that. */
const writeOutMs = 20;

export class Journal {
  readonly #model: FileSystemModel;
  /** The oldest first. */
  #entries: JournalEntry[] = [];
  /** At least the size of the removed files that the entries keep in memory. */
  #heldBytes = 0;

  constructor(model: FileSystemModel) {
    this.#model = model;
  }

  add(entry: JournalEntry): void {
    if (this.#heldBytes > programLimits.dirtyBytesMax) {
      this.#heldBytes = this.#entries.reduce((total, each) => total + heldBytesOf(each), 0);
      if (this.#heldBytes > programLimits.dirtyBytesMax / 2) this.store(() => true);
    }
    this.#heldBytes += heldBytesOf(entry);
    this.#entries.push(entry);
  }

  isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  /** Makes the oldest entries durable, for as long as they qualify. */
  store(qualifies: (entry: Stamp, index: number) => boolean): void {
    const firstLeft = this.#entries.findIndex((entry, index) => !qualifies(entry, index));
    for (const { flushes, serial } of this.#entries.splice(0, firstLeft < 0 ? Infinity : firstLeft)) {
      flushes?.contents.store((change) => change.serial <= serial);
    }
  }

  /** Completes a sync that began at this serial. */
  sync(serial: number, inode: Inode, nowMs: number, journalsData: boolean): void {
    const isFolder = inode.entries !== null;
    if (this.#model !== 'posix') {
      // For a file, ext4 commits only as far as that file's last change.
      const last = this.#model === 'ext4' && !isFolder ? Math.min(serial, inode.changedSerial) : serial;
      const overtaken = this.#entries.filter(
        (entry) => entry.serial <= last && entry.flushes !== inode && entry.atMs > nowMs - writeOutMs,
      );
      const unfinished = journalsData ? [] : [...new Set(overtaken.flatMap(flushedWhole))].flatMap(unwrittenParts);
      this.store((entry) => entry.serial <= last);
      if (unfinished.length > 0) this.#entries = [...unfinished, ...this.#entries].sort((a, b) => a.serial - b.serial);
    } else if (isFolder) {
      this.#storeOutOfOrder((entry) => entry.serial <= serial && entry.undo.some(([folder]) => folder === inode));
    }
  }

  /**
   * Returns the lost entries, the oldest first, and the first serial that the last commit missed. If need be, that commit
   * extends to `keptSerial`, but no further.
   */
  cutPower(random: Random, keptSerial: number): { lost: JournalEntry[]; uncommittedSerial: number } {
    let uncommittedSerial = Infinity;
    if (this.#model === 'posix') {
      const keptQuarters = random.below(4);
      this.#storeOutOfOrder(({ isKept }) => random.chance(keptQuarters, 4) || isKept);
    } else {
      const count = this.#drawCommitted(random);
      // On ext4, a file's size is in the same journal as the names.
      if (this.#model === 'ext4')
        uncommittedSerial = Math.max(this.#entries[count]?.serial ?? Infinity, keptSerial + 1);
      this.store(({ serial }, index) => index < count || serial <= keptSerial);
    }
    return { lost: this.#entries.splice(0), uncommittedSerial };
  }

  /** A commit may have come at any moment. The two ends get more weight, since a long journal would make them rare. */
  #drawCommitted(random: Random): number {
    const { length } = this.#entries;
    const any = random.below(length + 1);
    return [0, 0, length, any, any][random.below(5)] as number;
  }

  /** An entry takes with it the earlier ones that concern the same names. */
  #storeOutOfOrder(qualifies: (entry: JournalEntry) => boolean): void {
    const storedNames = new Set<string>();
    const left: JournalEntry[] = [];
    for (const entry of this.#entries.toReversed()) {
      const names = entry.undo.map(([folder, name]) => `${folder.number}/${name}`);
      if (qualifies(entry) || names.some((name) => storedNames.has(name))) {
        for (const name of names) storedNames.add(name);
      } else {
        left.push(entry);
      }
    }
    this.#entries = left.reverse();
  }
}

const heldBytesOf = ({ undo }: JournalEntry): number =>
  undo.reduce((total, [, , inode]) => total + (inode?.links === 0 ? inode.contents.size : 0), 0);

const flushedWhole = ({ flushes, serial }: JournalEntry): Inode[] =>
  flushes !== undefined && flushes.changedSerial <= serial ? [flushes] : [];

/** The commit stores the file's size, but only the next one marks its new blocks as written. */
const unwrittenParts = (inode: Inode): JournalEntry[] =>
  inode.contents
    .unsyncedAppends()
    .map(([{ serial, atMs, origin, isKept }, start, end]) => ({
      serial,
      atMs,
      origin,
      isKept,
      undo: [],
      unwritten: [inode, start, end],
    }));
