// Decides whether a memory shortage is the doing of the ingress's Traefik. Traefik is too critical to evict, but a
// restart frees what it holds for waiting visitors, and costs less than another project's database.

import { ingressLoadLimits } from '../../../cluster/limits/ingress-load.ts';
import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { isProxyPod } from '../../../cluster/objects/network/ingress-load.ts';
import type { PodContext } from '../pod/context.ts';
import { runningIn } from './memory-tracker.ts';
import type { MemoryTracker } from './memory-tracker.ts';

/** Traefik's pod, if it has grown more than any other pod, and by at least the `missingBytes`. */
export function swollenProxy(
  pods: readonly PodContext[],
  missingBytes: number,
  memory: Pick<MemoryTracker, 'growthOf' | 'grownWithin'>,
  nowWallMs: number,
): PodContext | null {
  const [largest] = pods
    .map((facts) => ({ facts, growth: memory.growthOf(facts) }))
    .sort((a, b) => b.growth.bytes - a.growth.bytes);
  if (largest === undefined || !isProxyPod(largest.facts.pod)) return null;
  const { facts, growth } = largest;
  if (growth.bytes < Math.max(missingBytes, ingressLoadLimits.restartGrowthBytesMin)) return null;
  // Traefik keeps its memory for minutes after a rush. A pod that is growing faster now is the likelier cause.
  const lately = (pod: PodContext): number => memory.grownWithin(pod, ingressLoadLimits.latelyMs);
  if (pods.some((pod) => lately(pod) > Math.max(lately(facts), ingressLoadLimits.restartGrowthBytesMin))) return null;
  // All of a new container's memory counts as growth, but the next Traefik would need the same to start.
  const isNew = runningIn(facts).some(({ startedAtMs }) => nowWallMs - startedAtMs < pressureLimits.newcomerMs);
  return isNew && !growth.isGrowing ? null : facts;
}
