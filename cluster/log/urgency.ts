// Which of the leader's messages can wait a moment. A commit needs only a quorum, so the other voters may get their
// entries in batches, which spares both ends most of their packets, wake-ups and disk writes.
//
// This is only a hint to the network, which may delay any message anyway. If a voter in the quorum slows down, another
// overtakes it with its next batch and takes its place.

import type { PeerId } from '../ids.ts';
import type { LogMessage } from '../protocol/log.ts';
import type { Log } from './log.ts';
import { lastConfig } from './members.ts';
import { quorum } from './voters.ts';

/** True for entries that go to a voter when a quorum of other voters is ahead of it. */
export function canWait(log: Log, { to, message }: { readonly to: PeerId; readonly message: LogMessage }): boolean {
  if (message.type !== 'append' || message.entries.length === 0) return false;
  const peers = log.leading?.peers ?? [];
  const at = peers.findIndex(({ id }) => id === to);
  const peer = peers[at];
  if (peer?.state !== 'replicate' || peer.commit < peer.hurried) return false;

  const { voters, witnesses } = lastConfig(log.configs);
  const followersAhead = peers.filter((other, place) => {
    // No commit may wait for a witness, so a server's entries are never held back because a witness is ahead.
    if (other.state !== 'replicate' || witnesses.includes(other.id)) return false;
    if (witnesses.includes(to)) return other.match >= peer.match;
    // Among equals, prefer the voter whose own clients waited for a commit last.
    return (other.match - peer.match || other.hurried - peer.hurried || at - place) > 0;
  });
  const isLeaderAhead = voters.includes(log.self) && log.durable.index >= peer.match;
  return followersAhead.length + Number(isLeaderAhead) >= quorum(voters.length);
}
