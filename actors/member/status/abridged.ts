// Shortens the list of problems for people. Metrics and notifications read all of it.

import type { PeerStatus, Problem } from '../../peer/status.ts';

/** More of one reason would bury the other problems. Sources list their worst first. */
const perReasonMax = 10;

export function abridged(status: PeerStatus): PeerStatus {
  const problems = [...Map.groupBy(status.problems, ({ reason }) => reason)].flatMap(([reason, all]): Problem[] => {
    const more = all.length - perReasonMax;
    if (more <= 1) return all;
    return [...all.slice(0, perReasonMax), { reason, subject: 'more', message: `${more} more ${restOf(reason, all)}` }];
  });
  return { ...status, problems };
}

function restOf(reason: Problem['reason'], [first]: readonly Problem[]): string {
  if (reason === 'BrokenPath') return "paths are broken. See the nodes' PodNetworkHealthy conditions.";
  if (reason === 'ImageShortOfCopies') return 'images are short of copies. See `shoal image list`.';
  if (reason === 'GrantNotConfined') return 'grants reach beyond their namespaces. See `shoal access list`.';
  if (reason === 'InternalError')
    return 'internal errors have occurred. See `kubectl get events -A --field-selector reason=InternalError`.';
  if (/^(Domain|Route|Certificate)/.test(reason)) return 'domains have this problem. See `shoal ingress domains`.';
  if (reason.startsWith('Volume')) return 'volumes have this problem. See `shoal volume`.';
  if (first?.namespace !== undefined) return 'applications have this problem. See `kubectl get pods -A`.';
  if (first?.subject.startsWith('node/')) return 'nodes have this problem. See `kubectl get nodes`.';
  return `problems have the reason ${reason}.`;
}
