// Oracles of members without a past. Who has lost its log has forgotten what it promised, and what it helped
// to commit: it must not speak for that time any more. And a vote that nobody can use yet holds up commits.

import type { PeerId } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import type { LogDescription } from '../../../../cluster/log/log.ts';
import type { Entry, LogMember } from '../../../../cluster/protocol/log.ts';
import { decodeMembers, isRefusal } from '../../../../cluster/wire.ts';
import type { DiskView } from './log.ts';
import type { Report } from '../oracle.ts';

export interface NewcomersOracle {
  /** Its disk is about to be emptied; `applied`: up to where the log is committed. */
  wiped(peer: PeerId, applied: number): void;
  /** It runs again, with what its disk holds now. */
  opened(peer: PeerId): void;
  /** What it is after an event. */
  after(peer: PeerId, now: LogDescription): void;
  /** Somebody writes this entry; the first to do so is who proposed it. */
  wrote(entry: Entry): void;
  /** The membership that is committed last. */
  committed(members: readonly LogMember[], index: number): void;
}

interface Lost { readonly through: number; learned: boolean }

export function createNewcomersOracle(
  report: Report, diskOf: ReadonlyMap<PeerId, DiskView>,
): NewcomersOracle {
  const lost = new Map<PeerId, Lost>();
  /** Up to where the disks went that were lost, until their peers run again: who just spoke may be gone. */
  const left = new Map<PeerId, number>();
  /** `index/term` of the memberships that were judged. */
  const judged = new Set<string>();
  let voters: ReadonlySet<PeerId> = new Set(), present: ReadonlySet<PeerId> = new Set();
  /** The entry that let in the last newcomer, and the one with the last membership. */
  let letInAt = 0, committedAt = 0;

  function lastOf(peer: PeerId): number {
    const synced = diskOf.get(peer)?.synced;
    return synced === undefined ? 0 : Math.max(synced.snapshot.index, synced.entries.at(-1)?.index ?? 0);
  }

  function checkPromotion(member: LogMember, index: number): void {
    const last = left.get(member.id) ?? lastOf(member.id);
    // What the leader knows of it is a few beats old.
    if (last >= letInAt && last > 0 && index - last <= 2 * limits.promotionLagMax) return;
    report('votes-are-earned',
      `entry ${index} promoted ${member.name} before it had caught up: its log ends at index ${last}, and the newest `
      + `member was admitted at index ${letInAt}`);
  }

  return {
    wiped(peer, applied) {
      lost.set(peer, { through: applied, learned: !voters.has(peer) });
      left.set(peer, lastOf(peer));
    },
    opened(peer) { left.delete(peer); },
    after(peer, { role, lastIndex }) {
      const one = lost.get(peer);
      if (one === undefined || role === 'learner') return;
      if (one.learned && lastIndex >= one.through) return void lost.delete(peer);
      const now = one.learned ? `its log ends at index ${lastIndex}` : 'it has not caught up as a learner since';
      report('newcomers-learn',
        `${peer} acts as a voter again after losing a log with ${one.through} committed entries, but ${now}`);
    },
    wrote({ kind, index, term, data }) {
      if (kind !== 'config' || judged.has(`${index}/${term}`)) return;
      judged.add(`${index}/${term}`);
      // Who led before the last change, and slept since, goes by an older membership; nobody will follow it.
      if (index <= committedAt) return;
      const members = decodeMembers(data);
      // Who founds the cluster votes before there is anything to learn.
      if (isRefusal(members) || voters.size === 0) return;
      for (const each of members) if (each.voter && !voters.has(each.id)) checkPromotion(each, index);
    },
    committed(members, index) {
      if (members.some(({ id }) => !present.has(id))) letInAt = index;
      committedAt = index;
      present = new Set(members.map(({ id }) => id));
      voters = new Set(members.filter(({ voter }) => voter).map(({ id }) => id));
      for (const [peer, one] of lost) if (!voters.has(peer)) one.learned = true;
    },
  };
}
