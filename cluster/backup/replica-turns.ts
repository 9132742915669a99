// Divides the claims of a backup or a restore point into turns, so that no pause stops two replicas of one service.

import { budgetsOf } from '../api/verbs/budget.ts';
import { controllerOf } from '../objects/objects.ts';
import type { BackupTask } from '../objects/records/backups/volume-task.ts';
import type { Pod } from '../objects/types.ts';
import { podsUsing } from '../state/backups/volume-tasks.ts';
import type { State } from '../state/state.ts';

export interface Turns {
  /** Each turn shares an instant. The first has every claim that is no replica's, and one replica of each service. */
  readonly turns: readonly (readonly BackupTask[])[];
  /** Null if there is only one turn. */
  readonly cause: string | null;
}

/** Claims that must share a pause, because pods connect them. */
interface Unit {
  readonly tasks: readonly BackupTask[];
  readonly pods: readonly Pod[];
}

export function replicaTurns(state: State, tasks: readonly BackupTask[]): Turns {
  const turns: { readonly tasks: BackupTask[]; readonly services: Map<string, string> }[] = [];
  let cause: string | null = null;
  for (const unit of unitsOf(state, tasks)) {
    const services = new Map(unit.pods.flatMap((pod) => servicesOf(state, pod)));
    const sharedWith = (turn: (typeof turns)[number] | undefined): string | undefined =>
      [...services].find(([service]) => turn?.services.has(service))?.[1];
    const budget = sharedWith(turns[0]);
    if (budget !== undefined) cause ??= `the replicas of the disruption budget ${budget} take turns`;
    const turn = turns.find((each) => sharedWith(each) === undefined);
    if (turn === undefined) turns.push({ tasks: [...unit.tasks], services });
    else {
      turn.tasks.push(...unit.tasks);
      for (const [service, name] of services) turn.services.set(service, name);
    }
  }
  return { turns: turns.map((turn) => tasks.filter((task) => turn.tasks.includes(task))), cause };
}

function unitsOf(state: State, tasks: readonly BackupTask[]): readonly Unit[] {
  let units: readonly Unit[] = [];
  for (const task of tasks) {
    const pods = podsUsing(state, task.claim).filter(({ status }) => status?.phase === 'Running');
    const uids = new Set(pods.map(({ metadata }) => metadata.uid));
    const connected = units.filter((unit) => unit.pods.some(({ metadata }) => uids.has(metadata.uid)));
    const merged = {
      tasks: [...connected.flatMap((unit) => unit.tasks), task],
      pods: [...connected.flatMap((unit) => unit.pods), ...pods],
    };
    units = [...units.filter((unit) => !connected.includes(unit)), merged];
  }
  return units;
}

/**
 * Keys that replicas have in common, each with the name of their budget. One budget may also cover a site and its
 * database, so replicas need the same controller too, or the same images.
 */
function servicesOf(state: State, pod: Pod): (readonly [key: string, budget: string])[] {
  const images = pod.spec.containers.map(({ image }) => image).join();
  const likenesses = [images, controllerOf(pod)?.uid ?? images];
  return budgetsOf(state, pod).flatMap(({ metadata: { name } }) =>
    likenesses.map((likeness) => [`${name} ${likeness}`, name] as const),
  );
}
