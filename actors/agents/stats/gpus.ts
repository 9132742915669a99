// The use of this node's GPUs, by card and by container, as a page and as metrics.

import { objectKey } from '../../../cluster/ids.ts';
import { gpuUseLimits } from '../../../cluster/limits/gpu-use.ts';
import type { Family, Labels } from '../../../cluster/metrics.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { gpusOn, noGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { GpuCard } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { GpuProcess } from '../../../cluster/ports/gpu-use.ts';
import { totalBytes } from '../../../cluster/protocol/gpu-use.ts';
import type { CardSample, GpuHolding, NodeGpuUse } from '../../../cluster/protocol/gpu-use.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import type { PodContext } from '../pod/context.ts';
import { familiesOf, podLabels } from './snapshot.ts';
import type { Metric } from './snapshot.ts';

/** A node without GPUs calls `done` at once. */
export function measureGpus(
  { host, self, state }: PeerServices,
  pods: () => readonly PodContext[],
  done: (use: NodeGpuUse, cards: readonly GpuCard[]) => void,
): void {
  const port = host?.ports.gpuUse;
  if (host === undefined || port === undefined) return done({ cards: [] }, []);
  const node = get<Node>(state(), objectKey(resources.nodes, '', self.name));
  const { cards } = node === null ? noGpus : gpusOn(node);
  if (cards.length === 0) return done({ cards: [] }, cards);
  const op = host.expect('gpuUse', gpuUseLimits.answerMs, (sample) =>
    done({ cards: sample?.cards ?? [], holdings: sample?.processes && holdingsOf(sample.processes, pods()) }, cards),
  );
  port.measure(op, cards);
}

function holdingsOf(processes: readonly GpuProcess[], pods: readonly PodContext[]): GpuHolding[] {
  return pods.flatMap(({ pod, containers }) =>
    containers.flatMap(({ fact: { id, name, state } }) => {
      const own = state === 'running' ? processes.filter((each) => each.containers.includes(id)) : [];
      return [...Map.groupBy(own, ({ card }) => card)].map(([card, onCard]) => ({
        card,
        pod: pod.metadata.uid,
        container: name,
        bytes: totalBytes(onCard),
      }));
    }),
  );
}

/** The names and labels are those of cAdvisor's accelerator metrics. The cards' own series follow them. */
export function gpuMetrics(use: NodeGpuUse, cards: readonly GpuCard[], pods: readonly PodContext[]): Family[] {
  if (cards.length === 0) return [];
  const labelsOf = ({ vendor, model, id }: GpuCard): Labels => ({ acc_id: id, make: vendor, model });
  const ofCards = cards.map(
    (card) => [labelsOf(card), { ...card, ...use.cards.find(({ id }) => id === card.id) }] as const,
  );
  const ofContainers = (use.holdings ?? []).flatMap((holding) => {
    const card = cards.find(({ id }) => id === holding.card);
    const pod = pods.find((each) => each.pod.metadata.uid === holding.pod)?.pod;
    if (card === undefined || pod === undefined) return [];
    return [[{ ...labelsOf(card), container: holding.container, ...podLabels(pod) }, holding] as const];
  });
  return [...familiesOf(cardMetrics, ofCards), ...familiesOf(containerMetrics, ofContainers)];
}

const cardMetrics: readonly Metric<GpuCard & CardSample>[] = [
  ['machine_accelerator_duty_cycle', 'Percent of the time in which the GPU worked.', (card) => card.loadPercent],
  ['machine_accelerator_memory_used_bytes', 'GPU memory in use.', (card) => card.usedBytes],
  ['machine_accelerator_memory_total_bytes', 'Memory of the GPU.', (card) => card.memoryBytes],
];

const containerMetrics: readonly Metric<GpuHolding>[] = [
  ['container_accelerator_memory_used_bytes', 'GPU memory that its processes hold.', ({ bytes }) => bytes],
];
