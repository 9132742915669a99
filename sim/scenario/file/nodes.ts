// Node groups, and the nodes that they stand for.

import { volumeCopiesLabel } from '../../../cluster/objects/kinds/replicated-class.ts';
import { z } from 'zod';
import { quantityMilli, quantityValue } from '../../../cluster/objects/quantity.ts';
import type { KubeObject, Taint } from '../../../cluster/objects/types.ts';
import type { NodeCapacity } from '../../../actors/core/services.ts';
import { gpuLimits } from '../../../cluster/limits/gpus.ts';
import { exclusiveGpuResource, sharedGpuResource } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { nodeGpusAnnotation } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { NodeGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import { describeGpus, simulatedCardIds } from '../../world/ports/gpus.ts';
import { scenarioLimits } from '../limits.ts';
import { labelKey, labelValue, objectName, quantity } from './values.ts';
import { witnessLabel } from '../../../cluster/objects/records/nodes/witness.ts';
import { workerLabel } from '../../../cluster/objects/records/nodes/workers.ts';
import { forbiddenLabels } from '../../../cluster/api/admission/noderestriction.ts';

export const zoneLabel = 'topology.kubernetes.io/zone';
export const hostnameLabel = 'kubernetes.io/hostname';

const taint = z.strictObject({
  key: labelKey,
  value: labelValue.exactOptional(),
  effect: z.enum(['NoSchedule', 'PreferNoSchedule', 'NoExecute']),
});

const extendedResource = labelKey.refine(
  (name) => !['cpu', 'memory', 'pods'].includes(name),
  'set this on the group itself, not under resources',
);

export const nodeGroup = z.strictObject({
  name: objectName.max(63).default('node').describe('With a count, the nodes are named NAME-1, NAME-2 and so on.'),
  count: z.int().min(1).max(scenarioLimits.groupNodesMax).optional(),
  cpu: quantity.prefault(4),
  memory: quantity.prefault('8Gi'),
  pods: z.int().min(1).default(110),
  resources: z.record(extendedResource, quantity).default({}).describe('Further resources, such as nvidia.com/gpu.'),
  gpus: z
    .strictObject({ nvidia: z.int().min(0).max(gpuLimits.listedMax).default(0), dri: z.boolean().default(false) })
    .optional()
    .describe('GPUs that services can share: a number of NVIDIA cards, and whether there are /dev/dri and /dev/kfd.'),
  zones: z.array(labelValue.min(1)).default([]).describe('The nodes are assigned to these zones in turn.'),
  labels: z.record(labelKey, labelValue).default({}),
  taints: z.array(taint).default([]),
});

/** A group in a scenario's first `nodes`. Only the nodes that a scenario begins with can be witnesses. */
export const firstNodeGroup = nodeGroup.extend({
  witness: z.boolean().optional().describe('The nodes vote, but hold no pods or volumes.'),
});

export type NodeGroup = z.output<typeof firstNodeGroup>;

export interface ScenarioNode {
  readonly name: string;
  readonly group: string;
  readonly capacity: NodeCapacity;
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
  readonly unschedulable?: boolean;
  readonly gpus?: NodeGpus | undefined;
}

export function expandNodes(groups: readonly NodeGroup[]): ScenarioNode[] {
  return groups.flatMap((group) => {
    const capacity = capacityOf({
      ...offersOf(group),
      ...group.resources,
      cpu: group.cpu,
      memory: group.memory,
      pods: `${group.pods}`,
    });
    return Array.from({ length: group.count ?? 1 }, (_, i) => {
      const name = group.count === undefined ? group.name : `${group.name}-${i + 1}`;
      const zone = group.zones[i % group.zones.length];
      const labels = {
        [hostnameLabel]: name,
        ...group.labels,
        ...(zone === undefined ? {} : { [zoneLabel]: zone }),
        ...(group.witness && { [witnessLabel]: 'true' }),
      };
      return {
        name,
        group: group.name,
        capacity,
        labels,
        taints: group.taints,
        ...(group.gpus && { gpus: gpusOf(name, group.gpus) }),
      };
    });
  });
}

function offersOf({ gpus }: NodeGroup): Record<string, string> {
  if (gpus === undefined) return {};
  return {
    [sharedGpuResource]: `${gpuLimits.shares}`,
    ...(gpus.nvidia > 0 && { [exclusiveGpuResource]: `${gpus.nvidia}` }),
  };
}

function gpusOf(node: string, { nvidia, dri }: NonNullable<NodeGroup['gpus']>): NodeGpus {
  const files = dri ? ['/dev/dri/card0', '/dev/dri/renderD128', '/dev/kfd'] : [];
  return { ...describeGpus({ ids: simulatedCardIds(node, nvidia), state: 'ready' }), files };
}

/** The annotation through which the scheduler knows a node's GPUs. */
export const gpuAnnotationsOf = ({ gpus }: ScenarioNode): Record<string, string> =>
  gpus === undefined ? {} : { [nodeGpusAnnotation]: JSON.stringify(gpus) };

export function capacityOf(resources: Readonly<Record<string, string>>): NodeCapacity {
  const { cpu = '0', memory = '0', pods = '110', 'ephemeral-storage': storage = '100Gi', ...extended } = resources;
  return {
    cpuMilli: quantityMilli(cpu) ?? 0,
    memoryBytes: quantityValue(memory) ?? 0,
    pods: quantityValue(pods) ?? 0,
    ephemeralStorageBytes: quantityValue(storage) ?? 0,
    extended,
  };
}

export const isWorker = ({ labels }: ScenarioNode): boolean => labels[workerLabel] === 'true';

export const isWitness = ({ labels }: ScenarioNode): boolean => labels[witnessLabel] === 'true';

export const membersOf = (nodes: readonly ScenarioNode[]): ScenarioNode[] => nodes.filter((node) => !isWorker(node));

/** The labels of a worker that only an administrator may set. */
export function reservedLabels(node: ScenarioNode): Readonly<Record<string, string>> {
  const keys = isWorker(node) ? forbiddenLabels({ metadata: { labels: node.labels } } as KubeObject, null) : [];
  return Object.fromEntries(
    Object.entries(node.labels).filter(([key]) => keys.includes(key) || key === volumeCopiesLabel),
  );
}

/** Makes workers of the last `count` nodes. */
export const withWorkers = (nodes: readonly ScenarioNode[], count: number): ScenarioNode[] =>
  nodes.map((node, at) =>
    at < nodes.length - count ? node : { ...node, labels: { ...node.labels, [workerLabel]: 'true' } },
  );

export const zoneOf = (node: ScenarioNode): string | undefined => node.labels[zoneLabel];

export const zonesOf = (nodes: readonly ScenarioNode[]): string[] =>
  [...new Set(nodes.flatMap((node) => zoneOf(node) ?? []))].sort();
