// Tells whoever has just started peers how many failures the cluster survives. A node is Ready a moment before it
// votes, so Ready nodes alone don't answer that.

import type { PeerStatus } from '../../actors/member/status/status.ts';
import { quorum, votersAmong } from '../../cluster/log/voters.ts';
import type { RawClient } from '../client/requests.ts';
import { until } from '../client/waiting.ts';
import { exceptionLines, survivalCaveat } from './status/survival.ts';

/** Promotion takes a few round trips. After this long, something is wrong that waiting won't fix. */
const promotionTimeoutMs = 15_000;
const pollMs = 100;

/** Waits until the cluster survives as many failures as its size allows, and returns a sentence about it. */
export async function awaitRedundancy(
  client: Pick<RawClient, 'json'>,
  timeoutMs = promotionTimeoutMs,
): Promise<string> {
  return until({ pollMs }, async (waitedMs) => {
    const status = await client.json<PeerStatus>('GET', '/shoal/v1/status').catch(() => null);
    if (status !== null && status.survives >= possibleWith(status)) return describeRedundancy(status);
    if (waitedMs() < timeoutMs) return undefined;
    const known = status === null ? 'The peer does not answer.' : describeRedundancy(status);
    return `${known} Run \`shoal status\` to see why.`;
  });
}

function possibleWith({ members, problems }: PeerStatus): number {
  const voters = problems?.some(({ reason }) => reason === 'TooFewVoters') ? 1 : votersAmong(members);
  return voters - quorum(voters);
}

export function describeRedundancy({
  survives,
  survival,
  members,
}: Pick<PeerStatus, 'survives' | 'survival' | 'members'>): string {
  if (survives > 0) {
    const more = survives > 1 ? `, and keeps its quorum if ${survives} fail` : '';
    const verdict = survivalCaveat(survival) ?? `The cluster survives the failure of any one node${more}.`;
    return [verdict, ...exceptionLines(survival)].join('\n');
  }
  const servers = members.filter(({ witness }) => !witness).length;
  if (servers === 1 && members.length > 1) return 'The cluster does not survive a failure yet: add a second server.';
  const missing = 3 - members.length;
  return `The cluster does not survive a failure yet${missing > 0 ? `: that takes three nodes, so add ${missing} more` : ''}.`;
}
