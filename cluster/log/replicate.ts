// The leader's side of replication: what each voter has, what is on its way to it, what is committed.
//
// A follower is probed with one message at a time until it answers where its log agrees; then appends are
// sent without waiting for answers (`replicate`), up to a bound; one whose next entry is forgotten here gets
// a snapshot (`snapshot.ts`). The leader's own disk works beside the network: its own entries count once
// they are durable, like anyone's. Learners cost the leader nothing: they follow the commit feed.
//
// What always holds: only an entry of the leader's own term is committed by counting, all before it with it
// (Raft, section 5.4.2); a follower's `match` falls only when it has provably lost entries.

import { index as toIndex, term as toTerm } from '../ids.ts';
import type { Index, PeerId } from '../ids.ts';
import { limits } from '../limits.ts';
import { send } from './durable.ts';
import type { Log } from './log.ts';
import { lastConfig } from './members.ts';
import type { PendingRead } from './read.ts';
import { commitTo } from './record.ts';
import { armTimer, becomeFollower, noteLoss } from './role.ts';
import { askForSnapshot } from './snapshot.ts';
import type { Transfer } from './snapshot.ts';
import { giveUpAtMs, noteHeard, silenceTimeoutMs } from './timing.ts';
import type { Entry, LogMessage } from '../protocol/log.ts';
import { quorum, reachedByQuorum } from './voters.ts';

export interface Leading {
  /** The entry that opened this term. Once it is committed, so is all before it: the leader is ready. */
  readonly noop: Index;
  /** The other voters, sorted by id: of these, as the membership has them. */
  peers: Progress[];
  voters: readonly PeerId[];
  round: number;
  /** When the latest rounds began; consecutive, older ones than a lease could rest on are dropped. */
  rounds: { readonly round: number; readonly startMs: number }[];
  reads: PendingRead[];
  uncommittedBytes: number;
  /** No entries are sent until the leader's own disk has this index. See `growsFromOne`. */
  storeBeforeSending: Index;
  transfer: { readonly to: PeerId; readonly sinceMs: number; asked: boolean; readonly cause: 'handover' | 'slow-disk' } | null;
  /** When this leader, being a witness, last began to hand over. */
  yieldedMs: number;
  /** A successor was asked for an election that no lease keeps back: no lease for the rest of the term. */
  leaseGiven: boolean;
  /** Some follower is to hear of a commit soon. */
  noticeArmed: boolean;
  /** Followers usually need the same entries: the batch that was cut last, while the log ended at `last`. */
  batch: { readonly entries: readonly Entry[]; readonly last: number };
}

export interface Progress {
  readonly id: PeerId;
  /** Durable there and equal to this log up to here. */
  match: Index;
  /** The round in progress when it last acknowledged new entries. Later rounds were sent after it had them. */
  matchRound: number;
  /** Its disk went back in time after it had acknowledged this index. It is refilled once `match` is there again. */
  lostThrough: Index;
  /** The next entry to send. */
  next: Index;
  state: 'probe' | 'replicate' | 'snapshot';
  /** Probing: asked, not answered. A heartbeat asks again. */
  asked: boolean;
  /** The last index of each append under way, oldest first. */
  inFlight: Index[];
  /** The commit index that was last sent. */
  commit: Index;
  /** It waits for the commit of what is up to here. */
  hurried: Index;
  /** When it was last heard in this term; a new voter counts as heard when it comes. */
  heardMs: number;
  /** When it last stored more, or had nothing to store. A voter whose disk is stuck still answers heartbeats. */
  storedMs: number;
  /** The latest round it answered, and when that round began. */
  round: number;
  roundMs: number;
  transfer: Transfer | null;
}

export function createLeading(log: Log): Leading {
  return {
    noop: toIndex(log.entries.lastIndex + 1), peers: [], voters: [], round: 0, rounds: [], reads: [],
    uncommittedBytes: 0, storeBeforeSending: toIndex(0), transfer: null, yieldedMs: -Infinity, leaseGiven: false, noticeArmed: false,
    batch: { entries: [], last: 0 },
  };
}

