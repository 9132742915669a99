// The GPUs of a simulated machine: two NVIDIA cards, whose driver can be late, upgraded or hung. Grants outlive the peer.

import { cardsToHold, cardsToShare } from '../../../cluster/objects/records/nodes/gpu-choice.ts';
import type { CardGrant } from '../../../cluster/objects/records/nodes/gpu-choice.ts';
import { lackOf } from '../../../cluster/objects/records/nodes/gpu-fit.ts';
import { exclusiveGpuResource, sharedGpuResource } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { noGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { DriverState, NodeGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { DeviceRequest, DevicesEvent } from '../../../cluster/ports/devices.ts';
import { hashText } from '../../../cluster/random.ts';

export interface SimGpus {
  readonly ids: readonly string[];
  state: DriverState;
  grants: readonly CardGrant[];
}

/** The other machines only count `nvidia.com/gpu`, as if someone had patched it into their Nodes. */
export const hasSimulatedCards = (node: string): boolean => /[13579]$/.test(node);

/** As on a real node, the name of a card is a UUID that no other node has. */
export function simulatedCardIds(node: string, count: number): string[] {
  const prefix = hashText(node).toString(16).padStart(8, '0');
  return Array.from({ length: count }, (_, index) => `GPU-${prefix}-0000-4000-8000-${String(index).padStart(12, '0')}`);
}

export function describeGpus({ ids, state }: Pick<SimGpus, 'ids' | 'state'>): NodeGpus {
  if (ids.length === 0) return noGpus;
  const cards = ids.map((id) => ({ vendor: 'nvidia', id, model: 'Simulated GPU', memoryBytes: 24 * 2 ** 30 }));
  return { ...noGpus, cards, nvidia: { state, version: 'simulated' } };
}

export const asksForGpus = ({ counts }: DeviceRequest): boolean =>
  sharedGpuResource in counts || exclusiveGpuResource in counts;

export function allocateGpus(gpus: SimGpus, request: DeviceRequest): DevicesEvent {
  const { pod, container, counts, gpu, livePods } = request;
  const lack = lackOf(gpu ?? { nvidia: 'all' }, describeGpus(gpus));
  if (lack !== null) return { type: 'failed', message: `this node has ${lack.what}` };
  const grants = gpus.grants.filter((grant) => livePods.includes(grant.pod));
  const cards = gpus.ids.map((id) => ({ id, usedBytes: 0 }));
  const ids =
    gpu === undefined
      ? cardsToHold(counts[exclusiveGpuResource] ?? 0, gpus.ids, grants, request)
      : cardsToShare(gpu.nvidia ?? 'all', cards, grants, request);
  if (typeof ids === 'string') return { type: 'failed', message: ids };
  const resource = gpu === undefined ? exclusiveGpuResource : sharedGpuResource;
  const others = grants.filter((grant) => grant.pod !== pod || grant.container !== container);
  gpus.grants = [...others, { pod, container, resource, ids }];
  const cdiDevices = ids.map((id) => `shoal.dev/gpu=${id}`);
  return { type: 'allocated', access: { devices: [], env: [], mounts: [], cdiDevices, annotations: {} } };
}
