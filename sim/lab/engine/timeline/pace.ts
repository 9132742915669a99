// Converts between simulated time and nominal time, which is the time that a task would have needed on healthy nodes.
// The two agree until `fromMs`, so a slow node delays work and checkpoints, but not starting up or restoring.

export class Pace {
  #slowdown = 1;
  #sinceMs: number;
  /** What slowness had cost at `#sinceMs`. */
  #delayMs = 0;

  constructor(fromMs: number, slowdown: number) {
    this.#sinceMs = fromMs;
    this.#slowdown = slowdown;
  }

  /** From now on, work takes `slowdown` times as long. */
  change(nowMs: number, slowdown: number): void {
    this.#delayMs = this.delayMsAt(nowMs);
    this.#sinceMs = Math.max(this.#sinceMs, nowMs);
    this.#slowdown = slowdown;
  }

  /** The time that slowness has cost so far. */
  delayMsAt(nowMs: number): number {
    const elapsedMs = Math.max(0, nowMs - this.#sinceMs);
    return this.#delayMs + elapsedMs - Math.round(elapsedMs / this.#slowdown);
  }

  /** When the task reaches this nominal time, if its speed doesn't change. */
  timeOf(nominalMs: number): number {
    const leftMs = nominalMs + this.#delayMs - this.#sinceMs;
    return this.#sinceMs + (leftMs > 0 ? Math.round(leftMs * this.#slowdown) : leftMs);
  }
}
