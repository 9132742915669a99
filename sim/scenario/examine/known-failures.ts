// The failures that already have a finding. A check that reports several bugs by different lines gets one for each.

import type { Failure } from '../runner/judging/failures.ts';

/** One bug may also show in many ways. */
const wordingsMax = 5;

export class KnownFailures {
  /** By key. */
  readonly #wordings = new Map<string, Set<string | undefined>>();

  isNew({ key, wording }: Pick<Failure, 'key' | 'wording'>): boolean {
    const known = this.#wordings.get(key);
    return known === undefined || (known.size < wordingsMax && !known.has(wording));
  }

  add({ key, wording }: Pick<Failure, 'key' | 'wording'>): void {
    this.#wordings.set(key, (this.#wordings.get(key) ?? new Set()).add(wording));
  }
}
