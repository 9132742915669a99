// The incarnations of this peer on its disk. Its next run begins above the highest that is kept, by as much
// as this run may say before the disk knows of it.
//
// What always holds: what is kept never falls, whoever asked for it.

import type { DiskPort } from '../../cluster/ports.ts';

export interface Runs {
  /** Then `done`, once it is durable. */
  keep(incarnation: number, done: () => void): void;
  /** The port's `fact-saved` for `incarnationFact`: the oldest of those under way is on disk. */
  saved(): void;
}

/** The fact on disk: the highest incarnation that this peer may have used. */
export const incarnationFact = 'incarnation';

export function createRuns(disk: DiskPort): Runs {
  const waiting: (() => void)[] = [];
  let highest = 0;
  return {
    keep(incarnation, done) {
      highest = Math.max(highest, incarnation);
      waiting.push(done);
      disk.saveFact(incarnationFact, String(highest));
    },
    saved: () => waiting.shift()?.(),
  };
}
