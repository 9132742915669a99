// Looks for unreachable members by dialling, in turn, the addresses given with `--peer` and their last known ones.
//
// One connection is enough to find a member that moved: gossip then spreads everyone's new address. A member that
// accepts the connection but stays silent may no longer count this peer as a member, so it is asked.

import type { PeerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { connectionLimits } from '../../../cluster/limits/connections.ts';
import type { Core } from '../../core/core.ts';
import type { Replication } from '../replication/replication.ts';
import type { Directory } from './directory.ts';

export interface Search {
  /** Some member's liveness changed. */
  liveness(): void;
  dialled(address: string, peer: PeerId | null): void;
}

export function createSearch(
  core: Core,
  directory: Directory,
  gossip: Replication['gossip'],
  silent: (peer: PeerId, address: string) => void,
): Search {
  const dialling = new Set<string>();
  const askedRecently = new Set<PeerId>();
  let searching = false;
  let turn = 0;

  const isDead = (peer: PeerId): boolean => directory.has(peer) && gossip.liveness(peer).status === 'dead';

  function schedule(): void {
    searching = true;
    // Every peer searches, so each does it less often in a large cluster.
    const scale = Math.max(1, directory.list().length / limits.fullMeshMembersMax);
    core.arm('search', connectionLimits.searchIntervalMs * scale, dialNext);
  }

  function dialNext(): void {
    searching = false;
    const dead = directory.list().filter(({ id }) => isDead(id));
    if (dead.length === 0) return;
    schedule();
    const addresses = [...(core.config.peers ?? []), ...dead.flatMap(directory.addressesOf)];
    const address = addresses[turn % addresses.length];
    turn += 1;
    if (address === undefined || dialling.has(address)) return;
    dialling.add(address);
    core.ports.network.dial(address);
  }

  /** A member's messages are dropped while it is being asked, so leave it time in between to show that it is alive. */
  function askIfSilent(peer: PeerId, address: string): void {
    if (!isDead(peer) || askedRecently.has(peer)) return;
    askedRecently.add(peer);
    core.arm(`search/pause/${peer}`, limits.askIntervalMs, () => {
      askedRecently.delete(peer);
    });
    silent(peer, address);
  }

  return {
    liveness() {
      if (!searching) schedule();
    },
    dialled(address, peer) {
      if (!dialling.delete(address) || peer === null || !isDead(peer)) return;
      gossip.ask(peer);
      core.arm(`search/${peer}`, limits.probeIntervalMs, () => askIfSilent(peer, address));
    },
  };
}
