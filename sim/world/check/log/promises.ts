// Oracles of what peers promise each other. A vote is a promise, and so is an answer that entries are there:
// others count on them at once. Judged from what leaves a peer and what its disk holds, so no crash has to
// come at the right moment to show that a promise was given too early.
//
// What always holds: a promise of a term that its giver has left behind on disk binds nobody any more.

import type { PeerId } from '../../../../cluster/ids.ts';
import type { LogMessage } from '../../../../cluster/protocol/log.ts';
import type { DiskWrite } from '../../../../cluster/ports.ts';
import type { MarkName } from '../marks/names.ts';
import { logNumbers, logTypes } from '../facts/frames.ts';
import type { DiskView } from './log.ts';
import type { Report } from '../oracle.ts';

export interface PromisesOracle {
  /** A message, as it comes: it may ask for a vote, or whether it would be given. */
  asked(peer: PeerId, candidate: PeerId, frame: Uint8Array): void;
  sent(peer: PeerId, to: PeerId, message: LogMessage): void;
  wrote(peer: PeerId, write: DiskWrite): void;
  /** It comes back with an empty disk: a newcomer has promised nothing. */
  wiped(peer: PeerId): void;
}

/** Up to where a peer has said, in this term, that it has the leader's entries. */
interface Answered { readonly term: number; readonly index: number }

export function createPromisesOracle(
  report: Report, diskOf: ReadonlyMap<PeerId, DiskView>, reach: (mark: MarkName) => void,
): PromisesOracle {
  const answered = new Map<PeerId, Answered>();
  /** By peer: the term that it last handed to its disk. */
  const terms = new Map<PeerId, number>();
  /** By peer: the last candidate who was behind its own log, and in which term. */
  const behind = new Map<PeerId, { readonly candidate: PeerId; readonly term: number }>();

  function checkVote(disk: DiskView, term: number, candidate: PeerId): void {
    const { hard } = disk.synced;
    if (hard.term > term || (hard.term === term && hard.vote === candidate)) return;
    report('promises-are-durable', `${disk.name} voted for ${candidate} in term ${term} before storing the vote: its `
      + `disk has term ${hard.term} and the vote ${hard.vote ?? 'for nobody'}`);
  }

  /** What is on disk was decided by the log that it came from, which is at least as far by now. */
  function checkElected(peer: PeerId, term: number, candidate: PeerId): void {
    const known = behind.get(peer);
    if (known?.candidate !== candidate || known.term !== term) return;
    const [voter, other] = [peer, candidate].map((id) => diskOf.get(id)?.name ?? id);
    report('elects-the-complete',
      `${voter} voted for ${other} in term ${term}, although that candidate's log is behind its own`);
  }

  function checkEntries(disk: DiskView, term: number, index: number): void {
    const { hard, snapshot, entries } = disk.synced, last = entries.at(-1)?.index ?? 0;
    if (hard.term > term || (hard.term === term && Math.max(snapshot.index, last) >= index)) return;
    report('promises-are-durable', `${disk.name} acknowledged the entries up to index ${index} in term ${term}, but `
      + `its disk has term ${hard.term} and entries up to index ${Math.max(snapshot.index, last)}`);
  }

  function answers(peer: PeerId, term: number, index: number): void {
    const before = answered.get(peer);
    if (before === undefined || term > before.term || index > before.index) {
      answered.set(peer, { term, index });
    }
  }

  return {
    asked(peer, candidate, frame) {
      const [type, term = 0, lastIndex = 0, lastTerm = 0] = logNumbers(frame), disk = diskOf.get(peer);
      if (disk === undefined || (type !== logTypes.vote && type !== logTypes['pre-vote'])) return;
      const { snapshot, entries } = disk.synced, own = entries.at(-1) ?? snapshot;
      if (own.term > lastTerm && lastIndex > own.index) reach('longer-log-is-older');
      if (type === logTypes['pre-vote']) return;
      if (own.term > lastTerm || (own.term === lastTerm && own.index > lastIndex)) {
        behind.set(peer, { candidate, term });
      }
    },
    sent(peer, to, message) {
      const disk = diskOf.get(peer);
      if (disk === undefined) return;
      const { term } = message;
      if (message.type === 'vote') checkVote(disk, term, peer);
      else if (message.type === 'vote-reply' && message.granted) {
        checkVote(disk, term, to);
        checkElected(peer, term, to);
      } else if ((message.type === 'append-reply' && message.ok)
        || (message.type === 'snapshot-reply' && message.done)) {
        checkEntries(disk, term, message.index);
        answers(peer, term, message.index);
      }
    },
    wrote(peer, { hard, truncateAfter, entries }) {
      if (hard !== undefined) terms.set(peer, hard.term);
      const promise = answered.get(peer), [first] = entries;
      const kept = Math.min(truncateAfter ?? Infinity, first === undefined ? Infinity : first.index - 1);
      if (promise === undefined || kept >= promise.index || terms.get(peer) !== promise.term) return;
      report('promises-are-kept', `${peer} dropped the entries after index ${kept}, although it had acknowledged up to `
        + `index ${promise.index} to the leader of term ${promise.term}`);
    },
    wiped(peer) {
      answered.delete(peer);
      behind.delete(peer);
      terms.delete(peer);
    },
  };
}
