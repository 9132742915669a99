// Finds services that no node can run, for their placement or its runtime. Deploying one could stop its old pod and start none.

import { at } from '../../../../cluster/objects/fields.ts';
import { localProvisioner, selectedNodeAnnotation } from '../../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Node, PodSpec } from '../../../../cluster/objects/types.ts';
import { claimsNamedBy } from '../translate/deployed.ts';
import type { Plan } from '../translate/translate.ts';
import { whyNeverRuns } from '../../../../actors/agents/pod/node-fit.ts';
import { runtimeMismatch, runtimeOf } from '../../../../actors/agents/pod/runtime-fit.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';

const namedNodesMax = 5;

/** Returns the refusals. */
export function unplaceable({ units }: Plan, nodes: readonly KubeObject[], installed: readonly KubeObject[]): string[] {
  const refusals = units.flatMap(({ name, workload }) => {
    const spec = at(workload, 'spec.template.spec') as PodSpec;
    const obstacle = at(workload, 'spec.replicas') === 0 ? null : runtimeObstacle(spec, nodes as readonly Node[]);
    if (obstacle !== null) return `services.${name}: ${obstacle}`;
    if (spec.affinity?.nodeAffinity === undefined) return [];
    const key = `services.${name}.deploy.placement`,
      verdicts = nodes.map((node) => ({ node: node.metadata.name, why: whyNeverRuns({ spec }, node as Node) })),
      fitting = verdicts.flatMap(({ node, why }) => (why === null ? node : []));
    if (fitting.length === 0) {
      const reasons = verdicts.slice(0, namedNodesMax).map(({ node, why }) => `${node} ${why}`);
      return `${key}: no node meets its constraints and those of the services it shares volumes with (${reasons.join('; ')}); see \`kubectl get nodes --show-labels\``;
    }
    return installed.flatMap((claim) => {
      const { name: volume, annotations } = claim.metadata,
        home = annotations?.[selectedNodeAnnotation];
      if (home === undefined || fitting.includes(home) || !claimsNamedBy(workload).includes(volume)) return [];
      return annotations?.['volume.kubernetes.io/storage-provisioner'] === localProvisioner
        ? `${key}: the volume ${volume} is on the node ${home}, and can't follow; allow that node, or move the data to a new volume with \`shoal compose data\``
        : [];
    });
  });
  return [...new Set(refusals)];
}

/** Why no node's runtime can run the pod. Null if one can, or if the cluster has no node for pods yet. */
export function runtimeObstacle(spec: PodSpec, nodes: readonly Node[]): string | null {
  const reasons = new Set<string>();
  for (const node of nodes.filter((each) => !isWitnessNode(each))) {
    const runtime = runtimeOf(node.status?.nodeInfo);
    const mismatch = runtimeMismatch(runtime, { spec }, undefined);
    if (mismatch === null) return null;
    reasons.add(`the ${runtime} runtime ${mismatch}`);
  }
  return reasons.size === 0 ? null : `no node can run it, because ${[...reasons].join(', and ')}`;
}
