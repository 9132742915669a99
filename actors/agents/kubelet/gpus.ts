// What the kubelet makes of its node's GPUs: the resources that it offers, who may have them, and who must wait.

import { gpuLimits } from '../../../cluster/limits/gpus.ts';
import { exclusiveGpuResource, sharedGpuResource, usesGpu } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { forbidsGpus } from '../../../cluster/objects/records/grants.ts';
import { needsGrantFor } from '../../../cluster/objects/records/nodes/gpu-fit.ts';
import { hasGpus, noGpus, nvidiaCardsOf, offersOwnCards } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { NodeGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import type { DeviceAccess, DeviceInventory } from '../../../cluster/ports/devices.ts';
import { deploymentNameOf } from '../../../cluster/state/volumes/exclusive-claims.ts';

/** After a restart, only the Node still knows the cards of a driver that doesn't answer, and that it once did. */
export function withHistory(found: NodeGpus, stored: NodeGpus): NodeGpus {
  const { nvidia } = found;
  if (nvidia === undefined || nvidia.state === 'ready') return found;
  const wasReady = stored.nvidia?.state === 'ready' || stored.nvidia?.wasReady;
  const version = stored.nvidia?.version;
  if (nvidia.version !== undefined || version === undefined) return { ...found, nvidia: { ...nvidia, wasReady } };
  const others = found.cards.filter(({ vendor }) => vendor !== 'nvidia');
  return { ...found, cards: [...nvidiaCardsOf(stored), ...others], nvidia: { ...nvidia, version, wasReady } };
}

/** What the Node offered for its `stored` GPUs goes to zero when they are gone. */
export function gpuOffers(gpus: NodeGpus, stored: NodeGpus): DeviceInventory {
  const shares = hasGpus(gpus) ? gpuLimits.shares : 0;
  const cards = offersOwnCards(gpus) ? nvidiaCardsOf(gpus).length : 0;
  const healthy = gpus.nvidia?.state === 'ready' ? cards : 0;
  const hasPlugin = gpus.nvidia?.plugin !== undefined;
  return {
    ...((shares > 0 || hasGpus(stored)) && { [sharedGpuResource]: { total: shares, healthy: shares } }),
    ...((cards > 0 || offersOwnCards(stored)) && !hasPlugin && { [exclusiveGpuResource]: { total: cards, healthy } }),
  };
}

/** The scheduler avoids this, but a pod can name its node. `labels` are those of its namespace. */
export function gpuRejection(
  pod: Pod,
  gpus: NodeGpus = noGpus,
  labels?: Readonly<Record<string, string>>,
): { reason: string; message: string } | null {
  if (!forbidsGpus(labels) || !needsGrantFor(pod, gpus)) return null;
  return { reason: 'GpuNotAllowed', message: "Its namespace is confined, and may not use this node's GPUs." };
}

const visibleVariable = 'NVIDIA_VISIBLE_DEVICES';

/** NVIDIA's runtime, which may be the engine's default, gives a container whatever its variable or its image's names. */
export const withCardsHidden = (spec: ContainerSpec): ContainerSpec => ({
  ...spec,
  env: [...spec.env.filter(({ name }) => name !== visibleVariable), { name: visibleVariable, value: 'void' }],
});

/** Whether a device plugin has chosen the container's cards. */
export const namesCards = ({ env }: DeviceAccess): boolean => env.some(({ name }) => name === visibleVariable);

/**
 * A rolling update creates a pod as soon as its predecessor begins to stop, even without a surge. The two must not need
 * the card's memory at once.
 */
export function awaitsGpuMemory(pod: Pod, others: readonly Pod[]): boolean {
  const deployment = usesGpu(pod) ? deploymentNameOf(pod) : null;
  if (deployment === null) return false;
  return others.some(
    (other) =>
      isTerminating(other) &&
      usesGpu(other) &&
      other.metadata.namespace === pod.metadata.namespace &&
      deploymentNameOf(other) === deployment,
  );
}
