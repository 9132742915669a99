// How long a voter waits before it gives up on the leader, and the leader on its followers.
//
// A closed connection is good evidence, so the wait is short. Silence may only be a delay, so that wait is longer and
// follows the delays seen lately. A peer that was stalled itself first reads what has queued up for it.
//
// None of this affects safety, and peers may use different timeouts. The leader's lease rests only on
// `limits.electionTimeoutMsMin`, for which every release refuses votes after hearing a leader.

import type { PeerId, Term } from '../ids.ts';
import { limits } from '../limits.ts';

export interface Timing {
  /** The configured timeout for silence. */
  readonly silenceMsMin: number;
  /** The longest recent gap between two messages of one peer, and when it ended. It fades with time. */
  peak: { readonly gapMs: number; readonly atMs: number };
  /** The latest append or reply of the last few peers that sent one, oldest first. */
  readonly heard: Map<PeerId, { readonly term: Term; atMs: number }>;
  /** Voters known to have stopped leading or answering, until they are heard again. */
  readonly gone: Map<PeerId, { readonly reason: 'closed' | 'resigned'; readonly atMs: number }>;
  /** When the election or heartbeat timer should fire. Infinity on a learner. */
  timerDueMs: number;
  /** When this peer's own latest stall ended. */
  wokeMs: number;
}

export function createTiming(silenceMsMin: number = limits.leaderSilenceMs): Timing {
  return {
    silenceMsMin,
    peak: { gapMs: 0, atMs: 0 },
    heard: new Map(),
    gone: new Map(),
    timerDueMs: Infinity,
    wokeMs: -Infinity,
  };
}

/** The timeout for silence, given the delays seen lately. */
export function silenceTimeoutMs(timing: Timing, nowMs: number): number {
  return Math.max(timing.silenceMsMin, limits.delayMargin * peakMs(timing, nowMs));
}

function peakMs({ peak }: Timing, nowMs: number): number {
  return peak.gapMs - Math.floor(((nowMs - peak.atMs) * limits.delayFadeMsPerSecond) / 1_000);
}

/** When to give up on `peer`, which was last heard at `heardMs`. */
export function giveUpAtMs(timing: Timing, peer: PeerId, heardMs: number, timeoutMs: number): number {
  // Stalls that never end must not postpone it for ever.
  const awakeMs = Math.min(timing.wokeMs + limits.stallGraceMs, heardMs + timeoutMs + limits.leaderSilenceMsMax);
  const silentMs = Math.max(heardMs + timeoutMs, awakeMs);
  const gone = timing.gone.get(peer);
  return gone === undefined ? silentMs : Math.min(silentMs, Math.max(gone.atMs, heardMs + limits.electionTimeoutMsMin));
}

/** Call before each event. An overdue timer means that this process didn't run. */
export function noteStall(timing: Timing, nowMs: number): void {
  if (nowMs - timing.timerDueMs <= limits.stallMsMin) return;
  timing.wokeMs = nowMs;
  timing.timerDueMs = nowMs;
}

/** A heartbeat or its reply arrived. That of a deposed leader counts too: it shows that the timeout was too short. */
export function noteHeard(timing: Timing, peer: PeerId, term: Term, nowMs: number): void {
  const { heard } = timing,
    last = heard.get(peer);
  if (last?.term !== term) {
    heard.delete(peer);
    heard.set(peer, { term, atMs: nowMs });
    return forgetOldest(heard);
  }
  const gapMs = nowMs - last.atMs;
  const isDelay = timing.wokeMs <= last.atMs && gapMs <= limits.leaderSilenceMsMax;
  last.atMs = nowMs;
  const counted = Math.min(gapMs, limits.leaderSilenceMsMax / limits.delayMargin);
  if (isDelay && counted > peakMs(timing, nowMs)) timing.peak = { gapMs: counted, atMs: nowMs };
}

export function noteGone({ gone, heard }: Timing, peer: PeerId, reason: 'closed' | 'resigned', nowMs: number): void {
  heard.delete(peer);
  if (gone.has(peer)) return;
  gone.set(peer, { reason, atMs: nowMs });
  forgetOldest(gone);
}

function forgetOldest(peers: Map<PeerId, unknown>): void {
  const [oldest] = peers.keys();
  if (oldest !== undefined && peers.size > 2 * limits.votersMax) peers.delete(oldest);
}
