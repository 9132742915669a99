// An agent runs on every peer, leader or not, and keeps something on its node in line with the cluster state.

import type { PeerId } from '../../cluster/ids.ts';
import type { Finding } from '../../cluster/objects/records/nodes/node-checks.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import type { VolumeUse } from '../../cluster/objects/records/volumes/volume-use.ts';
import type { HostEventOf, HostPortName } from '../../cluster/ports/host.ts';
import type { AddressLoss } from '../../cluster/protocol/workers.ts';
import type { Concerns } from '../../cluster/state/concerns.ts';
import type { Change } from '../../cluster/state/types.ts';
import type { PeerServices, RuntimeResult } from '../core/services.ts';

/** An agent implements only what it needs. Any of these can be called before `start`. */
export interface Agent {
  /** Called once, when the state is caught up or, without a quorum, on the stored state (see `services.isStale`). */
  start?(): void;
  /** The agent was started on the stored state, and that state has now caught up. */
  caughtUp?(): void;
  /**
   * One log entry was applied. Entries that `concernsOf` maps to `nobody` are skipped. Prefer `concerns` to
   * scanning `changes`: the simulator computes it once for all peers.
   */
  changes?(concerns: Concerns, changes: readonly Change[]): void;
  /** A snapshot replaced the state. An agent without this method gets the difference through `changes`. */
  reset?(): void;
  /** A member became alive, suspect or dead, was removed, or its self-checks began or ceased to fail. */
  liveness?(peer: PeerId): void;
  /** On a worker: pods have given up these addresses. `unknown` if its member can't say which. */
  addressesLost?(losses: readonly AddressLoss[] | 'unknown'): void;
  /** The result of `Reachability.unreachable` changed. */
  reachability?(): void;
  /** Handlers for the events of host ports, other than replies to calls. */
  readonly on?: { readonly [Name in HostPortName]?: (event: HostEventOf<Name>) => void };
  /** What is broken in this agent's part of the node. Polled every second; a finding makes the node NotReady. */
  finding?(): Finding | null;
  /** The peer is stopping, or the agent has failed. Containers, routes and mounts stay in place. */
  stop?(): void;
}

/** This node's own view of the pod network. */
export interface Reachability {
  /** Live nodes whose endpoints to avoid while others remain, sorted by name. */
  unreachable(): readonly string[];
}

/** The room that deleted data takes on this node. */
export interface RoomMaker {
  offeredBytes(): number;
  /** Erases deleted data until the disk can take this much more, or none is left. */
  makeRoom(bytes: number, done: () => void): void;
}

/** What an agent may use of the others. These work while the other agent is down. */
export interface Siblings extends Reachability, RoomMaker {
  /** Sends this node's heartbeat out of turn. */
  beatNow(): void;
  /** The result of `unreachable` changed. */
  reachabilityChanged(): void;
  claimUses(): readonly ClaimUse[];
  /** Starts a container under its pod's lease, or refuses. */
  startFenced(pod: Pod, start: ContainerStart): void;
}

/** The latest reading of a claim on this node. */
export interface ClaimUse extends VolumeUse {
  readonly namespace: string;
  readonly name: string;
  readonly capacityBytes: number;
  readonly atMs: number;
}

export interface ContainerStart {
  readonly id: string;
  readonly sandbox: string;
  done(result: RuntimeResult): void;
}

export interface AgentDefinition<Made extends Agent = Agent> {
  /** Null if the agent has nothing to do on this node, as when its port is absent. It is called again after the agent has failed. */
  create(services: PeerServices, siblings: Siblings): Made | null;
  /** What it holds expires within seconds, so it restarts within one. */
  readonly isUrgent?: boolean;
}
