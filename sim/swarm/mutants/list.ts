// All mutants, in the order of the kill matrix.

import { apiMutants } from './api.ts';
import { controllerMutants } from './controllers.ts';
import { equipmentMutants } from './equipment.ts';
import { excuseMutants } from './excuses.ts';
import { gossipMutants } from './gossip.ts';
import { guaranteeMutants } from './guarantees.ts';
import type { Mutant } from './mutant.ts';
import { networkMutants } from './network.ts';
import { outcomeMutants } from './outcomes.ts';
import { raftMutants } from './raft.ts';
import { reserveMutants } from './reserves.ts';
import { retryMutants } from './retries.ts';
import { schedulerMutants } from './scheduler.ts';
import { volumeMutants } from './volumes.ts';
import { workloadMutants } from './workloads.ts';
import { upgradeMutants } from './upgrade.ts';
import { promotionMutants } from './promotion.ts';
import { shortageMutants } from './shortage.ts';
import { twoMachineMutants } from './two-machines.ts';
import { survivalMutants } from './survival.ts';
import { witnessMutants } from './witnesses.ts';

export const mutants: readonly Mutant[] = [
  ...raftMutants, ...gossipMutants, ...apiMutants, ...schedulerMutants, ...controllerMutants, ...networkMutants,
  ...workloadMutants, ...retryMutants, ...upgradeMutants, ...guaranteeMutants, ...volumeMutants,
  ...equipmentMutants, ...outcomeMutants, ...reserveMutants, ...survivalMutants, ...shortageMutants, ...excuseMutants,
  ...promotionMutants,
  ...twoMachineMutants,
  ...witnessMutants,
];

/** The environment variable that tells `hook.ts` which mutant this process is to have. */
export const mutantVariable = 'SHOAL_SIM_MUTANT';

export function mutantNamed(name: string): Mutant {
  const found = mutants.find((each) => each.name === name);
  if (found === undefined) throw new Error(`there is no mutant "${name}"`);
  return found;
}
