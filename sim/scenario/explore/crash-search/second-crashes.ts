// Collects the states that a second crash may leave while a project recovers from the first: one of each kind.

import { createRandom } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import { listStates } from '../../../programs/recording/listing.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import type { PathPatterns } from '../../../programs/kernel/path-patterns.ts';
import type { Crash } from '../../runner/crash-trial/trial.ts';

/** A waiting state keeps its recovery's operations in memory. Beyond this, no further recovery is looked at. */
const heldBytesMax = 128 * 2 ** 20;
const bytesPerOperation = 500;
const kindsMax = 10_000;

export class SecondCrashes {
  readonly #patterns: PathPatterns;
  readonly #random: Random;
  readonly #kinds = new Set<string>();
  readonly #waiting: Crash[] = [];
  /** The size of each recovery that has a waiting state. */
  readonly #held = new Map<readonly Operation[], number>();

  constructor(patterns: PathPatterns, seed: number) {
    this.#patterns = patterns;
    this.#random = createRandom(seed);
  }

  /** Takes the recovery from a crash that did no harm. `group` tells its kinds from those of other phases. */
  offer(earlier: Crash, operations: readonly Operation[], group: string): void {
    const heldBytes = this.#held.values().reduce((sum, bytes) => sum + bytes, 0);
    if (heldBytes > heldBytesMax || this.#kinds.size > kindsMax) return;
    const spans = [{ from: 0, to: operations.length, group }];
    for (const { kind, count, loses, victim } of listStates(operations, spans, this.#patterns, 0).states) {
      if (this.#kinds.has(kind)) continue;
      this.#kinds.add(kind);
      this.#waiting.push({ phase: earlier.phase, operations, count, loses, victim, earlier });
      if (!this.#held.has(operations)) this.#held.set(operations, bytesOf(operations));
    }
  }

  /** All that are left, in the order of `next`. */
  rest(): Crash[] {
    const states: Crash[] = [];
    for (let state = this.next(); state !== undefined; state = this.next()) states.push(state);
    return states;
  }

  next(): Crash | undefined {
    if (this.#waiting.length === 0) return undefined;
    const [state] = this.#waiting.splice(this.#random.below(this.#waiting.length), 1) as [Crash];
    if (!this.#waiting.some(({ operations }) => operations === state.operations)) this.#held.delete(state.operations);
    return state;
  }
}

const bytesOf = (operations: readonly Operation[]): number =>
  operations.reduce((sum, each) => sum + bytesPerOperation + (('data' in each && each.data?.length) || 0), 0);
