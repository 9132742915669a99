// A Node without a peer, as from KWOK or virtual-kubelet, shows that it is alive the way a kubelet does.

import { nodeLeaseNamespace } from '../../../cluster/api/verbs/nodelease.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { splitKey } from '../../../cluster/ids.ts';
import type { Change } from '../../../cluster/objects/commands.ts';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';

/** Whether the change renews the Lease or the Ready heartbeat of the Node that has the object's name. */
export function isRenewal({ type, key, object, previous }: Change): boolean {
  const { resource, namespace } = splitKey(key);
  if (type === 'DELETED') return false;
  if (resource === resources.leases) {
    return namespace === nodeLeaseNamespace && textAt(object, 'spec.renewTime') !== textAt(previous, 'spec.renewTime');
  }
  if (resource !== resources.nodes || previous === null) return false;
  const [now, before] = [object, previous].map((node: Node) => conditionOf(node.status?.conditions, 'Ready'));
  // Unknown is written by the leader, not by the node.
  return now?.status !== 'Unknown' && !sameContent(now, before);
}
