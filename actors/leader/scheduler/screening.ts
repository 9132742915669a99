// A throw while the view takes in a change leaves the view half updated, so the scheduler is rebuilt. The rebuilt one
// must not fail on the same object: it tries each object on an empty view first, and gives the real view a simpler
// stand-in for one that throws. So a bad pod still uses its node's resources, and a bad node gets no more pods.

import type { ObjectKey } from '../../../cluster/ids.ts';
import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import type { KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Change } from '../../../cluster/state/types.ts';
import type { PeerServices } from '../../core/services.ts';
import { attempt } from '../../core/supervisor.ts';
import { isForScheduler } from './bind.ts';
import { noticeChanges } from './notice.ts';
import { createPodQueue } from './queue.ts';
import { assumePod, createView } from './view.ts';

export type Screen = (changes: readonly Change[]) => readonly Change[];

/** `recheck` gets the objects that failed from time to time, to be screened again. */
export function createScreen(services: PeerServices, recheck: (changes: readonly Change[]) => void): Screen {
  /** What the view holds in place of each object that failed. Null if it holds nothing. */
  const standIns = new Map<ObjectKey, KubeObject | null>();
  let timer: unknown = null;

  function screen(change: Change): Change {
    const { type, key, object } = change;
    const standIn = standIns.get(key);
    const previous = standIn === undefined ? change.previous : standIn;
    standIns.delete(key);
    if (type === 'DELETED') return { ...change, object: standIn ?? object, previous };
    const unit = { name: 'scheduler', key, object: () => object };
    if (attempt(services, unit, () => tryOut(change, object))) return { ...change, previous };

    const simpler = simplerVersionsOf(object).find((version) => passes(change, version)) ?? null;
    standIns.set(key, simpler);
    timer ??= services.clock.setTimeout(recheckAll, schedulerLimits.badObjectRecheckMs);
    return simpler === null ? { ...change, type: 'DELETED', previous } : { ...change, object: simpler, previous };
  }

  function recheckAll(): void {
    timer = null;
    const state = services.state();
    recheck(
      [...standIns.keys()].flatMap((key): Change[] => {
        const object = get(state, key);
        return object === null ? [] : [{ type: 'MODIFIED', key, revision: state.revision, object, previous: object }];
      }),
    );
  }

  return (changes) => changes.map(screen);
}

/** Takes the object through what the view does with it: counting it, and comparing it with its next version. */
function tryOut(change: Change, object: KubeObject): true {
  const view = createView();
  const added: Change = { ...change, type: 'ADDED', object, previous: null };
  noticeChanges(view, createPodQueue(), [added, { ...added, type: 'MODIFIED', previous: object }], 0);
  if (object.kind === 'Pod' && isForScheduler(object as Pod)) assumePod(view, change.key, object as Pod, 'any');
  return true;
}

function passes(change: Change, object: KubeObject): boolean {
  try {
    return tryOut(change, object);
  } catch {
    // The object's failure has been reported.
    return false;
  }
}

/** From the most to the least faithful. */
function simplerVersionsOf(object: KubeObject): readonly KubeObject[] {
  if (object.kind === 'Node') {
    const closed: Node = { ...object, spec: { unschedulable: true }, status: { allocatable: { pods: '0' } } };
    return [closed];
  }
  if (object.kind !== 'Pod') return [];
  const { spec, status } = object as Pod;
  const { affinity: _, volumes: __, ...rest } = spec;
  // The gate keeps a pod that has no node out of the queue.
  const schedulingGates = [{ name: 'shoal.dev/internal-error' }];
  const { nodeName = '', priority = 0 } = spec;
  return [spec, rest, { nodeName, priority, containers: [] }].map((simpler): Pod => ({
    ...(object as Pod),
    spec: { ...simpler, schedulingGates },
    status: { phase: status?.phase ?? 'Pending' },
  }));
}
