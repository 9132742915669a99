// Installs the software of all new machines side by side. Their peers still start one at a time, and a machine that
// runs a peer is left to its own step, because installing a package may restart that peer.

import { addLimits } from '../../../cluster/limits/add.ts';
import { createLimiter } from '../../client/at-once.ts';
import type { Plan } from './plan.ts';
import { installPackages, installRelease } from './provision.ts';
import type { Machine } from './session.ts';

export interface Newcomers {
  /**
   * The first call installs on all of them, and waits for all. Rejects only if this machine's installation has failed.
   * Resolves with false for a machine that is not new.
   */
  prepare(machine: Machine): Promise<boolean>;
  /** Whether an installation has begun on this machine. */
  hasTouched(machine: Machine): boolean;
}

interface Planned {
  readonly machine: Machine;
  readonly plan: Plan;
}

/** `beforeChange` runs before each installation, and prevents it by rejecting. */
export function newcomersAmong(planned: readonly Planned[], beforeChange: () => Promise<unknown>): Newcomers {
  const all = planned.filter(
    ({ machine, plan }) => (plan.peer === 'create' || plan.peer === 'join') && !machine.survey.isServing,
  );
  const limited = createLimiter(addLimits.installationsAtOnce);
  const touched = new Set<Machine>();
  let installations: ReadonlyMap<Machine, Promise<void>> | undefined;

  async function install({ machine, plan }: Planned): Promise<void> {
    if (plan.packages === null && plan.release === null) return;
    await beforeChange();
    touched.add(machine);
    await installPackages(machine.connection, plan, machine.report);
    await beforeChange();
    await installRelease(machine.connection, plan, machine.report);
  }

  return {
    async prepare(machine) {
      if (!all.some((each) => each.machine === machine)) return false;
      installations ??= new Map(all.map((each) => [each.machine, limited(() => install(each))]));
      await Promise.allSettled(installations.values());
      await installations.get(machine);
      return true;
    },
    hasTouched: (machine) => touched.has(machine),
  };
}
