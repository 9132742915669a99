// Elections: pre-vote, vote, the first moments of a leader, and giving leadership away.
//
// A peer first asks whether it could win (pre-vote), so that one which was cut off doesn't push up the term
// and unseat a leader when it comes back. Its own vote is on disk before it asks for others'. Source: Raft
// (Ongaro & Ousterhout 2014, section 5.2; Ongaro's thesis, 3.10, 6.2, 9.6).
//
// What always holds: a peer votes at most once in a term, for a candidate whose log is at least as long as
// its own; a peer that knows no members (it has yet to join, or was wiped) votes for nobody.

import { term as toTerm } from '../ids.ts';
import type { PeerId, Term } from '../ids.ts';
import { limits } from '../limits.ts';
import { send, sendDurably, tokenOfThisStep } from './durable.ts';
import type { Log } from './log.ts';
import { lastConfig } from './members.ts';
import { appendEntries } from './record.ts';
import { createLeading, isLive, startRound } from './replicate.ts';
import type { Leading, Progress } from './replicate.ts';
import {
  armTimer, becomeFollower, electionDueMs, hearsLeader, isCaughtUp, isVoter, noteLoss, restartElectionTimer, trustsLeader,
} from './role.ts';
import { noteGone } from './timing.ts';
import type { LogMessage } from '../protocol/log.ts';
import { quorum } from './voters.ts';

type VoteRequest = Extract<LogMessage, { readonly lastTerm: Term }>;
type VoteReply = Extract<LogMessage, { readonly granted: boolean }>;

export function onElectionTimer(log: Log): void {
  if (log.leading !== null || log.role === 'learner') return;
  const restMs = electionDueMs(log) - log.nowMs;
  // The timer fires often, because its lateness is how a follower notices its own stalls.
  if (restMs > 0) armTimer(log, 'election', Math.min(restMs, limits.electionTimeoutMsMin));
  else askFirst(log);
}

/** There is no point in waiting long for this peer. */
export function onGone(log: Log, peer: PeerId, reason: 'closed' | 'resigned'): void {
  if (peer !== log.leader && !isVoter(log, peer)) return;
  noteGone(log.timing, peer, reason, log.nowMs);
  if (peer === log.leader) onElectionTimer(log);
}

/** Pre-vote: would a quorum elect this peer? Nothing changes for anybody by the question. */
function askFirst(log: Log): void {
  noteLoss(log);
  log.role = 'pre-candidate';
  log.leader = null;
  log.votes.clear();
  restartElectionTimer(log);
  if (isVoter(log, log.self)) log.votes.set(log.self, true);
  for (const to of others(log)) sendPreVote(log, to);
  count(log);
}

function sendPreVote(log: Log, to: PeerId): void {
  const { lastIndex, lastTerm } = log.entries;
  sendDurably(log, to, { type: 'pre-vote', term: toTerm(log.term + 1), lastIndex, lastTerm });
}

function campaign(log: Log, forced: boolean): void {
  log.role = 'candidate';
  log.leader = null;
  log.term = toTerm(log.term + 1);
  log.vote = log.self;
  log.durable.hardChanged = true;
  log.incoming = null;
  log.voteToken = tokenOfThisStep(log);
  log.votes.clear();
  restartElectionTimer(log);
  const { lastIndex, lastTerm } = log.entries;
  const vote = { type: 'vote', term: log.term, lastIndex, lastTerm, ...(forced ? { forced } : {}) } as const;
  for (const to of others(log)) sendDurably(log, to, vote);
}

/** The own vote counts once it is on disk. */
export function countOwnVote(log: Log): void {
  if (log.role !== 'candidate' || log.durable.persistedToken < log.voteToken) return;
  if (!isVoter(log, log.self) || log.votes.has(log.self)) return;
  log.votes.set(log.self, true);
  count(log);
}

