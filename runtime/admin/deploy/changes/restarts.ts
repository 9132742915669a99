// Decides which services restart although they haven't changed, because of `restart: true` under `depends_on`.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { findIn } from '../live/installed.ts';
import { isActive, liveOf } from '../situation.ts';
import type { Situation } from '../situation.ts';
import { notesOf } from '../translate/deployed.ts';
import type { Unit } from '../translate/workload.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

export interface Follower {
  readonly workload: string;
  /** The updated service that causes the restart. */
  readonly dependency: string;
  /**
   * False if the command line names only other services. As in Compose, the dependent service is then not restarted.
   */
  readonly isInPlan: boolean;
}

/**
 * Lists the services to restart because a dependency is updated. As in Compose, only direct dependents restart. With
 * `wasUnfinished`, dependencies that the previous deployment updated count too, because it may have stopped before
 * restarting their dependents.
 */
export function followersOf(situation: Situation, wasUnfinished: boolean): Follower[] {
  const { plan, whole, before, restarting } = situation;
  const recorded = before.map(({ workload }) => workload);
  function isUpdated({ workload }: Unit): boolean {
    if (restarting.has(workload.metadata.name)) return true;
    const last = findIn(recorded, workload);
    if (last === undefined) return false;
    if (workload.kind === 'Job') return notesOf(last)?.hash !== notesOf(workload)?.hash;
    return wasUnfinished && !sameContent(at(last, 'spec.template'), at(workload, 'spec.template'));
  }
  const updated = plan.units.filter(isUpdated).map(({ name }) => name);
  return whole.units.flatMap((unit) => {
    const { workload, after } = unit;
    if (!isServer(workload) || !isActive(liveOf(situation, workload))) return [];
    if (restarting.has(workload.metadata.name)) return [];
    const cause = after.find(({ name, restarts }) => restarts && updated.includes(name));
    if (cause === undefined) return [];
    const isInPlan = plan.units.some(({ name }) => name === unit.name);
    return { workload: workload.metadata.name, dependency: cause.name, isInPlan };
  });
}
