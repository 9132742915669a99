// Decides which scheduled runs are fenced. A Job replaces only a pod that has ended, so that runs never overlap, and
// only a lease can prove that of a pod on a lost node.

import { withAlwaysFenced } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { pinnedNodeOf } from '../../../../cluster/state/mobility.ts';
import { serversIn } from '../../../../cluster/state/nodes/servers.ts';
import type { State } from '../../../../cluster/state/state.ts';

/** Marks a Job's new pod if it is a scheduled run. One with nowhere else to go would gain nothing from being killed. */
export function withRunLease(state: State, pod: Pod): Pod {
  if (scheduleOf(pod) === undefined) return pod;
  const canMove = pinnedNodeOf(pod.spec) === null && serversIn(state).length > 1;
  return canMove ? withAlwaysFenced(pod) : pod;
}
