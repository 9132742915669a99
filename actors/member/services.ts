// What a member's link gives to agents, the scheduler and controllers.

import type { Callouts } from '../core/callouts.ts';
import type { Core } from '../core/core.ts';
import type { PeerServices } from '../core/services.ts';
import type { LinkServices } from '../peer/link.ts';
import type { Membership } from './membership/membership.ts';
import type { Replication } from './replication/replication.ts';
import type { WorkerServer } from './worker-serving/server.ts';

export interface MemberSources {
  readonly replication: Pick<Replication, 'commands' | 'gossip' | 'isFlapping' | 'log'>;
  readonly membership: Pick<Membership, 'has' | 'isWitness'>;
  readonly callouts: Callouts;
  readonly usage: NonNullable<PeerServices['usage']>;
  readonly askRoutes: NonNullable<PeerServices['askRoutes']>;
  readonly workers?: Pick<WorkerServer, 'liveness'>;
}

export function memberServices({ config }: Core, sources: MemberSources): LinkServices {
  const { replication, membership, workers, callouts, usage, askRoutes } = sources;
  return {
    self: { nodeInfo: { ...config.nodeInfo, 'shoal.dev/api-port': String(config.apiPort) } },
    callouts,
    usage,
    askRoutes,
    submit: replication.commands.submit,
    liveness: (peer) =>
      workers?.liveness(peer) ?? { ...replication.gossip.liveness(peer), stranger: !membership.has(peer) },
    isWitness: membership.isWitness,
    ping: replication.gossip.ask,
    isFlapping: replication.isFlapping,
    logHealth: () => ({
      hasLeader: replication.log.describe().leader !== null,
      slowWriteMs: replication.log.slowWriteMs(),
    }),
  };
}
