// Keeps a service that is new on the host's network off the internet, unless its file asks for that.

import { whyNeverRuns } from '../../../../actors/agents/pod/node-fit.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { publicAddressOf } from '../../../../cluster/objects/network/node-exposure.ts';
import type { PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { workloadsIn } from '../live/installed.ts';
import type { Request } from '../request.ts';
import type { ClusterFacts } from '../surroundings.ts';
import { objectName } from '../translate/context.ts';
import { containerNamed } from '../translate/inputs.ts';
import { hookOwnerOf } from '../translate/project.ts';
import type { Unit } from '../translate/workload.ts';

export interface HostNetworkCheck {
  readonly units: readonly Unit[];
  /** Each service as it was last deployed. */
  readonly before: readonly Unit[];
  readonly facts: Pick<ClusterFacts, 'installed' | 'nodes' | 'hasPublicNode'>;
}

export const isOnHost = (workload: unknown): boolean => at(workload, 'spec.template.spec.hostNetwork') === true;

/** The command of `compose run` isn't deployed, and a hook has no `x-shoal` of its own, so neither is checked. */
export function hostNetworkFindings(
  { project, oneOff }: Pick<Request, 'project' | 'oneOff'>,
  { units, before, facts }: HostNetworkCheck,
): { refusals: string[]; warnings: string[] } {
  const known = [...before.map(({ workload }) => workload), ...workloadsIn(facts.installed)].filter(isOnHost);
  const refusals: string[] = [];
  const warnings: string[] = [];
  for (const [name, service] of Object.entries(project.services)) {
    if (name === oneOff || hookOwnerOf(service) !== undefined || at(service['x-shoal'], 'public') === true) continue;
    const label = objectName(name);
    const workload = units.find((unit) => unit.name === label)?.workload;
    if (!isOnHost(workload) || known.some((each) => containerNamed(each, label) !== undefined)) continue;
    const template = at(workload, 'spec.template') as PodTemplateSpec;
    const node = facts.nodes.find((each) => publicAddressOf(each) !== null && whyNeverRuns(template, each) === null);
    const open = `services.${name}.network_mode: whatever it listens on would be open to the internet`;
    const accept = 'or accept this with `x-shoal: {public: true}`';
    if (node !== undefined)
      refusals.push(
        `${open} at ${publicAddressOf(node)} on ${node.metadata.name}, unless that host's firewall blocks it; ` +
          `publish \`ports\` instead, keep it on private nodes with deploy.placement, ${accept}`,
      );
    if (facts.nodes.length > 0) continue;
    // The user may not list the nodes, so the placement can't be judged. An older cluster tells nothing of them.
    if (facts.hasPublicNode === true)
      refusals.push(
        `${open} on a node with a public address, and this cluster has one; publish \`ports\` instead, ${accept}`,
      );
    if (facts.hasPublicNode === undefined)
      warnings.push(`${open} if its node has a public address; publish \`ports\` instead, ${accept}`);
  }
  return { refusals, warnings };
}
