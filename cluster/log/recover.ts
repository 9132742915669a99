// What is left when a quorum of voters is gone for good: one survivor is made the only voter, by a person's
// word, and the log goes on from what it holds.
//
// What always holds: nothing here happens by itself; of survivors, the one whose log is the longest by Raft's
// own order (last term, then last index) holds every committed entry that any of them holds, so it must be
// that one; the new terms are far above those that anybody may have reached meanwhile, so that an entry of
// the old cluster is never taken for one of the new; chance says how far, so that of two clusters that were
// recovered apart from each other neither takes the other's entries for its own. Source: Ongaro's thesis,
// 3.6.1 (which log is the longer one, and what it must hold).

import { encodeMembers } from '../wire.ts';
import { index as toIndex, term as toTerm } from '../ids.ts';
import type { Term } from '../ids.ts';
import { limits } from '../limits.ts';
import type { Log } from './log.ts';
import { lastConfig, sortMembers } from './members.ts';
import { appendEntries } from './record.ts';
import { armTimer, becomeFollower, isCaughtUp } from './role.ts';
import type { LogMember } from '../protocol/log.ts';

/** How often the cluster was recovered, by its terms: each time begins a new stretch of them. */
export const epochOf = (term: Term): number => Math.floor(term / limits.recoveryTermStep);

/**
 * `members`: those that are left, this peer among them. The others of them learn, until they are promoted.
 * A witness can't be the only voter, so the first of the servers votes with it.
 */
export function onRecover(log: Log, members: readonly LogMember[]): void {
  const refuse = (reason: 'has-leader' | 'unsafe'): void => {
    log.out.push({ type: 'refused', what: 'recover', reason });
  };
  // Who only learns has its leader by hearsay, and never hears of its end.
  if (log.leading !== null || (log.leader !== null && log.role !== 'learner')) return refuse('has-leader');
  const known = new Set(lastConfig(log.configs).members.map(({ id }) => id));
  const left = new Set(members.map(({ id }) => id));
  const valid = left.size === members.length && left.has(log.self)
    && members.every(({ id }) => known.has(id));
  const servers = members.filter(({ witness }) => !witness);
  const server = servers.find(({ id }) => id === log.self) ?? servers[0];
  if (!valid || server === undefined || !isCaughtUp(log)) return refuse('unsafe');
  const { recoveryTermStep } = limits;
  const from = (epochOf(log.term) + 1) * recoveryTermStep;
  becomeFollower(log, toTerm(from + log.random.below(recoveryTermStep / 2)), null);
  const next = sortMembers(members.map((member) => ({ ...member, voter: member.id === log.self || member === server })));
  const index = toIndex(log.entries.lastIndex + 1);
  appendEntries(log, [{ index, term: log.term, kind: 'config', data: encodeMembers(next) }]);
  // No other peer can lead now: there is nobody to wait for.
  log.heardMs = -Infinity;
  log.electionTimeoutMs = 0;
  armTimer(log, 'election', 0);
}
