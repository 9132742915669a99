// What a project's first deployment says about its neighbours.

import { closeNewProjectsKey, isClosed } from '../../../cluster/objects/network/closed-namespace.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { DeployFacts } from '../../../cluster/state/projects/deploy-facts.ts';

/** Takes the namespace that was just created, and the facts from before that. Null if there is nothing to say. */
export function closingNote(namespace: KubeObject, { suggestsClosing }: DeployFacts): string | null {
  const { name } = namespace.metadata;
  if (isClosed(namespace)) return `${name} is closed to other projects' pods, as this cluster's new projects are.`;
  if (suggestsClosing !== true) return null;
  return [
    `Note: ${name} and the cluster's other projects can reach each other's services, such as their databases.`,
    'To close this project, and then every new one:',
    `  kubectl label namespace ${name} shoal.dev/closed=true`,
    `  kubectl -n kube-system patch configmap shoal-network -p '{"data":{"${closeNewProjectsKey}":"true"}}'`,
  ].join('\n');
}
