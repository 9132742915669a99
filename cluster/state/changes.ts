// The newest changes of a state, oldest first, for watches: a value like the rest of it.
// What always holds: versions that follow each other share one array, of which each sees its own part; what
// is in that part never changes, and only who sees all of it writes behind it.

import type { Revision } from '../ids.ts';
import { revision } from '../ids.ts';
import { limits } from '../limits.ts';
import { shareOf } from '../limits/budget.ts';
import { lowerBound } from './order.ts';
import type { Change } from './types.ts';

export class Changes {
  readonly #all: Change[];
  /** For each change, the running total of the bytes that only the history holds: what the changes replaced. */
  readonly #totals: number[];
  readonly #count: number;
  /** So many are remembered at least, unless they hold more than `bytesMax`. */
  readonly kept: number;
  readonly bytesMax: number;
  /** Changes at or before this revision may have been forgotten. */
  readonly forgotten: Revision;

  /** `totals` begins with the total before the first change. */
  private constructor(
    all: Change[], totals: number[], forgotten: Revision, kept: number = limits.changesKept,
    bytesMax: number = shareOf('history'),
  ) {
    this.#all = all;
    this.#totals = totals;
    this.#count = all.length;
    this.kept = kept;
    this.bytesMax = bytesMax;
    this.forgotten = forgotten;
  }

  static readonly none = new Changes([], [0], revision(0));

  /** None yet, and none from before this revision to come. */
  static after(forgotten: Revision): Changes { return new Changes([], [0], forgotten); }

  /** The same, of which so many are kept from now on. */
  keeping(kept: number, bytesMax: number = this.bytesMax): Changes {
    const count = this.#count;
    return new Changes(this.#all.slice(0, count), this.#totals.slice(0, count + 1), this.forgotten, kept, bytesMax);
  }

  /** `retiredBytes`: the size of what the newer changes replaced or deleted. */
  with(newer: readonly Change[], retiredBytes: number = 0): Changes {
    if (newer.length === 0) return this;
    const isLast = this.#count > 0 && this.#all.length === this.#count;
    const all = isLast ? this.#all : this.#all.slice(0, this.#count);
    const totals = isLast ? this.#totals : this.#totals.slice(0, this.#count + 1);
    const before = totals[this.#count] as number, total = before + retiredBytes;
    // The bytes go with the last change, so that they count until all of this revision is forgotten.
    for (const change of newer) totals.push(all.push(change) < this.#count + newer.length ? before : total);
    const next = new Changes(all, totals, this.forgotten, this.kept, this.bytesMax);
    // Cut in large steps: one move per `kept` changes, or per quarter of the bytes.
    if (total - (totals[0] as number) > this.bytesMax) {
      return next.from(lowerBound(totals, (at) => (total - at > 0.75 * this.bytesMax ? -1 : 1)));
    }
    return all.length <= 2 * this.kept ? next : next.from(all.length - this.kept);
  }

  /** Without those up to this revision, except for the newest `keptMin`. */
  without(upTo: Revision, keptMin: number): Changes {
    const cut = Math.min(lowerBound(this.#all, ({ revision: at }) => (at <= upTo ? -1 : 1)), this.#count - keptMin);
    return cut <= 0 ? this : this.from(cut);
  }

  // With a #private method here, the compiled class would create `none` before it exists.
  private from(cut: number): Changes {
    const all = this.#all.slice(cut, this.#count), totals = this.#totals.slice(cut, this.#count + 1);
    return new Changes(all, totals, (this.#all[cut - 1] as Change).revision, this.kept, this.bytesMax);
  }

  /** Those after this revision, oldest first. */
  after(seen: Revision): readonly Change[] {
    const first = lowerBound(this.#all, ({ revision: at }) => (at <= seen ? -1 : 1));
    return this.#all.slice(first, this.#count);
  }
}
