// Oracles of leases: who says that it may answer reads by itself must be right about it, and who has given
// its word for it keeps it. The first is asked after every event, so no client has to read at the very moment
// in which the answer would be wrong; the second judges votes as they leave: nobody has to win by them.

import type { PeerId } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import type { LogDescription } from '../../../../cluster/log/log.ts';
import type { LogMessage } from '../../../../cluster/protocol/log.ts';
import { driftPpmMax } from '../../ports/clock.ts';
import { logNumbers, logTypes } from '../facts/frames.ts';
import type { Report } from '../oracle.ts';
import type { ReadMessage } from '../gossip/words.ts';

export interface LeaseOracle {
  after(name: string, now: LogDescription): void;
  /** It starts in this term: it may have heard the leader just before it stopped. */
  opened(peer: PeerId, term: number): void;
  /** `term`: that of the peer, to whom `from` says something. */
  heard(peer: PeerId, from: PeerId, frame: Uint8Array, term: number): void;
  /** It takes `from` for a stranger, whose words it does not hear. */
  ignored(peer: PeerId, from: string): void;
  sent(peer: PeerId, to: PeerId, message: LogMessage): void;
}

/** By the slowest clock; the core counts whole milliseconds. */
const silentMs = limits.electionTimeoutMsMin * (1 - driftPpmMax / 1e6) - 2;

interface Heard { readonly atMs: number; readonly term: number }

export function createLeaseOracle(
  report: Report, nowMs: () => number, readMessage: ReadMessage,
): LeaseOracle {
  /** The highest term in which anybody has led. */
  let newest = { term: 0, name: '' };
  /** When a peer last heard a leader, or may have, and of which term. */
  const leaders = new Map<PeerId, Heard>();
  /** By peer: whose message was the last, and what was known before it. */
  const before = new Map<PeerId, { readonly from: string; readonly known: Heard | undefined }>();
  /** `peer/from/term`: the leader itself has asked for this election. */
  const forced = new Set<string>();

  return {
    after(name, { role, term, lease }) {
      if (role !== 'leader') return;
      if (term > newest.term) newest = { term, name };
      if (!lease || newest.term === term) return;
      report('lease-is-exclusive', `${name} still holds a lease for term ${term}, although ${newest.name} is already `
        + `leader of term ${newest.term}`);
    },
    opened(peer, term) {
      if (term > 0) leaders.set(peer, { atMs: nowMs(), term });
      else leaders.delete(peer);
    },
    heard(peer, from, frame, term) {
      const [type, of = 0] = logNumbers(frame);
      before.set(peer, { from, known: leaders.get(peer) });
      if (type === logTypes.append && of >= term) leaders.set(peer, { atMs: nowMs(), term: of });
      if (type !== logTypes.vote) return;
      const read = readMessage(frame), isForced = 'kind' in read && read.kind === 'log'
        && read.message.type === 'vote' && read.message.forced === true;
      if (isForced) forced.add(`${peer}/${from}/${of}`);
    },
    ignored(peer, from) {
      const last = before.get(peer);
      if (last?.from !== from) return;
      if (last.known === undefined) leaders.delete(peer);
      else leaders.set(peer, last.known);
    },
    sent(peer, to, message) {
      const elects = message.type === 'vote-reply' || message.type === 'pre-vote-reply';
      if (!elects || !message.granted || forced.has(`${peer}/${to}/${message.term}`)) return;
      const leader = leaders.get(peer);
      // A vote may have waited for the disk, and have been given before this leader was elected by it.
      if (leader === undefined || message.term <= leader.term || nowMs() - leader.atMs >= silentMs) return;
      report('lease-is-respected', `${peer} granted ${to} a vote for term ${message.term} only `
        + `${Math.round(nowMs() - leader.atMs)} ms after it heard a leader or started; expected it to refuse for `
        + `${silentMs} ms`);
    },
  };
}
