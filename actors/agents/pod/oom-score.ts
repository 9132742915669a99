// Ranks containers for the kernel's OOM killer by QoS class, with Kubernetes' values.

import { memoryBytes } from '../../../cluster/objects/quantity.ts';
import type { Container, Pod } from '../../../cluster/objects/types.ts';
import { roleOf } from './context.ts';
import { unclaimedShare } from './resize.ts';

const guaranteed = -997,
  bestEffort = 1000;
const nodeCriticalPriority = 2_000_001_000;

export function oomScoreAdj(pod: Pod, container: Container, nodeMemoryBytes: number): number {
  const qosClass = pod.status?.qosClass ?? 'BestEffort';
  if (qosClass === 'Guaranteed' || (pod.spec.priority ?? 0) >= nodeCriticalPriority) return guaranteed;
  if (qosClass === 'BestEffort') return bestEffort;
  const requested = ({ resources }: Container): number => memoryBytes(resources?.requests);
  // A sidecar must not be killed before all the containers that it serves.
  const floor = roleOf(pod, container.name) === 'sidecar' ? Math.min(...pod.spec.containers.map(requested)) : 0;
  const share = Math.floor(
    (1000 * (Math.max(floor, requested(container)) + unclaimedShare(pod, memoryBytes))) / Math.max(1, nodeMemoryBytes),
  );
  return Math.min(bestEffort - 1, Math.max(1000 + guaranteed, 1000 - share));
}
