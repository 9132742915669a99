// A lost pod's object normally stays until its node returns, beside its replacement. After a mass failure, a state
// near its limit has no room for both.

import { failoverLimits } from '../../limits/failover.ts';
import { resources } from '../../objects/objects.ts';
import { isReplaceable } from '../../objects/records/applications/outages.ts';
import { fenceLeaseKey } from '../../objects/records/nodes/fencing.ts';
import type { Node, Pod } from '../../objects/types.ts';
import { stateBytes, stateLimit } from '../capacity.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';
import { conditionOf } from '../../objects/conditions.ts';
import { objectKey } from '../../ids.ts';

/** Whether this terminating pod's object goes without its node's word. A node that returns stops the pod anyway. */
export function makesRoom(state: State, pod: Pod): boolean {
  if (!isCrowded(state) || !isReplaceable(pod)) return false;
  const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
  const isSilent = conditionOf(node?.status?.conditions, 'Ready')?.status === 'Unknown';
  return isSilent && get(state, fenceLeaseKey(pod.metadata.uid)) === null;
}

export const isCrowded = (state: State): boolean => isFullerThan(state, failoverLimits.crowdedStateShare);

/** Whether replacements are using up the reserve for healing, so that the pods they replace can't wait for them. */
export const isHealingOnReserve = (state: State): boolean => isFullerThan(state, 1);

const isFullerThan = (state: State, share: number): boolean =>
  state.objects.count(resources.pods) > failoverLimits.reservedPodsMax &&
  stateBytes(state) > share * (stateLimit(state) ?? Infinity);
