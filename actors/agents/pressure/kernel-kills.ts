// Finds pods that allocate memory faster than eviction can react, so that the kernel kills them. Restarted in place,
// they would run the node out of memory again and again.

import { kubeletLimits } from '../../../cluster/limits/kubelet.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import type { PodContext } from '../pod/context.ts';
import { isCritical } from './conditions.ts';
import type { Victim } from './victims.ts';

/**
 * The pods to evict because a container was OOM-killed soon after a restart. Only ReplicaSet pods qualify, since they
 * can start elsewhere.
 */
export function killedByKernel(pods: readonly PodContext[], nowWallMs: number): Victim[] {
  return pods.flatMap(({ pod, containers }): Victim[] => {
    const killed = containers.find(({ fact }) => ranNodeOut(fact, nowWallMs));
    if (killed === undefined || isCritical(pod) || controllerOf(pod)?.kind !== 'ReplicaSet') return [];
    const message = `The node was low on resource: memory. The kernel killed container ${killed.fact.name}, which has no memory limit.`;
    return [
      { pod, verdict: { reason: 'Evicted', message, disruption: true, isCulprit: true, memoryCause: 'DoesNotFit' } },
    ];
  });
}

/** OOM kills older than this are ignored, because they say nothing about the node's memory now. */
const recentMs = 10_000;

function ranNodeOut(fact: ContainerFact, nowWallMs: number): boolean {
  // Skip a container with a memory limit: it most likely hit its own limit, and would do so on any node.
  if (!fact.oomKilled || fact.resources?.memoryLimitBytes !== 0) return false;
  if (fact.attempt === 0 || nowWallMs - fact.finishedAtMs > recentMs) return false;
  return fact.finishedAtMs - fact.startedAtMs < kubeletLimits.containerBackoffResetMs;
}