/** The membership may have changed: every other voter is followed, nobody else. */
export function syncPeers(log: Log, leading: Leading): void {
  const { voters } = lastConfig(log.configs);
  if (voters === leading.voters) return;
  leading.voters = voters;
  const old = new Map(leading.peers.map((peer) => [peer.id, peer]));
  const others = voters.filter((id) => id !== log.self);
  leading.peers = others.map((id) => old.get(id) ?? createProgress(log, id));
}

/** It probably has all but the entry that made it a voter, or this peer a leader. */
function createProgress(log: Log, id: PeerId): Progress {
  return {
    id, match: toIndex(0), next: toIndex(Math.max(log.entries.lastIndex, log.entries.base + 1)),
    state: 'probe', asked: false, inFlight: [], commit: toIndex(0), hurried: toIndex(0),
    heardMs: log.nowMs, storedMs: log.nowMs, round: 0, roundMs: -Infinity, transfer: null, matchRound: 0, lostThrough: toIndex(0),
  };
}

// ── rounds ───────────────────────────────────────────────────────────────────────────────────────────────

/** Answers to messages sent from now on prove that this leader was followed at a time after now. */
export function startRound(log: Log): number {
  const leading = log.leading as Leading;
  leading.round += 1;
  leading.rounds.push({ round: leading.round, startMs: log.nowMs });
  const oldestMs = log.nowMs - limits.electionTimeoutMsMin;
  let stale = 0;
  while ((leading.rounds[stale]?.startMs ?? Infinity) < oldestMs) stale += 1;
  if (stale > 0) leading.rounds.splice(0, stale);
  return leading.round;
}

/** Whoever answers is alive; a round that is too old to matter is not looked up. */
export function noteAnswer(log: Log, peer: Progress, round: number): void {
  const leading = log.leading as Leading;
  peer.heardMs = log.nowMs;
  noteHeard(log.timing, peer.id, log.term, log.nowMs);
  if (round <= peer.round || round > leading.round) return;
  peer.round = round;
  // Of one that is older than any lease it is forgotten when it began.
  const start = leading.rounds[round - (leading.rounds[0]?.round ?? 0)];
  if (start !== undefined) peer.roundMs = start.startMs;
}

/** The greatest x such that a quorum of voters has at least x; this leader itself counts with `own`. */
export function quorumOf(log: Log, own: number, value: (peer: Progress) => number): number {
  const { voters } = lastConfig(log.configs);
  const leading = log.leading as Leading;
  const values = leading.peers.map(value);
  if (voters.includes(log.self)) values.push(own);
  return reachedByQuorum(values);
}

/** It answers, whether or not it stores anything. One that waits for a snapshot has nothing to store. */
export function isHeard({ nowMs }: Log, { round, heardMs }: Progress): boolean {
  return round > 0 && nowMs - heardMs <= limits.electionTimeoutMsMin;
}

export function isLive(log: Log, peer: Progress): boolean {
  return peer.round > 0 && isResponsive(log, peer);
}

/** It has just been heard, and its disk is not stuck. A new voter counts until it has had time to answer. */
function isResponsive({ nowMs }: Log, { heardMs, storedMs }: Progress): boolean {
  return nowMs - heardMs <= limits.electionTimeoutMsMin && nowMs - storedMs <= limits.slowDiskMs;
}

/** Whether a quorum of `voters` has just been heard, and stores what it is sent. */
export function hearsQuorum(log: Log, leading: Leading, voters: readonly PeerId[]): boolean {
  const heard = new Set(leading.peers.filter((peer) => isResponsive(log, peer)).map(({ id }) => id)).add(log.self);
  return voters.filter((id) => heard.has(id)).length >= quorum(voters.length);
}

/** Check-quorum: the leader gives up on its followers by the same rules as they give up on it. */
function isFollowed(log: Log): boolean {
  const { timing, nowMs } = log, timeoutMs = silenceTimeoutMs(timing, nowMs);
  return nowMs <= quorumOf(log, nowMs, ({ id, heardMs }) => giveUpAtMs(timing, id, heardMs, timeoutMs));
}

/**
 * Whether these voters could go on at once: of those who vote now, only who has just answered counts. Gossip
 * takes seconds to miss a peer, and a membership that no quorum stands behind is never committed nor undone.
 */
export function couldCommit(log: Log, leading: Leading, voters: readonly PeerId[]): boolean {
  const silent = new Set(leading.peers.filter((peer) => !isLive(log, peer)).map(({ id }) => id));
  return voters.filter((id) => !silent.has(id)).length >= quorum(voters.length);
}

