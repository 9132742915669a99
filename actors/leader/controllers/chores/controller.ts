// Notices that a chore's command has gone, and ends the cordons and lowered minimums of chores that are over.

import { addLimits } from '../../../../cluster/limits/add.ts';
import { epochOf } from '../../../../cluster/log/recover.ts';
import { choreRecords, cordonOwnerOf, keepsMarks } from '../../../../cluster/objects/records/nodes/chores.ts';
import type { ChoreRecord } from '../../../../cluster/objects/records/nodes/chores.ts';
import type { Lease, Node } from '../../../../cluster/objects/types.ts';
import {
  choreLockKey,
  choresIn,
  holdEndMs,
  isObsolete,
  nodesCordonedBy,
} from '../../../../cluster/state/nodes/chores.ts';
import { serversIn, takesPods } from '../../../../cluster/state/nodes/servers.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { PeerServices } from '../../../core/services.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { advanceChore } from './machine.ts';
import type { ChoreEvent } from './machine.ts';
import { hasMarks, releaseMarks } from './marks.ts';

const theKey = 'chores/cluster';

export function createChoreController(services: PeerServices): ControllerDefinition {
  /** The command's clock may be wrong, so its silence is measured on this one. */
  let heard = { lockVersion: '', atMs: 0 };

  function silenceOf(lockVersion: string): number {
    if (lockVersion !== heard.lockVersion) heard = { lockVersion, atMs: services.nowMs() };
    return services.nowMs() - heard.atMs;
  }

  function reconcile(state: State, _: string, { nowWallMs }: ReconcileContext): Reconciliation {
    const lease = get<Lease>(state, choreLockKey);
    const lockVersion = lease?.metadata.resourceVersion ?? '';
    const lock = { holder: lease?.spec?.holderIdentity, version: lockVersion, silenceMs: silenceOf(lockVersion) };
    const steps = releaseMarks(state, nowWallMs).map((op) => ({ ops: [op] }));
    for (const chore of choresIn(state)) {
      const event = eventFor(state, chore, lock, nowWallMs);
      if (event !== null) steps.push({ ops: advanceChore(state, chore, event, nowWallMs, { lockVersion }) });
    }
    return isIdle(state) ? { steps } : { steps, requeueAfterMs: reviewMs };
  }

  return {
    name: 'chores',
    component: 'chore-controller',
    keysOf: (_, change) => (concernsChores(change) ? [theKey] : []),
    allKeys: () => [theKey],
    startsIdle: isIdle,
    reconcile,
  };
}

/** While there is a record or a mark, the time, the nodes and the copies are looked at this often. */
const reviewMs = 5_000;

const isIdle = (state: State): boolean => choresIn(state).length === 0 && !hasMarks(state);

function concernsChores({ key, object }: Change): boolean {
  if (key === choreLockKey || key.startsWith(choreRecords)) return true;
  return object.kind === 'Node' && cordonOwnerOf(object as Node) !== undefined;
}

interface LockFacts {
  readonly holder: string | undefined;
  readonly version: string;
  readonly silenceMs: number;
}

function eventFor(state: State, chore: ChoreRecord, lock: LockFacts, nowWallMs: number): ChoreEvent | null {
  if (!keepsMarks(chore))
    return isObsolete(state, chore) && nowWallMs - chore.sinceMs >= addLimits.resumeMs ? 'cancelled' : null;
  if (chore.spec.epoch !== epochOf(state.term)) return 'displaced';
  const hasLock = lock.holder === chore.holder;
  if (chore.phase === 'running') return hasLock && lock.silenceMs < addLimits.silenceMs ? null : 'silent';
  if (hasLock && lock.version !== chore.lockVersion) return 'active';
  const blocksEveryPod = nodesCordonedBy(state, chore).length > 0 && !serversIn(state).some(takesPods);
  return blocksEveryPod || nowWallMs >= holdEndMs(state, chore) ? 'holdEnded' : null;
}
