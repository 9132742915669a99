// What a worker says of itself, in the forms that a member uses.

import { index, term } from '../../cluster/ids.ts';
import type { PeerId } from '../../cluster/ids.ts';
import type { LogDescription } from '../../cluster/log/log.ts';
import type { Core } from '../core/core.ts';
import type { PeerStatus } from '../peer/status.ts';
import type { PeerServices } from '../core/services.ts';
import type { Store } from './store.ts';

/** A worker has no log. It knows only the members, and how far its objects are. */
export function describeLog(store: Store): LogDescription {
  const at = index(store.cursor().revision);
  return {
    role: 'learner',
    term: term(0),
    leader: null,
    ready: false,
    commit: at,
    lastIndex: at,
    lastTerm: term(0),
    members: store.members(),
    voters: [],
    lease: false,
  };
}

export function workerStatus(
  core: Core,
  store: Store,
  phase: string,
  member: PeerId | null,
  liveness: PeerServices['liveness'],
): PeerStatus {
  const { revision, epoch } = store.cursor();
  return {
    id: core.self,
    name: core.config.name,
    phase,
    role: 'worker',
    servedBy: store.members().find(({ id }) => id === member)?.name ?? null,
    term: 0,
    leader: null,
    applied: revision,
    commit: revision,
    lastIndex: revision,
    lastTerm: 0,
    epoch,
    leaderlessMs: null,
    quorum: member !== null,
    survives: 0,
    problems: [],
    network: core.ports.network.stats?.() ?? null,
    members: store.members().map((each) => {
      const { status } = liveness(each.id);
      return { ...each, leader: false, liveness: status, keepsUp: status === 'alive', applied: null };
    }),
  };
}
