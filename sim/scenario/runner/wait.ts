// Whether the objects that a step or a fault waits for have reached its goal.

import { resultsOf } from '../../../cluster/api/custom/jsonpath.ts';
import { listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import type { Json } from '../../../cluster/objects/values/json.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Wait, WaitGoal } from '../file/wait.ts';
import type { AnyCluster } from './any-cluster.ts';
import { selectObjects, unknownKind } from './select.ts';

/** Why the wait goes on, or null if it is over. */
export function waitingReason(state: State, wait: Wait): string | null {
  const objects = selectObjects(state, wait);
  if (objects === null) return unknownKind(wait);
  if (objects.length === 0) return wait.for.type === 'delete' ? null : `there is no such ${wait.kind}`;
  if (wait.any && objects.some((object) => shortfall(object, wait.for) === null)) return null;
  for (const object of objects) {
    const reason = shortfall(object, wait.for);
    if (reason !== null) return `${wait.kind} ${object.metadata.name} ${reason}`;
  }
  return null;
}

/** Resolves to null at the first commit after which `reason` gives null, or to the reason at the timeout. */
export function waitForCommit(
  cluster: AnyCluster,
  reason: () => string | null,
  timeoutMs: number,
): Promise<string | null> {
  if (reason() === null) return Promise.resolve(null);
  return new Promise((resolve) => {
    const cancel = timeoutMs === Infinity ? undefined : cluster.loop.after(timeoutMs, () => finish(reason()));
    function finish(outcome: string | null): void {
      cancel?.();
      cluster.events.off('commit', look);
      cluster.loop.wake();
      resolve(outcome);
    }
    function look(): void {
      if (reason() === null) finish(null);
    }
    cluster.events.on('commit', look);
  });
}

export function stillThere({ metadata: { finalizers = [], deletionTimestamp } }: KubeObject): string {
  const isHeld = deletionTimestamp !== undefined && finalizers.length > 0;
  return isHeld ? `is held by the finalizer ${finalizers.join(', ')}` : 'still exists';
}

function shortfall(object: KubeObject, goal: WaitGoal): string | null {
  if (goal.type === 'condition') return conditionShortfall(object, goal.condition, goal.status);
  if (goal.type !== 'jsonpath') return goal.type === 'create' ? null : stillThere(object);
  const values = resultsOf(goal.path, object as unknown as Json).map((value) =>
    typeof value === 'string' ? value : JSON.stringify(value),
  );
  if (values.length === 0) return 'has no such field';
  return goal.value === null || values.every((value) => value === goal.value) ? null : `has ${values.join(', ')}`;
}

/** As in kubectl, case doesn't matter, and a condition about an earlier generation doesn't count. */
function conditionShortfall(object: KubeObject, type: string, wanted: string): string | null {
  const same = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();
  const condition = listAt(object, 'status.conditions').find((each) => same(textAt(each, 'type'), type));
  if (condition === undefined) return `has no condition ${type}`;
  const observed =
    numberAt(condition, 'observedGeneration') ?? numberAt(object, 'status.observedGeneration') ?? Infinity;
  if (observed < (object.metadata.generation ?? 0)) return 'has a status that is older than its spec';
  const status = textAt(condition, 'status');
  return same(status, wanted) ? null : `has ${type}=${status}`;
}
