// Refuses a workload that asks for far more pods than the nodes can hold. It is a typo, and would take hours to run.

import { numberAt } from '../../../cluster/objects/fields.ts';
import { BadInput } from '../../world/artefact.ts';
import { scenarioLimits } from '../limits.ts';
import type { Manifest } from './manifests.ts';
import type { ScenarioNode } from './nodes.ts';

/** The field that says how many pods run at once, by kind. */
const countFields = new Map([
  ['Deployment', 'spec.replicas'],
  ['ReplicaSet', 'spec.replicas'],
  ['StatefulSet', 'spec.replicas'],
  ['ReplicationController', 'spec.replicas'],
  ['HorizontalPodAutoscaler', 'spec.minReplicas'],
  ['Job', 'spec.parallelism'],
  ['CronJob', 'spec.jobTemplate.spec.parallelism'],
]);

export function checkSize(nodes: readonly ScenarioNode[], { object, locate }: Manifest): void {
  const field = countFields.get(object.kind);
  if (field === undefined) return;
  const wanted = numberAt(object, field) ?? 0;
  const room = nodes.reduce((sum, { capacity }) => sum + Number(capacity.pods), 0);
  if (wanted <= room + scenarioLimits.surplusPodsMax) return;
  throw new BadInput(
    `${locate(field.split('.'))}: ${wanted} pods are too many to simulate on nodes that hold ${room}; ` +
      'lower it, add nodes, or try `shoal lab`',
  );
}
