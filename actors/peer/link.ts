// How a peer is connected to its cluster. A member implements this with the log and gossip, and a worker with one
// connection to a member.

import type { LogDescription } from '../../cluster/log/log.ts';
import type { Finding } from '../../cluster/objects/records/nodes/node-checks.ts';
import type { PeerEvent } from '../../cluster/ports.ts';
import type { PeerServices } from '../core/services.ts';
import type { PeerStatus, Standing } from './status.ts';

export interface ClusterLink {
  /** What agents may know of the cluster, besides the state. */
  readonly services: LinkServices;
  /** Adapts the services for the agents alone. */
  forAgents?(services: PeerServices): PeerServices;
  /** Only a link that follows the log can fall behind it. */
  readonly progress?: LogProgress;
  /** Why the peer can't start on what its disk holds, or null. */
  obstacle?(): string | null;
  /** Called once the peer's new incarnation is on disk. */
  start(): void;
  event(event: LinkEvent): void;
  /** Tells the cluster of this node's readiness without waiting for the next heartbeat. */
  beatNow(): void;
  /** Hands over what the peer does for the cluster, then calls `done`. */
  retire(done: () => void): void;
  stop(): void;
  describe(): LogDescription;
  status(): PeerStatus;
  /** For a link whose `status` is costly. */
  standing?(): Standing;
}

export interface LinkServices extends Pick<
  PeerServices,
  | 'submit'
  | 'liveness'
  | 'isWitness'
  | 'ping'
  | 'isFlapping'
  | 'usage'
  | 'askRoutes'
  | 'callouts'
  | 'signedTokens'
  | 'auditAddresses'
  | 'logHealth'
> {
  /** What the role adds to the peer's description of its node. */
  readonly self: Partial<Pick<PeerServices['self'], 'isWorker' | 'labels' | 'nodeInfo'>>;
}

export interface LogProgress {
  tick(): void;
  finding(): Finding | null;
}

/** The events that the peer doesn't handle by itself. */
export type LinkEvent = Exclude<
  PeerEvent,
  { type: 'timer' | 'fact-saved' | 'host' | `runtime-${string}` | `container-${string}` | `sandbox-${string}` }
>;
