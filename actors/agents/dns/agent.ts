// Cluster DNS. Each peer answers from its own state, so discovery needs neither the leader nor a quorum.

import { objectKey, peerId } from '../../../cluster/ids.ts';
import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { owningPeer } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { DnsAnswer, DnsEvent, DnsRecord } from '../../../cluster/ports/dns.ts';
import { get } from '../../../cluster/state/query.ts';
import { createRecorder } from '../../core/recorder.ts';
import type { Recorder } from '../../core/recorder.ts';
import type { PeerServices } from '../../core/services.ts';
import { attempt } from '../../core/supervisor.ts';
import type { Agent, Reachability } from '../agent.ts';
import { deniedClient } from './egress.ts';
import type { DnsClient } from './egress.ts';
import { lookupShortName } from './short-names.ts';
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

  let recorder: Recorder | undefined;
  const told = new Set<string>();

  const clientAt = (ip: string): DnsClient => ({ ip, uid: services.host?.ports.podNetwork?.podAt?.(ip) });

  function mayLeaveCluster(ip: string): boolean {
    const denied = deniedClient(services.state(), clientAt(ip));
    if (denied === null) return true;
    if (denied === 'unknown' || told.has(denied.metadata.uid)) return false;
    if (told.size >= dnsLimits.deniedPodsMax) told.clear();
    told.add(denied.metadata.uid);
    recorder ??= createRecorder(services, 'cluster-dns', services.self.name);
    recorder.event(
      denied,
      'Warning',
      'DNSQueryRefused',
      'The pod asked for a name outside the cluster, but its ' +
        'NetworkPolicies allow no egress to DNS. To allow it, add an egress rule for port 53 to the namespace kube-system.',
    );
    return false;
  }

  function answerTo({ question, client }: DnsEvent): DnsAnswer {
    const zone = { state: services.state(), isNodeDead };
    const answer = (client && lookupShortName(zone, question, clientAt(client))) || lookup(zone, question);
    // The target of an ExternalName Service is not the client's choice, so it carries no data.
    const isOutside = answer.forward !== undefined && answer.records.length === 0;
    if (isOutside && client !== undefined && !mayLeaveCluster(client)) return { code: 'REFUSED', records: [] };
    return { ...answer, records: rotate(answer.records) };
  }

  return {
    // A half-loaded state would deny that names exist. Until now the port is closed and pods use their standby.
    start: () => port.open(),
    finding() {
      const detail = port.problem?.() ?? null;
      return detail === null ? null : { check: 'dns', detail };
    },
    stop() {
      port.close();
      recorder?.stop();
    },
    on: {
      dns(query) {
        const answer = attempt(services, { name: 'agents/dns', key: 'a query' }, () => answerTo(query));
        port.answer(query.id, answer ?? { code: 'SERVFAIL', records: [] });
      },
    },
  };
}
