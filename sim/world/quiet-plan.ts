// The plan of a world in which nothing goes wrong by itself.

import type { FaultPlan } from './faults/plan.ts';
import { trueClock } from './ports/clock.ts';

/** A cluster that is formed from the start, with fast links and disks, and no faults or users. */
export function quietPlan({ seed, peers }: Pick<FaultPlan, 'seed' | 'peers'>): FaultPlan {
  return {
    version: 1,
    seed,
    peers,
    minutes: 60,
    healMs: 0,
    boundMs: 15 * 60_000,
    classes: [],
    users: [],
    formed: true,
    links: {
      delay: 'uniform',
      delayMsMin: 0.2,
      delayMsMax: 2,
      lossPpm: 0,
      duplicatePpm: 0,
      reorderPpm: 0,
      reorderMsMax: 0,
    },
    disks: { syncMsMin: 0.2, syncMsMax: 1 },
    clocks: Array.from({ length: peers }, () => trueClock),
    logBounds: {},
    faults: [],
  };
}
