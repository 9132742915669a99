// Containers outlive a peer that stops for an upgrade. Marking the last ready replica of an application as not ready
// would take it out of its Service and DNS for no gain, so after an announced stop it stays ready for a while.

import { objectKey, splitKey } from '../../../cluster/ids.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { conditionOf, isReady } from '../../../cluster/objects/conditions.ts';
import { failedChecksOf } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { isRestarting } from '../../../cluster/objects/records/applications/outages.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { isAhead, parseTime } from '../../../cluster/objects/values/time.ts';
import { matchesLabels } from '../../../cluster/objects/selector.ts';
import type { Node, Pod, Service } from '../../../cluster/objects/types.ts';
import { dependents, get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { servicesSelecting } from '../../../cluster/state/selecting.ts';

/** How much longer the last replicas on this silent node stay ready. */
export function trustedForMs(node: Node, nowWallMs: number): number {
  if (!isRestarting(node)) return 0;
  const ready = conditionOf(node.status?.conditions, 'Ready');
  const sinceMs = ready?.status === 'Unknown' ? (parseTime(ready.lastTransitionTime) ?? 0) : nowWallMs;
  return isAhead(sinceMs, nowWallMs) ? 0 : Math.max(0, sinceMs + failoverLimits.kubernetesNodeGraceMs - nowWallMs);
}

/**
 * Whether the pod has a ready replica on another node, and every Service that selects the pod also selects such a
 * replica. A database's standby, for example, doesn't back the primary's Service.
 */
export function isServedElsewhere(state: State, pod: Pod): boolean {
  if (!hasReadyReplicaElsewhere(state, pod)) return false;
  const selects = ({ spec }: Service, { metadata }: Pod): boolean => matchesLabels(spec.selector, metadata.labels);
  return servicesSelecting(state, pod).every((service) =>
    hasReadyReplicaElsewhere(state, pod, (other) => selects(service, other)),
  );
}

export function hasReadyReplicaElsewhere(state: State, pod: Pod, counts = (_: Pod): boolean => true): boolean {
  return dependents(state, controllerOf(pod)?.uid ?? '').some(({ key, object }) => {
    if (splitKey(key).resource !== resources.pods) return false;
    const other = object as Pod;
    if (other.spec.nodeName === pod.spec.nodeName || !isActive(other) || !isReady(other) || !counts(other))
      return false;
    const node = get<Node>(state, objectKey(resources.nodes, '', other.spec.nodeName ?? ''));
    return node === null || failedChecksOf(node).length === 0;
  });
}
