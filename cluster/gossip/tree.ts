// The tree along which learners pull what the feed has only announced. Its roots are the voters, which get entries
// by Raft. Every member derives the same tree from the membership, so no two wait for each other.

import type { PeerId } from '../ids.ts';
import { limits } from '../limits.ts';
import type { LogMember } from '../protocol/log.ts';

/** Whom `self` asks, best first: its ancestors, the other followers, and the leader. */
export function sourcesOf(self: PeerId, members: readonly LogMember[], leader: PeerId | null): readonly PeerId[] {
  const followers = members
    .filter(({ id, voter }) => voter && id !== leader)
    .map(({ id }) => id)
    .sort();
  const learners = members
    .filter(({ id, voter }) => !voter && id !== leader)
    .map(({ id }) => id)
    .sort();
  const firstRow = Math.max(1, followers.length) * limits.feedFanOut,
    ancestors: PeerId[] = [];
  let at = learners.indexOf(self);
  while (at >= firstRow) {
    at = Math.floor((at - firstRow) / limits.feedFanOut);
    ancestors.push(learners[at] as PeerId);
  }
  const root = Math.max(0, at) % Math.max(1, followers.length);
  return [
    ...ancestors,
    ...followers.slice(root),
    ...followers.slice(0, root),
    ...(leader === null ? [] : [leader]),
  ].filter((peer) => peer !== self);
}