function count(log: Log): void {
  const { voters } = lastConfig(log.configs);
  const needed = quorum(voters.length);
  const granted = voters.filter((id) => log.votes.get(id) === true).length;
  const refused = voters.filter((id) => log.votes.get(id) === false).length;
  if (granted >= needed) {
    if (log.role === 'candidate') becomeLeader(log);
    else campaign(log, false);
  } else if (refused > voters.length - needed) {
    becomeFollower(log, log.term, null);
  }
}

function becomeLeader(log: Log): void {
  log.role = 'leader';
  log.leader = log.self;
  log.lastLedTerm = log.term;
  log.votes.clear();
  log.leading = createLeading(log);
  appendEntries(log, [{ index: log.leading.noop, term: log.term, kind: 'noop', data: new Uint8Array(0) }]);
  startRound(log);
  log.out.push({ type: 'disarm', timer: 'election' });
  armTimer(log, 'heartbeat', limits.heartbeatMs);
}

const others = (log: Log): PeerId[] => lastConfig(log.configs).voters.filter((id) => id !== log.self);

// ── being asked ──────────────────────────────────────────────────────────────────────────────────────────

/** Whether a request for votes is looked at at all; if not, it changes nothing here and gets no answer. */
export function heedsVotes(log: Log, from: PeerId, message: VoteRequest): boolean {
  if (!isCaughtUp(log) || (message.forced !== true && hearsLeader(log))) return false;
  if (message.type === 'pre-vote' && trustsLeader(log)) return false;
  const { members } = lastConfig(log.configs);
  if (members.length === 0) return false;
  // A stranger may be a member that was admitted by entries this peer has yet to get: then its log is longer.
  return members.some((each) => each.id === from) || isNewer(log, message);
}

export function onPreVote(log: Log, from: PeerId, message: VoteRequest): void {
  const granted = message.term > log.term && isUpToDate(log, message);
  const term = granted ? message.term : log.term;
  send(log, from, { type: 'pre-vote-reply', term, granted });
  // The asker is behind and can't win. It may have ignored this peer's question because it still trusted the leader.
  if (!isUpToDate(log, message) && log.role === 'pre-candidate' && !log.votes.has(from)) sendPreVote(log, from);
}

export function onVote(log: Log, from: PeerId, message: VoteRequest): void {
  const free = log.vote === from || (log.vote === null && log.leader === null);
  const granted = message.term === log.term && free && isUpToDate(log, message);
  if (granted) {
    if (log.vote !== from) log.durable.hardChanged = true;
    log.vote = from;
    if (log.role !== 'learner') restartElectionTimer(log);
  }
  sendDurably(log, from, { type: 'vote-reply', term: log.term, granted });
}

type LastEntry = Pick<VoteRequest, 'lastIndex' | 'lastTerm'>;

function isUpToDate({ entries }: Log, { lastTerm, lastIndex }: LastEntry): boolean {
  return lastTerm > entries.lastTerm || (lastTerm === entries.lastTerm && lastIndex >= entries.lastIndex);
}

function isNewer({ entries }: Log, { lastTerm, lastIndex }: LastEntry): boolean {
  return lastTerm > entries.lastTerm || (lastTerm === entries.lastTerm && lastIndex > entries.lastIndex);
}

export function onPreVoteReply(log: Log, from: PeerId, message: VoteReply): void {
  if (log.role !== 'pre-candidate') return;
  if (message.granted && message.term !== log.term + 1) return;
  log.votes.set(from, message.granted);
  count(log);
}

export function onVoteReply(log: Log, from: PeerId, message: VoteReply): void {
  if (log.role !== 'candidate') return;
  log.votes.set(from, message.granted);
  count(log);
}

// ── giving leadership away ───────────────────────────────────────────────────────────────────────────────

export function onTransfer(log: Log): void {
  const { leading } = log;
  if (leading === null) {
    log.out.push({ type: 'refused', what: 'transfer', reason: 'not-leader' });
    return;
  }
  const to = bestSuccessor(log);
  if (to === null) log.out.push({ type: 'refused', what: 'transfer', reason: 'unsafe' });
  else leading.transfer = { to: to.id, sinceMs: log.nowMs, asked: false, cause: 'handover' };
}

