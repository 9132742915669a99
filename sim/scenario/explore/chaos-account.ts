// Adds up what a search's long runs have done, so that its report can say how much was tested.

import { chaosKinds, optionalChaosKinds } from '../file/chaos-kinds.ts';
import type { OptionalChaosKind } from '../file/chaos-kinds.ts';
import { scenarioLimits } from '../limits.ts';
import type { ChaosResult, ScenarioResult } from '../runner/result.ts';

export interface ChaosAccount {
  /** Only those that were drawn at least once. */
  readonly kinds: ChaosResult['kinds'];
  /** The kinds that need `also`. */
  readonly leftOut: readonly OptionalChaosKind[];
  /** The short holds that the seeds drew. */
  readonly heldThreads: number;
  readonly eventKinds: number;
  /** How many of those were first seen in the last quarter of the faults. */
  readonly lateEventKinds: number;
}

export class ChaosTally {
  readonly #also: readonly OptionalChaosKind[];
  readonly #kinds: ChaosResult['kinds'] = {};
  /** By hash: the faults that had been drawn when the run that first showed it had ended. */
  readonly #events = new Map<number, number>();
  #faults = 0;
  #heldThreads = 0;

  constructor(also: readonly OptionalChaosKind[]) {
    this.#also = also;
  }

  get faults(): number {
    return this.#faults;
  }

  add({ chaos, holds }: ScenarioResult): void {
    this.#heldThreads += holds?.count ?? 0;
    for (const kind of chaosKinds) {
      const count = chaos?.kinds[kind];
      if (count === undefined) continue;
      const { faults = 0, whileWorking = 0 } = this.#kinds[kind] ?? {};
      this.#kinds[kind] = { faults: faults + count.faults, whileWorking: whileWorking + count.whileWorking };
      this.#faults += count.faults;
    }
    for (const event of chaos?.events ?? [])
      if (!this.#events.has(event) && this.#events.size < scenarioLimits.eventKindsMax)
        this.#events.set(event, this.#faults);
  }

  account(): ChaosAccount {
    return {
      kinds: this.#kinds,
      leftOut: optionalChaosKinds.filter((kind) => !this.#also.includes(kind)),
      heldThreads: this.#heldThreads,
      eventKinds: this.#events.size,
      lateEventKinds: [...this.#events.values()].filter((faults) => faults > 0.75 * this.#faults).length,
    };
  }
}
