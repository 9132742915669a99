// Finds services that no node can run, for their placement or its runtime. Deploying one could stop its old pod and start none.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at, numberAt } from '../../../../cluster/objects/fields.ts';
import { localProvisioner, selectedNodeAnnotation } from '../../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Node, PodSpec, PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { gpuObstacle } from './gpu-obstacle.ts';
import { findIn } from '../live/installed.ts';
import type { Manifest } from '../translate/context.ts';
import { claimsNamedBy } from '../translate/deployed.ts';
import { gpuPlacementOf } from '../translate/gpus.ts';
import type { Plan } from '../translate/translate.ts';
import { whyNeverRuns } from '../../../../actors/agents/pod/node-fit.ts';
import { runtimeMismatch, runtimeOf } from '../../../../actors/agents/pod/runtime-fit.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';

const namedNodesMax = 5;

/** Returns the refusals. The `unchanged` objects need no write, as far as is known. */
export function unplaceable(
  { units }: Plan,
  nodes: readonly KubeObject[],
  installed: readonly KubeObject[],
  unchanged: readonly Manifest[] = [],
): string[] {
  const refusals = units.flatMap(({ name, workload, gpuKey }) => {
    const template = at(workload, 'spec.template') as PodTemplateSpec;
    const { spec } = template;
    const obstacle = at(workload, 'spec.replicas') === 0 ? null : runtimeObstacle(spec, nodes as readonly Node[]);
    if (obstacle !== null) return `services.${name}: ${obstacle}`;
    // A driver's trouble mustn't hold up the deployment of the project's other services.
    const live = findIn(installed, workload);
    const staysAsItIs = unchanged.includes(workload) && sameContent(gpuPlacementOf(live), gpuPlacementOf(workload));
    const lack =
      gpuKey === undefined || staysAsItIs ? null : gpuObstacle(workload, nodes as readonly Node[], installed);
    if (lack !== null) return `services.${name}.${gpuKey}: ${lack}`;
    const crowding = replicaLimitObstacle(workload, units, nodes as readonly Node[]);
    if (crowding !== null && !(unchanged.includes(workload) && isLimitKept(live, workload)))
      return `services.${name}.deploy.placement.max_replicas_per_node: ${crowding}`;
    if (spec.affinity?.nodeAffinity === undefined) return [];
    const key = `services.${name}.deploy.placement`,
      verdicts = nodes.map((node) => ({ node: node.metadata.name, why: whyNeverRuns(template, node as Node) })),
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

const antiAffinityPath = 'spec.template.spec.affinity.podAntiAffinity';

/** The removal of a node mustn't hold up the deployment of the project's other services. */
const isLimitKept = (live: KubeObject | undefined, workload: Manifest): boolean =>
  [antiAffinityPath, 'spec.replicas'].every((path) => sameContent(at(live, path), at(workload, path)));

/** Why the nodes are too few for one replica on each. Nodes that are down count. */
function replicaLimitObstacle(workload: Manifest, units: Plan['units'], nodes: readonly Node[]): string | null {
  if (workload.kind !== 'Deployment' || at(workload, antiAffinityPath) === undefined) return null;
  // A replica with volumes of its own is a Deployment of its own.
  const replicas = units
    .filter((unit) => sameContent(at(unit.workload, 'spec.selector'), at(workload, 'spec.selector')))
    .reduce((sum, unit) => sum + (numberAt(unit.workload, 'spec.replicas') ?? 1), 0);
  const surges = replicas > 0 && Boolean(at(workload, 'spec.strategy.rollingUpdate.maxSurge'));
  const needed = replicas + Number(surges);
  const template = at(workload, 'spec.template') as PodTemplateSpec;
  const fitting = nodes.filter((node) => !isWitnessNode(node) && whyNeverRuns(template, node) === null).length;
  // If none fits, the limit isn't the cause.
  if (fitting === 0 || fitting >= needed) return null;
  const spare = surges ? ', with one for `order: start-first`' : '';
  return `it needs ${needed} nodes${spare}, and only ${fitting} can run it; lower the replicas, or remove the limit`;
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
