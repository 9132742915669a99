// What the leader does about a node that is alive but fails one of its own checks. Unlike a silent node, it may well
// be serving its pods, and the check may be wrong, so nothing here may take an application down.

import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { failedChecksOf } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { isReplaceable } from '../../../cluster/objects/records/applications/outages.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { timingsOf } from '../../../cluster/state/nodes/timings.ts';
import { hasReadyReplicaElsewhere } from './last-replicas.ts';
import { serversIn } from '../../../cluster/state/nodes/servers.ts';

/** A fault of most nodes has a common cause, which moving pods would not escape. */
export function areMostNodesDown(state: State): boolean {
  const nodes = serversIn(state);
  return countNotReady(nodes) * 2 > nodes.length;
}

/** How many nodes are not ready. Memoized, because it is asked for each pod of each failed node. */
export const countNotReady = memoize(
  (nodes: readonly Node[]): number => nodes.filter((node) => !isReadyNode(node)).length,
);

/** The least time for which the pod's default tolerations last. A pod that never started has nothing to lose. */
export function checkGraceSeconds(state: State, pod: Pod, node: Node): number {
  const failed = failedChecksOf(node);
  if (failed.length === 0 || !hasStarted(pod)) return 0;
  return failed.includes('engine') ? timingsOf(state).restartGraceSeconds : failoverLimits.failedCheckGraceSeconds;
}

const hasStarted = ({ status }: Pod): boolean =>
  (status?.containerStatuses ?? []).some(
    ({ state, lastState }) => state?.waiting === undefined || lastState?.terminated !== undefined,
  );

/** The pods to take out of their Services while they wait out that grace. The last ready replica always stays. */
export function podsInDoubt(state: State, node: Node): readonly Pod[] {
  const failed = failedChecksOf(node);
  const mayBeDead = failed.includes('engine') || failed.includes('network');
  if (!mayBeDead && !failed.includes('disk')) return [];
  if (areMostNodesDown(state)) return [];
  // The replicas of a database aren't interchangeable, and its volume may be on a disk that works.
  return podsOnNode(state, node.metadata.name).filter(
    (pod) => (mayBeDead || isReplaceable(pod)) && hasReadyReplicaElsewhere(state, pod),
  );
}
