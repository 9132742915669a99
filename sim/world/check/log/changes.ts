// The oracle of membership changes: one at a time, and by one vote. Then any two quorums, of the membership
// before and of the one after, share a voter. Source: Ongaro's thesis, 4.1. A change that is under way may be
// taken back: the one before it comes again, so that there are still no more than two. A sole voter may promote two
// learners at once.

import { assert } from '../../../../cluster/assert.ts';
import type { PeerId } from '../../../../cluster/ids.ts';
import type { LogDescription } from '../../../../cluster/log/log.ts';
import type { Entry, LogMember, LogRecovery, SnapshotMeta } from '../../../../cluster/protocol/log.ts';
import { decodeMembers, isRefusal } from '../../../../cluster/wire.ts';
import type { DiskWrite } from '../../../../cluster/ports.ts';
import type { LogOracle } from './log.ts';
import type { Report } from '../oracle.ts';

export interface ChangesOracle {
  opened(peer: PeerId, recovery: LogRecovery): void;
  wrote(peer: PeerId, write: DiskWrite): void;
  /** After an event: `before` are the voters before it, and its term. */
  after(peer: PeerId, log: LogDescription, before: Before): void;
}

interface Before { readonly term: number; readonly voters: readonly PeerId[] }
interface Membership { readonly index: number; readonly voters: () => string }
interface Known { configs: Membership[]; fresh: Membership[] }

/** A recovery after the loss of a quorum replaces the membership at once, and begins a term far ahead. */
const recoveryTermsMin = 2 ** 19;

export function createChangesOracle(report: Report, log: LogOracle): ChangesOracle {
  const peers = new Map<PeerId, Known>();

  function known(peer: PeerId): Known {
    let found = peers.get(peer);
    if (found === undefined) peers.set(peer, found = { configs: [], fresh: [] });
    return found;
  }

  return {
    opened(peer, { snapshot, entries }) {
      peers.set(peer, { configs: [metaOf(snapshot), ...configsIn(entries, metaOf(snapshot))], fresh: [] });
    },
    wrote(peer, { truncateAfter, snapshot, entries }) {
      const one = known(peer);
      if (snapshot !== undefined) one.configs = [metaOf(snapshot.meta)];
      if (truncateAfter !== undefined) {
        one.configs = one.configs.filter(({ index }) => index <= truncateAfter);
      }
      one.fresh.push(...configsIn(entries, one.fresh.at(-1) ?? one.configs.at(-1)));
    },
    after(peer, { role, term, voters, commit }, before) {
      const one = known(peer), { fresh } = one, [first] = fresh;
      if (first === undefined) return;
      const former = one.configs.at(-2), earlier = one.configs.at(-1);
      // Of those that are committed, only the last can matter.
      const keepFrom = one.configs.findLastIndex(({ index }) => index <= commit);
      one.configs = [...one.configs.slice(Math.max(0, keepFrom)), ...fresh];
      one.fresh = [];
      if (role !== 'leader' || log.termAt(peer, first.index) !== term) return;
      if (before.term !== 0 && term - before.term >= recoveryTermsMin) return;
      if (earlier !== undefined && earlier.index > commit) {
        const isTakenBack = former !== undefined && former.index <= commit
          && former.voters() === first.voters();
        if (isTakenBack) return;
        return report('one-change-at-a-time',
          `${peer} proposed a membership change at index ${first.index} before the one at index ${earlier.index} was `
          + 'committed');
      }
      const changed = [...new Set([...voters, ...before.voters])]
        .filter((id) => voters.includes(id) !== before.voters.includes(id));
      const growsFromOne = before.voters.length === 1 && voters.length === 3 && changed.length === 2;
      if (changed.length > 1 && !growsFromOne) {
        report('one-change-at-a-time',
          `${peer} changed the votes of ${changed.join(' and ')} in the one entry ${first.index}; expected one voter `
          + 'at a time');
      }
    },
  };
}

const votersOf = (members: readonly LogMember[]): string =>
  members.filter(({ voter }) => voter).map(({ id }) => id).sort().join();

const metaOf = ({ index, members }: SnapshotMeta): Membership => ({ index, voters: () => votersOf(members) });

/** They are read only where they are compared: a large world has many, and each peer writes them. */
function configsIn(entries: readonly Entry[], before: Membership | undefined): Membership[] {
  let voters = before?.voters ?? ((): string => '');
  return entries.filter(({ kind }) => kind === 'config').map(({ index, data }) => {
    assert(!isRefusal(decodeMembers(data, [])), `the membership at ${index} can't be read`);
    // An entry that lists only changes leaves the voters as they are.
    const members = decodeMembers(data);
    if (!isRefusal(members)) voters = () => votersOf(members);
    return { index, voters };
  });
}
