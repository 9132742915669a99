// A cache of what is derived from stored objects. An entry goes with its object, and all go when they take too much.

import { shareOf } from './limits/budget.ts';

/** That of a member with 4 GiB, until a process states its own. */
let bytesMax = shareOf('derived', 2 ** 32);

export class WeakCache<Key extends object, Value> {
  #entries = new WeakMap<Key, Value>();
  /** Nothing tells when an entry goes with its object, so this counts all since the cache was last emptied. */
  #bytes = 0;

  get(key: Key): Value | undefined {
    return this.#entries.get(key);
  }

  /** Call this before adding anything of that size to the cache, or to one of its values. */
  makeRoom(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes <= bytesMax) return;
    this.#entries = new WeakMap();
    this.#bytes = bytes;
  }

  set(key: Key, value: Value): void {
    this.#entries.set(key, value);
  }
}

/** Sets the bound of each such cache. */
export function limitWeakCaches(bytes: number): void {
  bytesMax = bytes;
}
