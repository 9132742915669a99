// Runs the scheduler and the controllers for exactly as long as this peer leads in one term.

import type { PeerId, Term } from '../../cluster/ids.ts';
import type { Applied } from '../../cluster/state/types.ts';
import type { PeerServices } from '../core/services.ts';
import { createLeaderActors } from './leader.ts';
import type { LeaderActors, LeaderFigures } from './leader.ts';
import { createLeaseAges } from './node/lease-ages.ts';

export interface Leadership {
  /** The term in which this peer leads, or null if it doesn't. */
  lead(term: Term | null): void;
  term(): Term | null;
  applied(applied: readonly Applied[]): void;
  /** Gossip has news of a member: a new status or a heartbeat. */
  liveness(peer: PeerId): void;
  figures(): LeaderFigures | null;
}

export function createLeadership(services: PeerServices, changed: (term: Term | null) => void): Leadership {
  let current: { readonly term: Term; readonly actors: LeaderActors } | null = null;
  const leaseAges = createLeaseAges(() => services.nowMs());
  return {
    lead(term) {
      if (current?.term === term) return;
      if (current !== null) {
        current.actors.stop();
        current = null;
        changed(null);
      }
      if (term === null) return;
      leaseAges.prune(services.state());
      current = { term, actors: createLeaderActors(services, term, leaseAges) };
      changed(term);
    },
    term: () => current?.term ?? null,
    applied(applied) {
      for (const { changes } of applied) leaseAges.changes(changes);
      current?.actors.changes(applied.flatMap(({ changes }) => changes));
    },
    liveness: (peer) => current?.actors.liveness(peer),
    figures: () => current?.actors.figures() ?? null,
  };
}
