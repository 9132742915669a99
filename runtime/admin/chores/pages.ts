// Requests the pages of deployed sites, as a deployment does. A site can answer with errors while its pods are ready.

import { pageHostsOf } from '../../../cluster/objects/network/site.ts';
import { composeServiceOf } from '../../../cluster/objects/records/projects/project-runs.ts';
import { describeAnswer, inBatches, isChecked, isWorking, visit } from '../deploy/rollout/site-checks.ts';
import type { ChoreContext } from './site.ts';

export interface VisitedPage {
  readonly host: string;
  readonly works: boolean;
  readonly description: string;
}

/** So that a chore's first look takes about a minute even if every page hangs. */
const pagesMax = 48;

/** Leaves out the hosts that are no deployed site, whose check is off, or that have no ready pod. */
export async function visitPages(
  { api }: ChoreContext,
  hosts: readonly string[],
  triesMax = 1,
): Promise<VisitedPage[]> {
  if (hosts.length === 0) return [];
  const { items } = await api.list({ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' });
  const sites = items
    .filter((ingress) => composeServiceOf(ingress) !== undefined && isChecked(ingress))
    .flatMap((ingress) => pageHostsOf(ingress).map((host) => ({ host, ingress, oldIngress: ingress })))
    .filter(({ host }) => hosts.includes(host));
  const pages = await inBatches(sites.slice(0, pagesMax), async (site) => {
    let answer = await visit(api, site);
    for (let tries = 1; tries < triesMax && !isWorking(answer); tries++) answer = await visit(api, site);
    if (answer?.hasBackend !== true) return [];
    return { host: site.host, works: isWorking(answer), description: `${describeAnswer(site, answer)}.` };
  });
  return pages.flat();
}
