// What serving workers needs from the rest of a member.

import type { PeerId } from '../../../cluster/ids.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { memoize } from '../../../cluster/memoize.ts';
import type { Op } from '../../../cluster/objects/commands.ts';
import type { Beat, Liveness } from '../../../cluster/protocol/gossip.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { SubmitOutcome } from '../../core/services.ts';

export interface Cluster {
  /** The same array until a member or one of its addresses changes. */
  members(): readonly LogMember[];
  isMember(peer: PeerId): boolean;
  liveness(member: PeerId): { readonly status: Liveness; readonly beat: Beat | null };
  /** Whether this peer has caught up, and still follows the log. */
  isCurrent(): boolean;
  knowsLeader(): boolean;
  leads(): boolean;
  /** Calls back once the state holds all that was committed before the call; with false if no leader confirmed that. */
  fresh(done: (fresh: boolean) => void): void;
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void): void;
}

/** The members that workers are told of. */
export const knownMembers = memoize((members: readonly LogMember[]): readonly LogMember[] =>
  members.toSorted((a, b) => Number(b.voter) - Number(a.voter)).slice(0, workerLimits.membersKnownMax),
);
