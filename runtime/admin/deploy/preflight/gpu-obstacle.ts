// Says why a service can't get its GPU. Its update stops the old pod first, so a driver that is only in trouble counts too.

import { misfitsOf } from '../../../../actors/agents/pod/node-fit.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { gpuLackFor } from '../../../../cluster/objects/records/nodes/gpu-fit.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';
import { wantsNoPods } from '../../../../cluster/objects/records/projects/servers.ts';
import type { KubeObject, Node, PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { homeOf } from '../live/installed.ts';
import type { Manifest } from '../translate/context.ts';
import { claimsNamedBy } from '../translate/deployed.ts';

const namedNodesMax = 5;

/** Null if a node that the service may run on has its GPU, or if something else keeps it off all nodes. */
export function gpuObstacle(
  workload: Manifest,
  nodes: readonly Node[],
  installed: readonly KubeObject[],
): string | null {
  if (wantsNoPods(workload)) return null;
  const template = at(workload, 'spec.template') as PodTemplateSpec;
  const withoutGpu = {
    spec: { ...template.spec, containers: template.spec.containers.map(({ resources: _, ...rest }) => rest) },
  };
  const allowed = nodes.filter(
    (node) => !isWitnessNode(node) && misfitsOf(withoutGpu, node).every(({ isPassing }) => isPassing),
  );
  const lacks = allowed.map((node) => ({ node: node.metadata.name, lack: gpuLackFor(template, node) }));
  if (lacks.length > 0 && lacks.every(({ lack }) => lack !== null)) {
    const reasons = lacks.slice(0, namedNodesMax).map(({ node, lack }) => `${node} has ${lack?.what}`);
    return `no node that it may run on has the GPU (${reasons.join('; ')}); see \`shoal status\``;
  }
  for (const claim of installed.filter(({ metadata }) => claimsNamedBy(workload).includes(metadata.name))) {
    const { node, lack } = lacks.find((each) => homeOf(claim).includes(each.node)) ?? {};
    if (!lack) continue;
    const fix = lack.isPassing ? 'see `shoal status`' : 'move the data to a new volume with `shoal compose data`';
    return `the volume ${claim.metadata.name} can't leave the node ${node}, which has ${lack.what}; ${fix}`;
  }
  return null;
}
