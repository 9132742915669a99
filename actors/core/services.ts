// What a peer gives to the actors that live in it. Machines close over this; their context stays plain data.
// What always holds: every callback comes later, as an event of its own, never from inside the call that
// asked for it; and none comes after the peer has stopped.

import type { SchedulingPolicy } from '../../cluster/objects/records/applications/scheduling-policy.ts';
import type { RuntimeCall, RuntimeFailure, ContainerFact, ImageFact, SandboxFact, Route } from '../../cluster/ports.ts';
import type { NodeName, PeerId, Term } from '../../cluster/ids.ts';
import type { HostEventOf, HostPortName, HostPorts } from '../../cluster/ports/host.ts';
import type { Random } from '../../cluster/random.ts';
import type { Op, Outcome, Refusal } from '../../cluster/state/types.ts';
import type { AddressAudit } from '../../cluster/protocol/workers.ts';
import type { State } from '../../cluster/state/state.ts';
import type { Beat, Liveness } from '../../cluster/protocol/gossip.ts';
import type { RuntimeUsage, UsageFound, UsageWanted } from '../../cluster/usage.ts';
import type { Callouts } from './callouts.ts';
import type { ActorClock, NodeCapacity } from './core.ts';
import type { Failures } from './failures.ts';
import type { KubeletSettings } from './kubelet-settings.ts';
import type { IssuedToken, TokenRequest } from '../../cluster/protocol/workers.ts';
import type { NoRoom } from '../../cluster/protocol/not-appended.ts';

export type { ActorClock, NodeCapacity };

/**
 * `Unavailable`: nobody could append it in time; `uncertain`: it may have been applied, or still be;
 * `overloaded`: this peer has too many under way to take it.
 */
export type SubmitOutcome =
  | Outcome
  | {
      readonly ok: false;
      readonly refusal: Omit<Refusal, 'reason'>
        & { readonly reason: 'Unavailable'; readonly uncertain?: true; readonly overloaded?: true }
        & { readonly code?: NoRoom['code']; readonly namesVoters?: true };
    };

export type RuntimeResult =
  | {
      readonly ok: true; readonly value: string; readonly sandbox?: SandboxFact;
        readonly container?: ContainerFact;
      readonly list?: { readonly sandboxes: readonly SandboxFact[];
        readonly containers: readonly ContainerFact[] };
      readonly usage?: RuntimeUsage;
      readonly images?: readonly ImageFact[];
      readonly warning?: string;
    }
  | { readonly ok: false; readonly failure: RuntimeFailure };

export interface HostServices {
  readonly ports: HostPorts;
  /** Returns an op to pass to the port. `done` gets the event delivered with that op, or null on a timeout. */
  expect<Name extends HostPortName>(
    port: Name, timeoutMs: number, done: (reply: HostEventOf<Name> | null) => void,
  ): string;
}

/** How a worker, which has no signing key, gets ServiceAccount tokens. */
export interface SignedTokens {
  held(request: TokenRequest): IssuedToken | undefined;
  /** Asks a member, unless that is under way. The token comes with the concern `tokenKeys`. Returns why the last try failed. */
  request(request: TokenRequest): string | null;
}

/** Asks whether a node's rules have dropped a pod's address, and follow a state no older than `revision`. */
export interface RouteQuestion {
  readonly ip: string;
  readonly revision: number;
}

export interface PeerServices {
  readonly self: {
    readonly isWorker?: true;
    readonly id: PeerId; readonly name: NodeName; readonly hostIP: string; readonly version: string;
    readonly capacity: NodeCapacity;
    readonly kubelet?: KubeletSettings | undefined;
    readonly labels: Readonly<Record<string, string>>;
    readonly nodeInfo: Readonly<Record<string, string>>;
  };
  /** This peer's applied state; read only. It is a new value after each applied snapshot: do not keep it. */
  state(): State;
  /**
   * True until this peer has caught up with a leader for the first time since it started. Its state may then be
   * older than what is on the node, so nothing may be deleted just because the state doesn't list it.
   */
  isStale?(): boolean;
  /**
   * Only on a member: what may hold up its writes. `slowWriteMs` is the longest recent write to its own log, including
   * one that hasn't finished.
   */
  logHealth?(): { readonly hasLeader: boolean; readonly slowWriteMs: number };
  /** Monotonic milliseconds. */
  nowMs(): number;
  wallMs(): number;
  readonly random: Random;
  /** A fresh UUID v4 text from the random port. */
  newUid(): string;
  readonly clock: ActorClock;
  /** Proposes the ops as one command. `fence` is given by what runs on the leader only. */
  submit(ops: readonly Op[], fence: Term | null, done: (outcome: SubmitOutcome) => void): void;
  /** One call to the container runtime. */
  runtime(call: RuntimeCall, done: (result: RuntimeResult) => void): void;
  /** Gives up a call that was passed to `runtime`, and aborts it if it is a pull. Its `done` is not called. */
  cancelRuntime?(call: RuntimeCall): void;
  /** Makes a sandbox's creation fail if it still waits for its turn. Its `done` is called in any case. */
  withdrawRuntime?(call: RuntimeCall): void;
  /** Only on a worker. */
  readonly signedTokens?: SignedTokens;
  /** Only on a worker: asks its member about these nodes, or all if there are none. Null if no member has answered. */
  auditAddresses?(nodes: readonly string[], done: (audit: AddressAudit | null) => void): void;
  traffic(routes: readonly Route[]): void;
  /** The optional ports to this node's operating system. */
  readonly host?: HostServices;
  /** Measures CPU and memory on these nodes. A node that doesn't answer in time is left out. */
  usage?(wanted: UsageWanted, done: (found: UsageFound) => void): void;
  /** Only on a member: tells whether all these nodes have dropped the address within a drain's time. */
  askRoutes?(peers: readonly PeerId[], question: RouteQuestion, done: (isDropped: boolean) => void): void;
  /** Calls to webhooks and aggregated APIs; left out where nobody is called. */
  readonly callouts?: Pick<Callouts, 'ask' | 'close'>;
  /** What is known of a member or worker; a `stranger` is neither by the log: it was taken out, or never let in. */
  liveness(peer: PeerId): { readonly status: Liveness; readonly beat: Beat | null;
    readonly stranger?: boolean };
  /** Only on a member: whether the log lists the peer as a witness. Agents hear of a change as they do of liveness. */
  isWitness?(peer: PeerId): boolean;
  /** Pings a member out of turn, which gives it this peer's latest heartbeat. */
  ping?(peer: PeerId): void;
  /** Whether the member's latest absence followed closely on a brief one. */
  isFlapping?(peer: PeerId): boolean;
  /** Only for the leader's actors: whether their writes have queued up within this time, by default a few seconds. */
  isBacklogged?(withinMs?: number): boolean;
  /** Only for the leader's actors: urgent work is being held back, which counts as a backlog that has just ended. */
  reportBacklog?(): void;
  trace(area: string, what: string, fields: Readonly<Record<string, string | number | boolean | null>>): void;
  /** Where supervisors report. Without it, a throw is not contained. */
  readonly failures?: Failures | undefined;
  /** Only on a supervised child's services. See `within`. */
  enter?(work: () => void): void;
  /** Set if the operator chose one. */
  readonly electionTimeoutMs?: number | undefined;
  /** Used while this peer leads. */
  readonly schedulingPolicy?: SchedulingPolicy | undefined;
  /** What this peer doesn't run while it leads. See leader/pause.ts. */
  readonly paused?: readonly string[] | undefined;
}
