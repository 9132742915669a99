// Asks the cluster what visitors of its domains get.

import { domainsPath } from '../../cluster/objects/network/domain.ts';
import type { DomainStatus } from '../../cluster/objects/network/domain.ts';
import type { Client } from '../../sdk/client.ts';
import { waitNotices } from './progress.ts';
import { until } from './waiting.ts';

const pollMs = 1_000;

/** Without a namespace, those of all. */
export async function listDomains(client: Client, namespace = ''): Promise<readonly DomainStatus[]> {
  const path = namespace === '' ? domainsPath : `${domainsPath}/${namespace}`;
  return (await client.request<{ items: DomainStatus[] }>('GET', path)).items;
}

/**
 * Waits until none of the hosts is `Checking` or `Waiting`, or until the time is up, and resolves to a status for each.
 * A host is `NotChecked` if another controller serves it, or if the cluster can't say.
 */
export async function awaitDomains(
  client: Client,
  namespace: string,
  hosts: readonly string[],
  timeoutMs: number,
): Promise<readonly DomainStatus[]> {
  const notice = waitNotices();
  return until({ pollMs }, async (waitedMs) => {
    let message = "Shoal's ingress does not serve it.";
    const known = await listDomains(client, namespace).catch((error: Error) => {
      message = `The cluster did not say: ${error.message}.`;
      return [];
    });
    const unknown = { namespaces: [namespace], state: 'NotChecked', isSecure: false, nodes: [], message } as const;
    const found = hosts.map((host): DomainStatus => known.find((each) => each.host === host) ?? { ...unknown, host });
    const open = found.filter(isUndecided).map(({ host }) => host);
    if (open.length === 0 || waitedMs() >= timeoutMs) return found;
    notice(waitedMs(), `Waiting until ${open.join(', ')} can be visited.`);
    return undefined;
  });
}

export const isUndecided = ({ state }: DomainStatus): boolean => state === 'Checking' || state === 'Waiting';

/** One line, such as "shop.example.com is served over HTTPS by 3 nodes." */
export function describeDomain({ host, state, isSecure, nodes, message }: DomainStatus): string {
  if (state === 'Serving') {
    const count = `${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}`;
    return `${host} is served ${isSecure ? 'over HTTPS' : 'without a certificate'} by ${count}${message && ', but only to IPv4 visitors'}. ${message}`.trim();
  }
  const verdict = {
    Checking: 'has not been checked yet',
    Waiting: 'is not ready yet',
    Failing: 'fails',
    NotChecked: 'is not checked',
  };
  return `${host} ${verdict[state]}. ${message}`.trim();
}
