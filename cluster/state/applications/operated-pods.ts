// Decides which pods keep Kubernetes' slower failover timings: those of controllers that Shoal doesn't know. An
// operator may take a pod's unreadiness or eviction as proof that the pod has stopped, and promote another replica.
// That is safe only after Kubernetes' delays.

import { failoverLimits } from '../../limits/failover.ts';
import { shoalKey } from '../../objects/keys.ts';
import { isBuiltIn } from '../../objects/kinds/applications.ts';
import type { KubeObject, Pod } from '../../objects/types.ts';
import { applicationOf, findController, workloadOf } from './applications.ts';
import type { State } from '../state.ts';
import type { Timings } from '../nodes/timings.ts';

/** Whether the pod's topmost controller is an operator's resource, and no annotation asks for fast failover. */
export function keepsKubernetesTimings(state: State, pod: Pod): boolean {
  const application = applicationOf(state, pod);
  if (isBuiltIn(application)) return false;
  const owners = [workloadOf(state, pod), application].map((each) => findController(state, each));
  return ![pod, ...owners].some(asksForFastFailover);
}

export const asksForFastFailover = (object: KubeObject | null): boolean =>
  object?.metadata.annotations?.[shoalKey('fast-failover')] === 'true';

/** How much longer Kubernetes would take than this cluster to notice an unreachable node. */
export const kubernetesLagMs = ({ nodeGraceSeconds }: Timings): number =>
  Math.max(0, failoverLimits.kubernetesNodeGraceMs - nodeGraceSeconds * 1000);
