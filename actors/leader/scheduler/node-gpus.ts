// Keeps a pod to the nodes that have its GPU, and keeps sharers and holders of a card apart.

import { forbidsGpus } from '../../../cluster/objects/records/grants.ts';
import { cardCountOf, gpuLackFor, needsGrantFor } from '../../../cluster/objects/records/nodes/gpu-fit.ts';
import {
  concernsGpus,
  exclusiveGpuResource,
  gpuRequestOf,
  heldCardsOf,
} from '../../../cluster/objects/kinds/gpu-requests.ts';
import type { GpuNeed } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { gpusOn, nodeGpusAnnotation, nvidiaCardsOf } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { sum } from '../../../cluster/sum.ts';
import { content } from './plugin.ts';
import type { Filter } from './plugin.ts';
import type { ClusterView, NodeView } from './view.ts';

type Wanted = NonNullable<GpuNeed['nvidia']>;

const annotationOf = ({ metadata }: Node): string | undefined => metadata.annotations?.[nodeGpusAnnotation];

const lacksGrant = ({ metadata }: Pod, { namespaces }: ClusterView): boolean =>
  forbidsGpus(namespaces.get(metadata.namespace ?? ''));

export const nodeGpusFilter: Filter = {
  name: 'NodeGpus',
  room: true,
  cacheKey({ pod, request }, view) {
    if (!concernsGpus(pod)) return null;
    const { shared, beside } = gpuRequestOf(pod);
    return [[...shared], [...beside], heldCardsOf(request), lacksGrant(pod, view)];
  },
  helpedBy: (event) =>
    event.type === 'roomFreed' ||
    event.type === 'namespaceChanged' ||
    (event.type === 'nodeUpdated' && annotationOf(event.node) !== annotationOf(event.before)),
  prepare({ pod, request }, view) {
    if (!concernsGpus(pod)) return null;
    const wanted = sharedCardsOf(pod);
    const toHold = heldCardsOf(request);
    const isForbidden = lacksGrant(pod, view);
    return (node) => {
      if (isForbidden && needsGrantFor(pod, gpusOn(node.node)))
        return ['node(s) had GPUs that the namespace may not use'];
      const lack = gpuLackFor(pod, node.node);
      return lack === null ? conflictsOn(node, wanted, toHold) : [`node(s) had ${lack.what}`];
    };
  },
};

const sharedCardsOf = (pod: Pod): Wanted[] =>
  [...gpuRequestOf(pod).shared.values()].flatMap(({ nvidia }) => (nvidia === undefined ? [] : [nvidia]));

/** Only the node knows which card each pod has, so this assumes the worst. */
function conflictsOn(node: NodeView, wanted: readonly Wanted[], toHold: number): readonly string[] {
  const gpus = gpusOn(node.node);
  if (gpus.nvidia === undefined || gpus.nvidia.plugin === 'slices') return content;
  const cards = nvidiaCardsOf(gpus).length;
  const held = toHold + (node.used.others.get(exclusiveGpuResource) ?? 0) / 1000;
  if (held === 0) return content;
  const isOpen = (each: Wanted): boolean => typeof each !== 'object' && cardCountOf(each) <= cards - held;
  if (!wanted.every(isOpen)) return ['node(s) had their GPUs held by a pod'];
  // Too few cards is for NodeResourcesFit to say.
  if (toHold === 0 || held > cards) return content;
  const shared = node.pods.flatMap(({ pod }) => sharedCardsOf(pod));
  const occupied = sum(shared.map((each) => (typeof each === 'number' ? each : cards)));
  return held + occupied > cards ? ['node(s) had their GPUs in use by sharers'] : content;
}
