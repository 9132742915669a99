// Collects what a simulation of someone's manifests takes for granted, and what it can't play.

import { idOf, titleOf } from './objects.ts';
import type { Identity } from './objects.ts';
import { withUsersClassName } from './storage.ts';

export interface NotChecked {
  /** Such as `default/Prometheus/main`. Absent if it concerns the whole search. */
  readonly object?: string;
  readonly message: string;
}

export class Caveats {
  readonly #assumed = new Map<string, string[]>();
  readonly #skipped = new Map<string, NotChecked>();

  /** Names with the same statement are listed in one sentence. */
  assume(statement: string, name: string): void {
    this.#assumed.set(statement, [...(this.#assumed.get(statement) ?? []), withUsersClassName(name)]);
  }

  skip(object: Identity, reason: string): void {
    const message = withUsersClassName(`${titleOf(object)}: ${reason}.`);
    this.#skipped.set(message, { object: withUsersClassName(idOf(object)), message });
  }

  get assumptions(): string[] {
    return [...this.#assumed].flatMap(([statement, names]) => listing(statement, names));
  }

  get notChecked(): NotChecked[] {
    return [...this.#skipped.values()];
  }
}

/** Names in one sentence; the rest are counted. */
const namesShownMax = 12;

export function listing(statement: string, given: readonly string[]): string[] {
  const names = [...new Set(given)],
    hidden = names.splice(namesShownMax).length;
  return names.length === 0 ? [] : [`${statement}: ${names.join(', ')}${hidden === 0 ? '' : ` and ${hidden} more`}.`];
}
