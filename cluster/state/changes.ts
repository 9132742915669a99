// The newest changes of a state, oldest first, for watches: a value like the rest of it.
// What always holds: versions that follow each other share one array, of which each sees its own part; what
// is in that part never changes, and only who sees all of it writes behind it.

import type { Revision } from '../ids.ts';
import { revision } from '../ids.ts';
import { limits } from '../limits.ts';
import { lowerBound } from './order.ts';
import type { Change } from './types.ts';

export class Changes {
  readonly #all: Change[];
  readonly #count: number;
  /** So many are remembered at least. */
  readonly kept: number;
  /** Changes at or before this revision may have been forgotten. */
  readonly forgotten: Revision;

  private constructor(all: Change[], forgotten: Revision, kept: number = limits.changesKept) {
    this.#all = all;
    this.#count = all.length;
    this.kept = kept;
    this.forgotten = forgotten;
  }

  static readonly none = new Changes([], revision(0));

  /** None yet, and none from before this revision to come. */
  static after(forgotten: Revision): Changes { return new Changes([], forgotten); }

  /** The same, of which so many are kept from now on. */
  keeping(kept: number): Changes {
    return new Changes(this.#all.slice(0, this.#count), this.forgotten, kept);
  }

  with(newer: readonly Change[]): Changes {
    if (newer.length === 0) return this;
    const isLast = this.#count > 0 && this.#all.length === this.#count;
    const all = isLast ? this.#all : this.#all.slice(0, this.#count);
    all.push(...newer);
    // Cut in large steps: one move per `kept` changes.
    if (all.length <= 2 * this.kept) return new Changes(all, this.forgotten, this.kept);
    const cut = all.length - this.kept;
    return new Changes(all.slice(cut), (all[cut - 1] as Change).revision, this.kept);
  }

  /** Without those up to this revision, except for the newest `keptMin`. */
  without(upTo: Revision, keptMin: number): Changes {
    const cut = Math.min(lowerBound(this.#all, ({ revision: at }) => (at <= upTo ? -1 : 1)), this.#count - keptMin);
    if (cut <= 0) return this;
    return new Changes(this.#all.slice(cut, this.#count), (this.#all[cut - 1] as Change).revision, this.kept);
  }

  /** Those after this revision, oldest first. */
  after(seen: Revision): readonly Change[] {
    const first = lowerBound(this.#all, ({ revision: at }) => (at <= seen ? -1 : 1));
    return this.#all.slice(first, this.#count);
  }
}
