// The history of the workload `values`, and what follows from it. Every value is added once, to one key. It is *owed*
// to every view once it has been acknowledged, or once any view has shown it. Until then it may or may not exist.

import type { Exchange } from './history.ts';

export interface Entry {
  readonly value: string;
  readonly key: string;
  readonly sentMs: number;
  /** Absent while the call is under way. */
  add?: Exchange;
  /** One for each view. */
  readonly sightings: readonly Sighting[];
}

/** What the reads of one view have shown of one value. */
export interface Sighting {
  first?: Read;
  last?: Read;
  /** The first read that had to show it and didn't, unless a later one has shown it. */
  missedBy?: Read | undefined;
  /** While it has yet to arrive: the first read that lacked it although a younger value had arrived. */
  overtakenIn?: Read;
  lastLackedIn?: Read;
}

/** A successful read of one key in one view. */
export interface Read extends Exchange {
  readonly key: string;
  readonly view: number;
  readonly values: readonly string[];
}

/** What one read proves. A loss takes the last reads to prove, so it is not among these. */
export type Evidence =
  | { readonly kind: 'foreign'; readonly read: Read; readonly value: string; readonly entry: Entry | undefined }
  | { readonly kind: 'doubled'; readonly read: Read; readonly entry: Entry }
  | { readonly kind: 'stale'; readonly read: Read; readonly entry: Entry; readonly before: Sighting };

export interface Promises {
  readonly views: number;
  /** A read must show every value that was acknowledged, or shown in its view, before it began. */
  readonly isImmediate: boolean;
  readonly allowsRepeats: boolean;
}

export class Ledger {
  /** The first of each kind. */
  readonly evidence = new Map<Evidence['kind'], Evidence>();
  /** Those that some view has yet to show, or has ceased to show. */
  readonly owed = new Set<Entry>();
  /** Those that have been missing from a view, and have then come back. */
  readonly returned = new Set<Entry>();
  readonly #promises: Promises;
  readonly #onArrival: (entry: Entry) => void;
  readonly #byValue = new Map<string, Entry>();
  readonly #byKey = new Map<string, Entry[]>();
  /** By view: when the youngest value that it has shown was sent. */
  readonly #youngestMs: number[];

  /** A value has *arrived* once every view has shown it. */
  constructor(promises: Promises, onArrival: (entry: Entry) => void = () => {}) {
    this.#promises = promises;
    this.#onArrival = onArrival;
    this.#youngestMs = Array.from({ length: promises.views }, () => -Infinity);
  }

  entriesOf(key: string): readonly Entry[] {
    return this.#byKey.get(key) ?? [];
  }

  /** The keys that must have a value. */
  usedKeys(): string[] {
    return [...this.#byKey].flatMap(([key, entries]) => (entries.some(isExpected) ? key : []));
  }

  /** The values whose add has failed, and that no read has shown. They may still be in a queue. */
  unknown(): Entry[] {
    return [...this.#byValue.values()].filter((entry) => !isExpected(entry));
  }

  /** The owed values that are probably still on their way, since no younger one has passed them. */
  backlog(): Entry[] {
    return [...this.owed].filter(({ sightings, sentMs }) =>
      sightings.some(({ first }, view) => first === undefined && sentMs >= (this.#youngestMs[view] as number)),
    );
  }

  /** Call it before the value is sent. */
  send(key: string, value: string, sentMs: number): Entry {
    const entry = { key, value, sentMs, sightings: this.#youngestMs.map(() => ({})) };
    const entries = this.#byKey.get(key) ?? [];
    entries.push(entry);
    this.#byKey.set(key, entries);
    this.#byValue.set(value, entry);
    return entry;
  }

  noteAdd(entry: Entry, add: Exchange): void {
    entry.add = add;
    this.#review(entry);
  }

  /** Call it in the order in which reads return. */
  noteRead(read: Read): void {
    const shown = new Set<Entry>();
    for (const value of read.values) {
      const entry = this.#byValue.get(value);
      if (entry?.key !== read.key) this.#prove({ kind: 'foreign', read, value, entry });
      else if (!shown.has(entry)) shown.add(entry);
      else if (!this.#promises.allowsRepeats) this.#prove({ kind: 'doubled', read, entry });
    }
    for (const entry of shown) this.#noteShown(entry, read);
    for (const entry of this.entriesOf(read.key)) {
      if (!shown.has(entry)) this.#noteLacking(entry, read);
      this.#review(entry);
    }
  }

  #noteShown(entry: Entry, read: Read): void {
    const sighting = entry.sightings[read.view] as Sighting;
    const { first, missedBy } = sighting;
    // A read that overlaps the miss may have looked before it, so it doesn't show that the value is back.
    if (missedBy !== undefined && read.calledMs > missedBy.returnedMs) {
      if (this.#promises.isImmediate) this.#prove({ kind: 'stale', read, entry, before: { ...sighting } });
      sighting.missedBy = undefined;
      this.returned.add(entry);
    }
    sighting.last = read;
    if (first !== undefined) return;
    sighting.first = read;
    this.#youngestMs[read.view] = Math.max(this.#youngestMs[read.view] as number, entry.sentMs);
    if (entry.sightings.every((each) => each.first !== undefined)) this.#onArrival(entry);
  }

  #noteLacking(entry: Entry, read: Read): void {
    const sighting = entry.sightings[read.view] as Sighting;
    const precedes = (earlier: Exchange | undefined): boolean => (earlier?.returnedMs ?? Infinity) < read.calledMs;
    const wasAcknowledged = isAcknowledged(entry) && precedes(entry.add);
    if (precedes(sighting.first) || (this.#promises.isImmediate && wasAcknowledged)) sighting.missedBy ??= read;
    const isOvertaken = isExpected(entry) && entry.sentMs < (this.#youngestMs[read.view] as number);
    if (sighting.first === undefined && isOvertaken) sighting.overtakenIn ??= read;
    sighting.lastLackedIn = read;
  }

  #review(entry: Entry): void {
    if (isExpected(entry) && entry.sightings.some(isAbsent)) this.owed.add(entry);
    else this.owed.delete(entry);
  }

  #prove(evidence: Evidence): void {
    if (!this.evidence.has(evidence.kind)) this.evidence.set(evidence.kind, evidence);
  }
}

export const isAcknowledged = ({ add }: Entry): boolean => add !== undefined && add.error === undefined;

export const isAbsent = ({ first, missedBy }: Sighting): boolean => first === undefined || missedBy !== undefined;

const isExpected = (entry: Entry): boolean =>
  isAcknowledged(entry) || entry.sightings.some(({ first }) => first !== undefined);
