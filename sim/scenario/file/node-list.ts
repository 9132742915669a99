// The value of `shoal rehearse --nodes`: a number, or a file of Node objects as `kubectl get nodes -o yaml` prints it.

import { z } from 'zod';
import { isOutageKey } from '../../../cluster/objects/records/applications/outages.ts';
import { taintUnschedulable } from '../../../actors/leader/node/lifecycle.ts';
import { check } from './read.ts';
import { collectManifests } from './manifests.ts';
import type { Manifest } from './manifests.ts';
import { nodeGroup } from './nodes.ts';
import type { ScenarioInput } from './schema.ts';
import { objectName, quantity } from './values.ts';

const { labels, taints } = nodeGroup.shape;

const nodeObject = z.object({
  kind: z.literal('Node'),
  metadata: z.object({ name: objectName, labels }),
  spec: z.object({ taints: z.array(z.object(taints.unwrap().element.shape)).default([]) }).prefault({}),
  status: z.object({ allocatable: z.object({ cpu: quantity, memory: quantity }).catchall(quantity) }),
});

export function readNodeList(given: string): ScenarioInput['nodes'] {
  if (/^\d+$/.test(given)) return [{ count: Number(given) }];
  return nodeGroupsOf(collectManifests([given], '.', () => '--nodes'));
}

export function nodeGroupsOf(manifests: readonly Manifest[]): ScenarioInput['nodes'] {
  return manifests.map(({ object, locate }) => {
    const { metadata, spec, status } = check(object, nodeObject, locate);
    const { cpu, memory, pods = '110', ...resources } = status.allocatable;
    return {
      ...metadata,
      cpu,
      memory,
      resources,
      pods: Number(pods),
      taints: spec.taints.filter(({ key }) => !isOutageKey(key) && key !== taintUnschedulable),
    };
  });
}
