// Draws the peers that heal at the end of a run. `world/core.ts` makes the others' faults permanent.

import { votersFor } from '../../../cluster/log/voters.ts';
import { createRandom, hash32 } from '../../../cluster/random.ts';
import type { FaultClass, FaultPlan } from './plan.ts';

export const focusedCoreOneIn = 5;

/** In one of `oneIn` runs that may: the peers that heal. Who is taken out of the cluster may not be lost too. */
export function drawCore(
  seed: number,
  peers: number,
  classes: readonly FaultClass[],
  oneIn = 2,
): Pick<FaultPlan, 'core'> {
  const random = createRandom(hash32(seed, 0xc03e));
  const lostMax = Math.floor((votersFor(peers) - 1) / 2);
  const leaving = classes.includes('leave') || classes.includes('replace');
  if (lostMax < 1 || leaving || !random.chance(1, oneIn)) return {};
  const core = Array.from({ length: peers }, (_, i) => i + 1);
  for (let n = random.between(1, lostMax); n > 0; n -= 1) core.splice(random.below(core.length), 1);
  return { core };
}
