// The loops in which threads poll without system calls (see ../supervisor/code/polling-loops.h). A run that finds one
// begins again, and this outlives those attempts.

import { programLimits } from '../limits.ts';
import type { CodePlace } from '../protocol/code.ts';

/** Ends an attempt at a run. */
export class BeginAgain extends Error {}

export interface LoopPlace extends CodePlace {
  /** The program times it, as in a calibration. */
  readonly isTimed?: boolean;
}

export interface Loop extends LoopPlace {
  readonly image: string;
  /** It has turned out to wait for nobody. */
  isIgnored: boolean;
}

export class PollingLoops {
  readonly #loops: Loop[];

  constructor(known: readonly Loop[] = []) {
    this.#loops = known.map((loop) => ({ ...loop }));
  }

  /** Plain data, with which another run can begin. */
  known(): readonly Loop[] {
    return this.#loops;
  }

  /** Repeats `attempt` until it finds no new loop. That ends, since each loop is added once, and ignored once at most. */
  async settle<T>(attempt: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof BeginAgain)) throw error;
      }
    }
  }

  placesIn(image: string): LoopPlace[] {
    return this.#loops.filter((loop) => loop.image === image && !loop.isIgnored);
  }

  /** Throws `BeginAgain` if the loop is new. */
  add(image: string, place: LoopPlace): void {
    if (this.#find(image, place) !== undefined || this.#loops.length === programLimits.pollingLoopsMax) return;
    this.#loops.push({ ...place, image, isIgnored: false });
    throw new BeginAgain();
  }

  ignore(image: string, place: CodePlace): never {
    const loop = this.#find(image, place);
    if (loop !== undefined) loop.isIgnored = true;
    throw new BeginAgain();
  }

  #find(image: string, { file, offset }: CodePlace): Loop | undefined {
    return this.#loops.find((loop) => loop.image === image && loop.file === file && loop.offset === offset);
  }
}
