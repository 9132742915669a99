// Warns of the project's services that would lack memory after the failure of a node.

import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { memoryPath } from '../../../cluster/protocol/memory.ts';
import type { Client } from '../../../sdk/client.ts';

/**
 * Asks the cluster for the namespace's memory warnings. If the request fails, returns
 * none, because the deployment itself has succeeded.
 */
export async function shortageWarnings(client: Client, namespace: string): Promise<string[]> {
  const path = `${memoryPath}/${namespace}/shortages`;
  const answer = await client.request<{ items?: Dependency[] }>('GET', path).catch(() => null);
  return (answer?.items ?? []).map(
    ({ node, message, fix }) => `${message} It would stay down if ${node} failed. ${fix}`,
  );
}
