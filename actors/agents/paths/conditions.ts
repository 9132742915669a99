// Writes the outcome of the probes to this node's conditions.

import { conditionOf, withCondition } from '../../../cluster/objects/conditions.ts';
import { conditionFor, pathCondition } from '../../../cluster/objects/network/path-report.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Condition, Node } from '../../../cluster/objects/types.ts';
import type { Standing } from './standing.ts';

const unavailable = 'NetworkUnavailable',
  reasons = { True: 'Isolated', False: 'ProbesArrive' } as const;

/** `standing` is null if the node can't probe. Returns the same object if nothing changes. */
export function withPathConditions(node: Node, standing: Standing | null, wallMs: number): Node {
  const stored = node.status?.conditions,
    wanted: Condition[] = [];
  if (standing !== null) wanted.push(conditionFor(standing.report));
  else if (conditionOf(stored, pathCondition) !== null) {
    wanted.push({
      type: pathCondition,
      status: 'Unknown',
      reason: 'NotProbed',
      message: 'neither sends nor answers probes',
    });
  }
  // This condition brings the taint that keeps new pods away. Other programs may set it for their own reasons.
  if (standing !== null && standing.state !== 'available') {
    wanted.push({ type: unavailable, status: 'True', reason: reasons.True, message: 'no other node reaches its pods' });
  } else if (conditionOf(stored, unavailable)?.reason === reasons.True) {
    wanted.push({ type: unavailable, status: 'False', reason: reasons.False });
  }
  const now = rfc3339(wallMs);
  const conditions = wanted.reduce((all, next) => withCondition(all, { ...next, lastHeartbeatTime: now }, now), stored);
  return conditions === stored || conditions === undefined ? node : { ...node, status: { ...node.status, conditions } };
}