/** A witness only if no server is live. */
const bestSuccessor = (log: Log): Progress | null => bestServer(log) ?? bestAmong(log, log.leading?.peers ?? []);

function bestServer(log: Log): Progress | null {
  const { witnesses } = lastConfig(log.configs);
  return bestAmong(log, (log.leading?.peers ?? []).filter(({ id }) => !witnesses.includes(id)));
}

/** The most caught-up live voter; among equals the first by id. */
function bestAmong(log: Log, peers: readonly Progress[]): Progress | null {
  let best: Progress | null = null;
  for (const peer of peers) {
    if (isLive(log, peer) && (best === null || peer.match > best.match)) best = peer;
  }
  return best;
}

/** Writes wait during a handover, so one that failed is not repeated for this long. */
const yieldRetryMs = 3_000;

/** A witness may hold the only current log, so it can be elected. It leads until a server has all that is committed. */
export function yieldToServer(log: Log, leading: Leading): void {
  if (!lastConfig(log.configs).witnesses.includes(log.self)) return;
  if (leading.transfer !== null || log.nowMs - leading.yieldedMs < yieldRetryMs) return;
  const to = bestServer(log);
  if (to === null || to.match < Math.max(log.entries.commit, leading.noop)) return;
  leading.yieldedMs = log.nowMs;
  leading.transfer = { to: to.id, sinceMs: log.nowMs, asked: false, cause: 'handover' };
}

/**
 * A leader whose own disk is slow commits by the others', and what waits for its disk grows. Somebody whose
 * disk has what this one still owes is to lead; where none has, the leader's disk is as good as any.
 */
export function yieldToFasterDisk(log: Log): void {
  const { leading } = log, oldest = log.durable.writes[0];
  if (leading === null || leading.transfer !== null || oldest === undefined) return;
  if (log.nowMs - oldest.sinceMs <= Math.max(limits.slowDiskMs, log.timing.silenceMsMin)) return;
  // A witness would hand the lead straight back.
  const to = bestServer(log);
  if (to === null || to.match < oldest.index) return;
  leading.transfer = { to: to.id, sinceMs: log.nowMs, asked: false, cause: 'slow-disk' };
}

/** Once the successor has everything, it is asked to start its election. Until then nothing is appended. */
export function pursueTransfer(log: Log): void {
  const transfer = log.leading?.transfer ?? null;
  if (log.leading === null || transfer === null) return;
  const peer = log.leading.peers.find((each) => each.id === transfer.to);
  if (peer === undefined || log.nowMs - transfer.sinceMs > limits.electionTimeoutMsMin) {
    log.leading.transfer = null;
    log.loss = null;
  } else if (!transfer.asked && peer.match === log.entries.lastIndex) {
    transfer.asked = true;
    log.leading.leaseGiven = true;
    log.loss = null;
    noteLoss(log, transfer.cause, log.nowMs - (log.durable.writes[0]?.sinceMs ?? log.nowMs));
    send(log, peer.id, { type: 'timeout-now', term: log.term });
  }
}

/** A leader whose own removal is committed asks the best voter to follow it, and goes. */
export function departIfRemoved(log: Log): void {
  const config = lastConfig(log.configs);
  if (log.leading === null || config.index > log.entries.commit || config.voters.includes(log.self)) return;
  const to = bestSuccessor(log);
  if (to !== null) send(log, to.id, { type: 'timeout-now', term: log.term });
  noteLoss(log, 'removed');
  becomeFollower(log, log.term, null);
}

export function onTimeoutNow(log: Log, from: PeerId, term: Term): void {
  if (log.role !== 'follower' || term !== log.term || !isVoter(log, log.self)) return;
  if (log.leader !== null && log.leader !== from) return;
  noteLoss(log, 'handover');
  campaign(log, true);
}
