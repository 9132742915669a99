// Judges from a cluster's status whether a node may be restarted, and whether it has come back.

import type { PeerStatus } from '../../../actors/member/status/status.ts';

export type ClusterStatus = Pick<PeerStatus, 'name' | 'quorum' | 'survives' | 'members' | 'workers' | 'problems'>;

const failures: readonly string[] = ['Unreachable', 'Behind', 'NotReady', 'NodeDeleted'];

/** What is wrong with a node. Null if the node is healthy, and runs `version` if one is given. */
export function problemOf(status: ClusterStatus, node: string, version?: string): string | null {
  const peer = [...status.members, ...(status.workers ?? [])].find(({ name }) => name === node);
  if (peer === undefined) return `${node} is not in the cluster`;
  const problem = status.problems.find((each) => failures.includes(each.reason) && each.subject === `node/${node}`);
  if (problem !== undefined) return problem.message.replace(/\.$/, '');
  if (peer.liveness !== 'alive') return `${node} is unreachable`;
  if ('ready' in peer && !peer.ready) return `${node} is not ready`;
  if (!status.quorum) return 'the cluster has no quorum';
  return version === undefined || peer.version === version ? null : `${node} still reports version ${peer.version}`;
}

/** Why restarting `node` now could cost the cluster its quorum, or null. Its own health doesn't matter. */
export function obstacleTo(status: ClusterStatus, node: string): string | null {
  return (
    status.members
      .filter(({ name }) => name !== node)
      .map(({ name }) => problemOf({ ...status, quorum: true }, name))
      .find((problem) => problem !== null) ?? null
  );
}

/** A name that no node has passes as one that an earlier run removed, unless it is plainly a mistake. */
export function refuseMisnamed({ members, workers = [] }: ClusterStatus, given: readonly string[]): void {
  const names = [...members, ...workers].map(({ name }) => name);
  const stem = (name: string): string => name.toLowerCase().replace(/\..*/, '');
  const wrong = given.find(
    (name) =>
      !names.includes(name) &&
      (/[@:, ]|^\d+(\.\d+){3}$/.test(name) || names.includes(stem(name)) || names.map(stem).includes(name)),
  );
  if (wrong !== undefined)
    throw new Error(`nothing was changed: "${wrong}" is not a node's name; the cluster has ${names.join(', ')}`);
}
