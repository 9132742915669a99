// What a project's first deployment does about its neighbours: it closes the namespace if that is due, or suggests it.

import { closedLabel, closeNewProjectsKey } from '../../../cluster/objects/network/closed-namespace.ts';
import type { DeployFacts } from '../../../cluster/state/projects/deploy-facts.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { namespaceOf } from '../../admin/deploy/translate/translate.ts';

/** Returns what to tell the user, if anything. */
export async function settleNeighbours(client: Client, name: string, { closing }: DeployFacts): Promise<string | null> {
  if (closing === undefined) return null;
  const command = `kubectl label namespace ${name} ${closedLabel}=true`;
  if (closing === 'undecided') {
    return [
      `Note: ${name} and the cluster's other projects can reach each other's services, such as their databases.`,
      'An administrator can close this project, and then every new one:',
      `  ${command}`,
      `  kubectl -n kube-system patch configmap shoal-network -p '{"data":{"${closeNewProjectsKey}":"true"}}'`,
    ].join('\n');
  }
  if (closing === 'due' && !(await close(client, name)))
    return `Warning: ${name} is open to other projects' pods. Ask an administrator to run \`${command}\`.`;
  return `${name} is closed to other projects' pods.`;
}

/** Resolves to false if the user may not change the namespace. */
async function close(client: Client, namespace: string): Promise<boolean> {
  try {
    await client.patch(namespaceOf({ namespace }), { metadata: { labels: { [closedLabel]: 'true' } } });
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.code === 403) return false;
    throw error;
  }
}
