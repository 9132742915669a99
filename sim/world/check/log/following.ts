// The oracle of check-quorum: who sends as a leader is answered by a quorum, or soon sends no more. Else a
// leader that is cut off would keep its clients waiting for as long as that lasts.
// What always holds: only time in which the leader was awake counts, so that one that was paused has the time
// to find out.

import type { PeerId } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { logNumbers, logTypes } from '../facts/frames.ts';
import type { Report } from '../oracle.ts';

export interface FollowingOracle {
  /** `voters`: as the sender has them. */
  sent(peer: PeerId, frame: Uint8Array, voters: readonly PeerId[]): void;
  heard(peer: PeerId, from: PeerId, frame: Uint8Array): void;
}

/** The longest timeout, with room for a late heartbeat and for the grace after a pause. */
const aloneMsMax = limits.leaderSilenceMsMax + 2 * limits.electionTimeoutMsMax;
/** Whoever sends nothing for longer was not awake. */
const gapMsMax = 2 * limits.heartbeatMs;

interface Leading {
  readonly term: number;
  /** Who answered since a quorum last had. */
  readonly answered: Set<PeerId>;
  sentMs: number;
  /** How long it has been awake since then. */
  aloneMs: number;
}

export function createFollowingOracle(
  report: Report, nowMs: () => number, nameOf: (peer: PeerId) => string,
): FollowingOracle {
  const leading = new Map<PeerId, Leading>();
  return {
    sent(peer, frame, voters) {
      const [type, term = 0] = logNumbers(frame), now = nowMs();
      if (type !== logTypes.append) return;
      let one = leading.get(peer);
      if (one === undefined || one.term !== term) {
        one = { term, answered: new Set(), sentMs: now, aloneMs: 0 };
        leading.set(peer, one);
      }
      const answered = voters.filter((voter) => voter === peer || one.answered.has(voter)).length;
      if (answered * 2 > voters.length) {
        one.answered.clear();
        one.aloneMs = 0;
      } else one.aloneMs += Math.min(now - one.sentMs, gapMsMax);
      one.sentMs = now;
      if (one.aloneMs <= aloneMsMax) return;
      report('followed', `${nameOf(peer)} is still leader of term ${term} after ${Math.round(one.aloneMs)} ms without `
        + `a quorum; expected it to step down within ${aloneMsMax} ms`);
    },
    heard(peer, from, frame) {
      const one = leading.get(peer);
      if (one === undefined) return;
      const [type, term] = logNumbers(frame);
      const answers = type === logTypes['append-reply'] || type === logTypes['snapshot-reply'];
      if (answers && term === one.term) one.answered.add(from);
    },
  };
}
