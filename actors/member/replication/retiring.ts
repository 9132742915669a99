// A planned stop. A leader that is told to stop first has another voter lead, so that nobody misses a leader
// for as long as it takes to find out that one is gone.
//
// What always holds: it waits for nobody where no other voter is connected, and never longer than
// `handOverMs`.

import type { PeerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import type { Consensus, RoleView } from './consensus.ts';
import type { Core } from '../../core/core.ts';

export interface Retiring {
  /** `done`: it may stop now. */
  begin(done: () => void): void;
  role(view: RoleView): void;
  disconnected(peer: PeerId): void;
}

export function createRetiring(core: Core, consensus: Consensus): Retiring {
  let done: (() => void) | null = null;
  /** Who may lead instead, as far as is known. */
  const heirs = new Set<PeerId>();

  function end(): void {
    const stop = done;
    done = null;
    core.disarm('retire');
    if (stop !== null) core.defer(stop);
  }

  return {
    begin(stop) {
      const { role, voters } = consensus.describe();
      done = stop;
      for (const id of voters) if (id !== core.self) heirs.add(id);
      if (role !== 'leader' || heirs.size === 0) return end();
      core.arm('retire', limits.handOverMs, end);
      consensus.feed({ type: 'transfer' });
    },
    // Until the next one leads, it may need this peer's vote.
    role({ leader }) { if (leader !== null && leader !== core.self) end(); },
    disconnected(peer) {
      heirs.delete(peer);
      if (heirs.size === 0) end();
    },
  };
}
