// Builds the `PeerServices` that agents, the scheduler and controllers see out of a peer's subsystems.

import { nodeName } from '../../cluster/ids.ts';
import type { RuntimeCalls } from '../agents/runtime.ts';
import type { Callouts } from '../core/callouts.ts';
import { uuid } from '../core/core.ts';
import type { Core } from '../core/core.ts';
import type { Membership } from './membership/membership.ts';
import type { Replication } from './replication/replication.ts';
import type { ActorClock, HostServices, PeerServices } from '../core/services.ts';
import type { WorkerServer } from './worker-serving/server.ts';

export interface ServiceSources {
  readonly replication: Pick<Replication, 'commands' | 'gossip' | 'isFlapping'>;
  readonly membership: Pick<Membership, 'has'>;
  readonly runtime: Pick<RuntimeCalls, 'call'> & Partial<Pick<RuntimeCalls, 'cancel'>>;
  readonly host: HostServices;
  readonly callouts: Callouts;
  readonly usage: NonNullable<PeerServices['usage']>;
  readonly workers?: Pick<WorkerServer, 'liveness'>;
  isStale(): boolean;
}

export function createServices(core: Core, clock: ActorClock, sources: ServiceSources): PeerServices {
  const { replication, membership, runtime, host, callouts } = sources;
  const { config } = core;
  return {
    self: {
      id: core.self,
      name: nodeName(config.name),
      hostIP: config.hostIP,
      version: config.version,
      capacity: config.capacity,
      labels: config.labels,
      kubelet: config.kubelet,
      nodeInfo: { ...config.nodeInfo, 'shoal.dev/api-port': String(config.apiPort) },
    },
    clock,
    host,
    callouts,
    state: () => core.state,
    isStale: sources.isStale,
    nowMs: core.now,
    wallMs: () => core.ports.clock.wallMs(),
    random: core.random,
    newUid: () => uuid(core.random),
    submit: replication.commands.submit,
    runtime: runtime.call,
    cancelRuntime: (call) => runtime.cancel?.(call),
    usage: sources.usage,
    traffic: (routes) => core.ports.traffic.apply(routes),
    liveness: (peer) =>
      sources.workers?.liveness(peer) ?? { ...replication.gossip.liveness(peer), stranger: !membership.has(peer) },
    ping: replication.gossip.ask,
    isFlapping: replication.isFlapping,
    trace: core.trace,
    failures: core.failures,
    electionTimeoutMs: config.electionTimeoutMs,
    schedulingPolicy: config.schedulingPolicy,
  };
}
