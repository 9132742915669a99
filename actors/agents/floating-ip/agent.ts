// Answers for the floating addresses that this node is elected to hold. It does nothing in a cluster that has none.

import type { PeerId } from '../../../cluster/ids.ts';
import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import { isVirtualIp } from '../../../cluster/objects/floating-ip.ts';
import type { FloatingIp } from '../../../cluster/objects/floating-ip.ts';
import { floatingIpsOf, peerNodes, usesFloatingIps } from '../../../cluster/state/floating-ips.ts';
import type { Recorder } from '../../core/recorder.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent } from '../agent.ts';
import { createDuplicateCheck } from './duplicates.ts';
import { electedHolder, fitness, fitnessOf, peerOfNode } from './election.ts';
import type { Fitness } from './election.ts';
import { createAddressHolder } from './holding.ts';
import { createSupportReport } from './support.ts';

export interface FloatingIpAgent extends Agent {
  /** A member's heartbeat arrived, or this peer made its own. */
  heartbeat(peer: PeerId): void;
  /** Whether this peer's heartbeat should say that it is stopping. */
  isStopping(): boolean;
  /** Lets other nodes take over, then calls `done`. If this node holds nothing, that is at once. */
  handOver(done: () => void): void;
}

const withoutPort: FloatingIpAgent = {
  heartbeat: () => undefined,
  isStopping: () => false,
  handOver: (done) => done(),
};
const addressOf = ({ metadata }: FloatingIp): string => metadata.name;

export function createFloatingIpAgent(
  services: PeerServices,
  recorder: Recorder,
  beatNow: () => void,
): FloatingIpAgent {
  const { host, self, clock } = services,
    port = host?.ports.floatingIp;
  if (host === undefined || port === undefined) return withoutPort;
  const holder = createAddressHolder(services, port),
    support = createSupportReport(services);
  const check = createDuplicateCheck(services, host, port, recorder, review);
  const known = new Map<PeerId, Fitness>();
  let phase: 'new' | 'unused' | 'running' | 'stopping' | 'stopped' = 'new';
  let incarnation: number | undefined,
    timer: unknown = null,
    refreshAtMs = 0;
  /** Addresses that no other node could take when this peer began to stop. */
  let orphans: readonly string[] = [];

  function review(): void {
    if (phase === 'unused' && usesFloatingIps(services.state())) {
      phase = 'running';
      for (const { metadata } of peerNodes(services.state())) {
        const peer = peerOfNode(services.state(), metadata.name);
        if (peer !== null) known.set(peer, fitnessOf(services, peer));
      }
      inspect();
    }
    if (phase !== 'running') return;
    const records = floatingIpsOf(services.state()),
      own = records.filter((record) => electedHolder(services, record) === self.name);
    const active = records.filter((record) => record.phase === 'active');
    holder.update(own.filter((record) => record.phase === 'active').map(addressOf), new Set(active.map(addressOf)));
    check(own.filter((record) => record.phase === 'checking'));
    if (records.length > 0 || usesFloatingIps(services.state())) return;
    phase = 'unused';
    known.clear();
    disarm();
  }

  function inspect(): void {
    timer = clock.setTimeout(() => {
      inspect();
      review();
      refresh();
    }, floatingIpLimits.inspectMs);
    port?.inspect(
      host?.expect('floatingIp', floatingIpLimits.commandTimeoutMs, (reply) => {
        if (reply?.type === 'inspected' && phase === 'running') support.set(reply.support);
      }) ?? '',
    );
  }

  function refresh(): void {
    if (services.nowMs() < refreshAtMs || phase !== 'running' || fitnessOf(services, self.id) !== fitness.ready) return;
    refreshAtMs = services.nowMs() + floatingIpLimits.refreshMs;
    holder.announceAgain();
  }

  function observe(peer: PeerId): void {
    if (phase !== 'running') return;
    const fit = fitnessOf(services, peer),
      before = known.get(peer);
    if (services.liveness(peer).stranger === true) known.delete(peer);
    else known.set(peer, fit);
    const hasRefuted = peer === self.id && hasNewIncarnation();
    if (fit === before && !hasRefuted) return;
    review();
    // A node that comes back from isolation is less fit than the others, and must not draw traffic before it has caught up.
    if (fit !== fitness.absent && fitnessOf(services, self.id) <= fit) holder.announceAgain();
  }

  /** This peer was suspected, so another may have taken over for a moment. */
  function hasNewIncarnation(): boolean {
    const before = incarnation;
    incarnation = services.liveness(self.id).beat?.incarnation;
    return before !== undefined && before !== incarnation;
  }

  function handOver(done: () => void): void {
    if (phase !== 'running') return done();
    phase = 'stopping';
    disarm();
    beatNow();
    const held = new Set(holder.addresses()),
      records = floatingIpsOf(services.state()).filter((record) => held.has(addressOf(record)));
    const successors = new Set(records.flatMap((record) => electedHolder(services, record) ?? []));
    // Services work without the peer, but the API doesn't.
    orphans = records
      .filter((record) => !isVirtualIp(record) && electedHolder(services, record) === null)
      .map(addressOf);
    if (successors.size === 0) return done();
    holder.update(orphans, held);
    for (const name of successors) {
      const peer = peerOfNode(services.state(), name);
      if (peer !== null) services.ping?.(peer);
    }
    timer = clock.setTimeout(() => {
      holder.update(orphans, new Set());
      done();
    }, floatingIpLimits.handOverMs);
  }

  function disarm(): void {
    if (timer !== null) clock.clearTimeout(timer);
    timer = null;
  }

  return {
    handOver,
    heartbeat: observe,
    liveness: observe,
    isStopping: () => phase === 'stopping',
    start() {
      phase = 'unused';
      review();
    },
    caughtUp: review,
    reset: review,
    changes({ floatingIps, nodes, references }) {
      if (floatingIps === true || references.has('kube-system') || (nodes.size > 0 && phase === 'unused')) review();
      if (phase === 'running' && nodes.has(self.name)) support.sync();
    },
    stop() {
      phase = 'stopped';
      disarm();
      holder.stop(orphans);
    },
  };
}
