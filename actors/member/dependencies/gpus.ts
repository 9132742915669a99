// Whether a pod depends on its node because no other has the GPU that it needs.

import { gpuLackFor } from '../../../cluster/objects/records/nodes/gpu-fit.ts';
import { exclusiveGpuResource, gpuRequestOf } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { matchesNodeAffinity } from '../../../cluster/objects/kinds/node-affinity.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { serversIn } from '../../../cluster/state/nodes/servers.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Cause } from './pods.ts';

/** Null if the pod needs no GPU, or another node has a suitable one, whether that has room or not. */
export function gpuDependency(state: State, pod: Pod): Cause | null {
  const { shared, beside, isExclusive } = gpuRequestOf(pod);
  if (shared.size + beside.size === 0 && !isExclusive) return null;
  const others = serversIn(state).filter(
    (node) => node.metadata.name !== pod.spec.nodeName && matchesNodeAffinity(pod.spec, node),
  );
  // Without such a node, the GPU isn't what keeps the pod.
  if (others.length === 0) return null;
  let ailing: Cause | null = null;
  for (const node of others) {
    if (isExclusive && !offersWholeCards(node)) continue;
    const lack = gpuLackFor(pod, node);
    if (lack === null) return null;
    if (!lack.isPassing) continue;
    const { name } = node.metadata;
    ailing ??= { why: `${name} has ${lack.what}`, fix: `Repair the GPU of ${name}.`, isChosen: false };
  }
  const whose = shared.size === 0 && !isExclusive ? 'a service with the same volume needs' : 'it needs';
  const fix = 'Add a node with such a GPU with `shoal add`.';
  return ailing ?? { why: `no other node has the GPU that ${whose}`, fix, isChosen: true };
}

const offersWholeCards = ({ status }: Node): boolean =>
  (quantityValue(String(status?.capacity?.[exclusiveGpuResource] ?? 0)) ?? 0) > 0;
