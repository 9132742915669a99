// Makes nodes slow. A slow node stays Ready, so only the tasks on it notice. Of overlapping slowdowns, the worst applies.

import type { Outage } from '../../model/types.ts';
import type { Clock } from './clock.ts';
import type { Pods } from './pods.ts';
import type { Host, SlotOwner } from './types.ts';

export class Slowdowns {
  readonly #clock: Clock;
  readonly #pods: Pods;
  /** The factors in effect on each node. */
  readonly #factors = new Map<Host, number[]>();
  /** The gangs to tell at the end of this instant. A zone's slowdown then costs a gang one update, not one per node. */
  readonly #affected = new Set<SlotOwner>();

  constructor(clock: Clock, pods: Pods) {
    this.#clock = clock;
    this.#pods = pods;
  }

  plan({ node, fromMs, untilMs, factor = 1, sinceMs = fromMs }: Outage): void {
    const host = this.#pods.host(node);
    const factors = this.#factors.get(host) ?? [];
    this.#factors.set(host, factors);
    this.#clock.at(Math.max(this.#clock.nowMs, fromMs), () => {
      for (const slot of host.slots) this.#pods.noteHit(slot, sinceMs);
      factors.push(factor);
      this.#apply(host, factors);
    });
    this.#clock.at(untilMs, () => {
      factors.splice(factors.indexOf(factor), 1);
      this.#apply(host, factors);
    });
  }

  #apply(host: Host, factors: readonly number[]): void {
    const slowdown = factors.reduce((worst, factor) => Math.max(worst, factor), 1);
    if (slowdown === host.slowdown) return;
    host.slowdown = slowdown;
    for (const slot of host.slots) {
      if (slot.gang === null) this.#pods.changeSpeed(slot, host);
      else this.#tellLater(slot.gang);
    }
  }

  #tellLater(gang: SlotOwner): void {
    if (this.#affected.has(gang)) return;
    this.#affected.add(gang);
    this.#clock.after(0, () => {
      this.#affected.delete(gang);
      gang.changeSpeed();
    });
  }
}
