// Judges from a cluster's status whether a node may be restarted, and whether it has come back.

import type { PeerStatus } from '../../../actors/replication/status.ts';

/** Earlier releases lack some of these fields. */
export type ClusterStatus = Pick<PeerStatus, 'name' | 'quorum' | 'survives' | 'members'> & Partial<Pick<PeerStatus, 'problems'>>
  & { readonly workers?: readonly { readonly name: string; readonly ready: boolean }[] };

const failures: readonly string[] = ['Unreachable', 'Behind', 'NotReady', 'NodeDeleted'];

/** Null if the node is healthy, and runs `version` if one is given. */
export function problemOf(status: ClusterStatus, node: string, version?: string): string | null {
  const member = status.members.find(({ name }) => name === node), worker = status.workers?.find(({ name }) => name === node);
  if (member === undefined) return worker === undefined ? `${node} is not in the cluster` : worker.ready ? null : `${node} is not ready`;
  const problem = status.problems?.find(({ reason, message }) => failures.includes(reason) && message.startsWith(`${node} `));
  if (problem !== undefined) return problem.message.replace(/\.$/, '');
  if (member.liveness !== 'alive') return `${node} is unreachable`;
  if (!status.quorum) return 'the cluster has no quorum';
  return version === undefined || member.version === version ? null : `${node} still reports version ${member.version}`;
}

/** Why restarting `node` now could cost the cluster its quorum, or null. Its own health doesn't matter. */
export function obstacleTo(status: ClusterStatus, node: string): string | null {
  return status.members.filter(({ name }) => name !== node).map(({ name }) => problemOf({ ...status, quorum: true }, name))
    .find((problem) => problem !== null) ?? null;
}
