// Computes the pause before a deployed service's last pod is stopped for replacement. During the pause, every node
// starts making new connections to the service wait for the replacement.

import { handoverLimits } from '../../../cluster/limits/handover.ts';
import type { PodDependencies } from './dependencies.ts';

/**
 * How long to wait before stopping the pod, on top of its grace period. A pod whose containers all sleep in their
 * preStop hooks needs no pause.
 */
export function handoverPauseMs(deps: PodDependencies): number {
  if (deps.facts.removed || deps.isHandingOver?.() !== true) return 0;
  const sleeps = deps.facts.pod.spec.containers.every(({ lifecycle }) => lifecycle?.preStop?.sleep !== undefined);
  return sleeps ? 0 : handoverLimits.pauseMs;
}