/** The heartbeat: check-quorum, a new round, one message to each voter. */
export function onHeartbeatTimer(log: Log): void {
  const { leading } = log;
  if (leading === null) return;
  if (!isFollowed(log)) {
    noteLoss(log, 'no-quorum', log.nowMs - quorumOf(log, log.nowMs, ({ heardMs }) => heardMs));
    becomeFollower(log, log.term, null);
    return;
  }
  armTimer(log, 'heartbeat', limits.heartbeatMs);
  startRound(log);
  for (const peer of leading.peers) heartbeat(log, leading, peer);
}

/**
 * An append without entries that claims everything sent so far to be there: its refusal shows at once what
 * was lost on the way. To one who waits for a snapshot it claims nothing.
 */
export function heartbeat(log: Log, leading: Leading, peer: Progress): void {
  const known = peer.state !== 'snapshot' && log.entries.termAt(peer.next - 1) !== null;
  if (peer.state === 'probe') peer.asked = true;
  sendAppend(log, peer, known ? peer.next - 1 : 0, [], leading.round);
}

// ── sending ──────────────────────────────────────────────────────────────────────────────────────────────

/** Sends what this follower can take now. */
export function pump(log: Log, peer: Progress): void {
  const leading = log.leading as Leading;
  const { entries } = log;
  if (log.durable.index < leading.storeBeforeSending) return;
  switch (peer.state) {
    case 'snapshot': return;
    case 'probe':
      if (peer.asked || entries.termAt(peer.next - 1) === null) return;
      peer.asked = true;
      return sendAppend(log, peer, peer.next - 1, batchFrom(log, leading, peer.next), leading.round);
    case 'replicate':
      if (entries.termAt(peer.next - 1) === null) return fallBehind(log, peer);
      while (peer.next <= entries.lastIndex && peer.inFlight.length < limits.appendsInFlightMax) {
        const batch = batchFrom(log, leading, peer.next);
        sendAppend(log, peer, peer.next - 1, batch, leading.round);
        peer.next = toIndex(peer.next + batch.length);
        peer.inFlight.push(toIndex(peer.next - 1));
      }
      tellCommit(log, leading, peer);
  }
}

/**
 * What was sent to it may be committed by now. Mostly the next append says so; where none comes soon, and
 * where it is waited for, a message of its own.
 */
function tellCommit(log: Log, leading: Leading, peer: Progress): void {
  if (!isUninformed(log, peer)) return;
  if (log.bounds.commitNoticeMs === 0 || peer.commit < peer.hurried) {
    return sendAppend(log, peer, peer.next - 1, [], 0);
  }
  if (leading.noticeArmed) return;
  leading.noticeArmed = true;
  log.out.push({ type: 'arm', timer: 'notice', ms: log.bounds.commitNoticeMs });
}

function isUninformed({ entries }: Log, { state, commit, next }: Progress): boolean {
  if (state !== 'replicate' || entries.termAt(next - 1) === null) return false;
  return commit < Math.min(entries.commit, next - 1);
}

export function onNoticeTimer(log: Log): void {
  const { leading } = log;
  if (leading === null) return;
  leading.noticeArmed = false;
  for (const peer of leading.peers) if (isUninformed(log, peer)) sendAppend(log, peer, peer.next - 1, [], 0);
}

export function onHurry(log: Log, id: PeerId): void {
  const peer = log.leading?.peers.find((each) => each.id === id);
  if (peer !== undefined) peer.hurried = log.entries.lastIndex;
}

/** What it needs next was forgotten while it was slow. If it isn't even heard, its next answer tells. */
function fallBehind(log: Log, peer: Progress): void {
  peer.state = 'probe';
  peer.asked = true;
  peer.inFlight = [];
  askForSnapshot(log, peer);
}

function batchFrom(log: Log, leading: Leading, from: number): readonly Entry[] {
  const { entries } = log;
  if (from > entries.lastIndex) return [];
  const { batch } = leading;
  if (batch.entries[0]?.index === from && batch.last === entries.lastIndex) return batch.entries;
  const cut = entries.batch(from, entries.lastIndex, log.bounds.appendBytesMax);
  leading.batch = { entries: cut, last: entries.lastIndex };
  return cut;
}

