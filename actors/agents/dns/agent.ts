// Cluster DNS. Each peer answers from its own state, so discovery needs neither the leader nor a quorum.

import { objectKey, peerId } from '../../../cluster/ids.ts';
import { owningPeer } from '../../../cluster/objects/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { DnsRecord } from '../../../cluster/ports/dns.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../services.ts';
import type { Agent, Reachability } from '../agent.ts';
import { lookup } from './zone.ts';

export function createDnsAgent(services: PeerServices, paths?: Reachability): Agent | null {
  const port = services.host?.ports.dns;
  if (port === undefined) return null;

  function isNodeDead(name: string): boolean {
    if (paths?.unreachable().includes(name) === true) return true;
    const node = get(services.state(), objectKey(resources.nodes, '', name));
    const peer = node === null ? null : owningPeer(node);
    return peer !== null && services.liveness(peerId(peer)).status === 'dead';
  }

  /** Most clients use the first address, so start the list at a random one. Aliases must stay in front. */
  function rotate(records: readonly DnsRecord[]): readonly DnsRecord[] {
    const first = records.findLastIndex(({ type }) => type === 'CNAME') + 1;
    if (records.length - first < 2) return records;
    const cut = first + services.random.below(records.length - first);
    return [...records.slice(0, first), ...records.slice(cut), ...records.slice(first, cut)];
  }

  return {
    // A half-loaded state would deny that names exist. Until now the port is closed and pods use their standby.
    start: () => port.open(),
    stop: () => port.close(),
    finding() {
      const detail = port.problem?.() ?? null;
      return detail === null ? null : { check: 'dns', detail };
    },
    on: {
      dns({ id, question }) {
        const answer = lookup({ state: services.state(), isNodeDead }, question);
        port.answer(id, { ...answer, records: rotate(answer.records) });
      },
    },
  };
}
