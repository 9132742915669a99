// Simulated time and its timers. Timers of the same instant run in the order in which they were set.

import { Heap } from '../../../../cluster/heap.ts';

interface Timer {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
}

export class Clock {
  /** It must not be set past the next timer. */
  nowMs = 0;
  readonly #endMs: number;
  readonly #timers = new Heap<Timer>((a, b) => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order));
  /** The timers that were set for the instant of their setting. They come last in it, and so need no heap. */
  #immediate: (() => void)[] = [];
  #count = 0;

  constructor(endMs: number) {
    this.#endMs = endMs;
  }

  get nextMs(): number {
    if (this.#immediate.length > 0) return this.nowMs;
    return this.#timers.peek()?.atMs ?? Infinity;
  }

  at(atMs: number, run: () => void): void {
    if (atMs >= this.#endMs) return;
    if (atMs === this.nowMs) this.#immediate.push(run);
    else this.#timers.push({ atMs, order: this.#count++, run });
  }

  after(ms: number, run: () => void): void {
    this.at(this.nowMs + ms, run);
  }

  /** Runs the timers that are due now. */
  runTimers(): void {
    while (this.#timers.peek()?.atMs === this.nowMs) this.#timers.pop()?.run();
    // The loop also reaches the timers that these set.
    for (const run of this.#immediate) run();
    this.#immediate = [];
  }
}
