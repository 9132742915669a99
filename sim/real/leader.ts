// Finds the leader of a real cluster by asking its members.

import type { PeerStatus } from '../../actors/peer/status.ts';
import { quorum } from '../../cluster/log/voters.ts';
import type { Connections } from './connections.ts';
import type { RealLoop } from './loop.ts';
import type { NodeFaults } from './node-faults.ts';

export interface Leader {
  readonly name: string;
  readonly term: number;
  readonly voters: readonly string[];
}

/** How often the members are asked while there is no leader, and so the resolution of the time without a quorum. */
const searchMs = 200;
/** How often the leader is asked. A fault that ends its leadership is known at once. */
const confirmMs = 1_000;
/** Behind a bad link, a leader may be replaced long before it answers. After this silence, the others are asked too. */
const overdueMs = 2_000;

/** Returns a function that gives the leader, if clients and a quorum of voters can reach it. */
export function followLeader(
  members: () => readonly string[],
  connections: Connections,
  faults: Pick<NodeFaults, 'isResponsive' | 'areConnected'>,
  loop: RealLoop,
): () => Leader | undefined {
  const asked = new Set<string>();
  let known: Leader | undefined;
  let confirmedMs = 0;

  function leader(): Leader | undefined {
    if (known === undefined) return undefined;
    const { name, voters } = known;
    const reached = voters.filter((voter) => faults.isResponsive(voter) && faults.areConnected(name, voter));
    if (!faults.isResponsive(name) || reached.length < quorum(voters.length)) known = undefined;
    return known;
  }

  async function statusOf(name: string): Promise<PeerStatus | undefined> {
    try {
      const { status, body } = await connections.request(name, { method: 'GET', path: '/shoal/v1/status' });
      return status === 200 ? (JSON.parse(body) as PeerStatus) : undefined;
    } catch {
      return undefined;
    }
  }

  async function ask(name: string): Promise<void> {
    asked.add(name);
    const status = await statusOf(name);
    asked.delete(name);
    if (status?.role === 'leader' && status.quorum && status.term >= (known?.term ?? 0)) {
      const voters = status.members.filter(({ voter }) => voter).map((member) => member.name);
      known = { name, term: status.term, voters };
      confirmedMs = loop.nowMs();
    } else if (known?.name === name) known = undefined;
  }

  function candidates(): readonly string[] {
    const current = leader();
    const silentMs = loop.nowMs() - confirmedMs;
    if (current === undefined || silentMs > overdueMs) return members().filter(faults.isResponsive);
    return silentMs < confirmMs ? [] : [current.name];
  }

  (function poll(): void {
    for (const name of candidates()) if (!asked.has(name)) loop.spawn(ask(name));
    loop.after(searchMs, poll);
  })();
  return leader;
}