function sendAppend(log: Log, peer: Progress, prev: number, entries: readonly Entry[], round: number): void {
  const prevIndex = toIndex(prev), prevTerm = toTerm(prev === 0 ? 0 : log.entries.termAt(prev) ?? 0);
  const commit = toIndex(Math.min(log.entries.commit, prev + entries.length));
  if (commit > peer.commit) peer.commit = commit;
  const { term } = log;
  send(log, peer.id, { type: 'append', term, prevIndex, prevTerm, commit, entries, round });
}

// ── answers ──────────────────────────────────────────────────────────────────────────────────────────────

export function onAppendReply(
  log: Log, from: PeerId, reply: Extract<LogMessage, { readonly type: 'append-reply' }>,
): void {
  const peer = log.leading?.peers.find((each) => each.id === from);
  if (peer === undefined) return;
  noteAnswer(log, peer, reply.round);
  if (!reply.ok) detectRollback(peer, reply.round, reply.rejected ?? 0);
  if (!reply.ok) return onRefused(log, peer, reply.index, reply.hintTerm, reply.rejected ?? 0);
  if (reply.index > log.entries.lastIndex) return;
  if (reply.index > peer.match || reply.index === log.entries.lastIndex) peer.storedMs = log.nowMs;
  if (reply.index > peer.match) peer.matchRound = (log.leading as Leading).round;
  if (reply.index > peer.match) peer.match = reply.index;
  while (peer.inFlight.length > 0 && (peer.inFlight[0] ?? 0) <= reply.index) peer.inFlight.shift();
  if (peer.next <= peer.match) peer.next = toIndex(peer.match + 1);
  if (peer.state !== 'replicate') resume(log, peer);
}

/**
 * A follower that rejects an index it has acknowledged was restored from a backup or a VM snapshot. The round tells
 * that apart from a delayed rejection. Forgetting `match` is always safe, because the commit index never falls.
 */
function detectRollback(peer: Progress, round: number, rejected: number): void {
  if (rejected === 0 || rejected > peer.match || round <= peer.matchRound) return;
  peer.lostThrough = toIndex(Math.max(peer.lostThrough, peer.match));
  peer.match = toIndex(0);
  peer.commit = toIndex(0);
}

/** On the leader: the voters that have lost entries and are not refilled yet. */
export function rolledBackVoters(log: Log): PeerId[] {
  return (log.leading?.peers ?? []).filter(({ match, lostThrough }) => match < lostThrough).map(({ id }) => id);
}

/** On the leader: the voters that have stopped answering. */
export function silentVoters(log: Log): PeerId[] {
  return (log.leading?.peers ?? []).filter((peer) => !isLive(log, peer)).map(({ id }) => id);
}

/** A follower that answered where it stands is sent what follows, or a snapshot if that is forgotten here. */
export function resume(log: Log, peer: Progress): void {
  if (log.entries.termAt(peer.match) !== null) {
    peer.state = 'replicate';
    peer.transfer = null;
    peer.next = toIndex(peer.match + 1);
    peer.inFlight = [];
  } else if (peer.state === 'probe') {
    askForSnapshot(log, peer);
  }
}

/** Its log does not agree at `rejected`: go back as far as its hint and this log's terms allow, and probe. */
function onRefused(log: Log, peer: Progress, hint: number, hintTerm: number, rejected: number): void {
  const stale = peer.state === 'probe' ? rejected !== peer.next - 1 : rejected <= peer.match;
  if (peer.state === 'snapshot' || stale) return;
  const agree = hintTerm > 0 ? log.entries.lastOfTerm(hint, hintTerm) : hint;
  peer.next = toIndex(Math.max(Math.min(rejected, agree + 1), peer.match + 1));
  peer.state = 'probe';
  peer.asked = false;
  peer.inFlight = [];
  if (log.entries.termAt(peer.next - 1) === null) askForSnapshot(log, peer);
}

/** Commits what a quorum has on disk, if it is of this term. */
export function commitByCount(log: Log): void {
  if (log.entries.commit === log.entries.lastIndex) return;
  const reached = toIndex(quorumOf(log, log.durable.index, (peer) => peer.match));
  if (reached > log.entries.commit && log.entries.termAt(reached) === log.term) commitTo(log, reached);
}
