// Measures what a job's own timers would show over a window: its speed, and how much of the time each node computed
// instead of waiting for the slowest.

import type { ProgressWindow } from '../../../world/policy/lab-policy.ts';
import type { Host } from '../timeline/types.ts';

export const slowestOf = (hosts: readonly Host[]): number =>
  hosts.reduce((worst, { slowdown }) => Math.max(worst, slowdown), 1);

export class Meter {
  readonly #nodes: { readonly host: Host; share: number; busyMs: number }[];
  #slowdown = 1;
  #workedMs = 0;
  #windowFromMs: number;
  #countedUntilMs: number;

  constructor(hosts: readonly Host[], fromMs: number) {
    this.#nodes = hosts.map((host) => ({ host, share: 1, busyMs: 0 }));
    this.#windowFromMs = fromMs;
    this.#countedUntilMs = fromMs;
    this.update(fromMs);
  }

  /** Counts the time until now at the old speeds, and takes up the present ones. */
  update(nowMs: number): void {
    const ms = Math.max(0, nowMs - this.#countedUntilMs);
    this.#countedUntilMs += ms;
    this.#workedMs += ms / this.#slowdown;
    this.#slowdown = slowestOf(this.#nodes.map(({ host }) => host));
    for (const node of this.#nodes) {
      node.busyMs += ms * node.share;
      node.share = node.host.slowdown / this.#slowdown;
    }
  }

  /** Ends the window, and begins the next. */
  read(nowMs: number): Pick<ProgressWindow, 'windowMs' | 'speed' | 'nodes'> {
    this.update(nowMs);
    const windowMs = nowMs - this.#windowFromMs;
    const speed = this.#workedMs / windowMs;
    const nodes = this.#nodes.map(({ host, busyMs }) => ({ name: host.node.name, busy: busyMs / windowMs }));
    this.#windowFromMs = nowMs;
    this.#workedMs = 0;
    for (const node of this.#nodes) node.busyMs = 0;
    return { windowMs, speed, nodes };
  }
}
