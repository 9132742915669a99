// Keeps a confined namespace from GPUs until an administrator allows them, because sharers can exhaust each other's
// GPU memory.

import { exclusiveGpuResource, gpuRequestOf } from '../../objects/kinds/gpu-requests.ts';
import type { GpuPod } from '../../objects/kinds/gpu-requests.ts';
import { podTemplateOf } from '../../objects/kinds/pod-images.ts';
import { resources } from '../../objects/objects.ts';
import { forbidsGpus, gpusAllowedLabel } from '../../objects/records/grants.ts';
import { gpusOn, offersOwnCards } from '../../objects/records/nodes/gpus.ts';
import type { KubeObject, Node } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { namespaceNamed } from '../../state/projects/previews.ts';
import { list } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

/** As with the rest of confinement, stored objects can still be scaled and deleted, and revisions restored. */
export function checkGpuGrant(write: Admission): Problem | null {
  const { object, old, writing } = write;
  const { state, route } = writing;
  if (object === null || object.kind === 'ReplicaSet' || route.subresource === 'status') return null;
  if (!forbidsGpus(namespaceNamed(state, route.namespace)?.metadata.labels)) return null;
  const nodes = (): readonly Node[] => list<Node>(state, resources.nodes);
  if (!needsGpuGrant(object, nodes) || (old !== null && needsGpuGrant(old, nodes))) return null;
  return denied(
    write,
    `namespace ${route.namespace} is confined, and may not use GPUs; ` +
      'an administrator can allow them with `shoal access grant NAME --gpus`',
  );
}

export const allowsGpus = (namespace: KubeObject | null): boolean =>
  namespace?.metadata.labels?.[gpusAllowedLabel] === 'true';

/** False if some node would run it without one. The scheduler and the kubelet keep it from the others. */
export function needsGpuGrant(object: KubeObject, nodes: () => readonly Node[]): boolean {
  const template = podTemplateOf(object);
  if (template?.spec?.containers === undefined) return false;
  const { shared, isExclusive } = gpuRequestOf(template as GpuPod);
  return shared.size > 0 || (isExclusive && !nodes().some(offersCardsToAll));
}

function offersCardsToAll(node: Node): boolean {
  const isOffered = Number(node.status?.capacity?.[exclusiveGpuResource] ?? 0) > 0;
  return isOffered && !offersOwnCards(gpusOn(node));
}
