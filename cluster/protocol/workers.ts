// What workers and members say to each other. Each channel has its own messages, and drops all others.
//
// A worker joins once, and then attaches to one member at a time, both on the join protocol. The session that follows
// runs on the workers' protocol. A message may be lost, repeated or overtaken; its sender repeats what matters.

import type { ObjectKey, PeerId, Revision } from '../ids.ts';
import type { Outcome } from '../objects/commands.ts';
import type { AddressRange } from '../objects/values/address-ranges.ts';
import type { Subnet } from '../objects/values/ipv4.ts';
import type { LevelRange } from '../release.ts';
import type { Liveness } from './gossip.ts';
import type { LogMember } from './log.ts';

/** Where a worker's objects stand in the cluster's history. `shoal recover` starts an epoch, and may reuse revisions. */
export interface Cursor {
  readonly epoch: number;
  readonly revision: Revision;
}

export type DoorMessage =
  /** An encoded message of the join handshake, in either direction. */
  | { readonly type: 'handshake'; readonly frame: Uint8Array }
  | { readonly type: 'admitted'; readonly members: readonly LogMember[] }
  /** With `resumes`, the member leaves out what the worker held at its cursor. */
  | {
      readonly type: 'attach';
      readonly session: string;
      readonly name: string;
      readonly cursor: Cursor;
      readonly resumes: boolean;
      readonly levels: LevelRange;
    }
  | { readonly type: 'attached'; readonly session: string }
  /** Also ends a session that has begun. The connection stays open. */
  | { readonly type: 'declined'; readonly session: string; readonly reason: string }
  /** The peer is no worker, by a state that the leader has just confirmed. */
  | { readonly type: 'removed'; readonly session: string; readonly epoch: number };

export interface Readiness {
  readonly ready: boolean;
  readonly reason: string;
}

export interface TokenRequest {
  readonly pod: ObjectKey;
  readonly podUid: string;
  readonly audience: string;
  readonly expirationSeconds: number;
  /** By the worker's clock, which also decides when the token is due for renewal. */
  readonly askedWallMs: number;
}

export type WorkerRequest =
  /** An encoded command, of which only the operations count. */
  | { readonly what: 'write'; readonly command: Uint8Array }
  | ({ readonly what: 'token' } & TokenRequest)
  | { readonly what: 'certificate'; readonly text: string }
  /** Asks for an `AddressAudit` of these nodes, or of all if there are none. */
  | { readonly what: 'addresses'; readonly nodes: readonly string[] };

/** A frame of the members' own protocol for logs, exec and metrics, to or from `peer`. */
interface Relayed {
  readonly type: 'relayed';
  readonly peer: PeerId;
  readonly frame: Uint8Array;
}

export type FromWorker =
  | ({ readonly type: 'heartbeat'; readonly session: string } & Readiness)
  /** The worker has this many frames of the update, counted from the first. */
  | { readonly type: 'ack'; readonly session: string; readonly sequence: number; readonly frames: number }
  /** The worker no longer waits for any request below `oldest`. */
  | {
      readonly type: 'request';
      readonly session: string;
      readonly id: number;
      readonly oldest: number;
      readonly request: WorkerRequest;
    }
  | Relayed;

/** `head` is an `UpdateHead` as JSON, and `health` its field of that name. The others are lines of objects: see `cluster/workers/lines.ts`. */
export interface Piece {
  readonly section: 'head' | 'own' | 'shared' | 'health';
  readonly data: Uint8Array;
}

export interface UpdateFrame {
  readonly type: 'update';
  readonly session: string;
  readonly sequence: number;
  readonly index: number;
  readonly last: boolean;
  readonly pieces: readonly Piece[];
}

export type ToWorker =
  /** Answers a heartbeat, and repeats its readiness. `workers` is how many the member serves. */
  | ({ readonly type: 'alive'; readonly session: string; readonly workers: number } & Readiness)
  /** Asks the worker to attach to another member, if it can do so unnoticed. */
  | { readonly type: 'move'; readonly session: string; readonly to: PeerId }
  | UpdateFrame
  | Relayed;

export interface IssuedToken extends TokenRequest {
  readonly token: string;
  readonly accountUid: string;
  readonly keyId: string;
}

export type CertificateResult =
  | { readonly ok: true; readonly text: string }
  | { readonly ok: false; readonly message: string };

export type WriteOutcome =
  | Outcome
  | {
      readonly ok: false;
      readonly refusal: { readonly reason: 'Unavailable'; readonly message: string; readonly uncertain?: true };
    };

/** A token comes in `UpdateHead.tokens`, so that it is stored. Its reply only says whether there is one. */
export interface Reply {
  readonly id: number;
  readonly result: WriteOutcome | CertificateResult;
}

export interface PeerHealth extends Readiness {
  readonly peer: PeerId;
  readonly status: Liveness;
}

/** A worker applies an update whole or not at all. Its replies never come before the objects that they changed. */
export interface UpdateHead extends Cursor {
  readonly level: number;
  readonly serviceCidr: string;
  /** The revision at which the shared objects last changed. */
  readonly sharedRevision: Revision;
  /** A complete section lists everything that the worker should hold. The others list changes. */
  readonly complete: { readonly own: boolean; readonly shared: boolean; readonly health: boolean };
  /** In a complete list, peers that are alive and ready are left out. */
  readonly health: readonly PeerHealth[];
  readonly members: readonly LogMember[] | null;
  readonly tokens: readonly IssuedToken[];
  readonly replies: readonly Reply[];
  /** Those since the worker's last update. If `complete.shared` is set, the oldest may be missing. */
  readonly losses: readonly AddressLoss[];
}

/** Addresses that pods have given up. A worker acts on them once, and doesn't keep them. */
export interface AddressLoss {
  readonly subnet: Subnet;
  readonly ips: readonly string[];
}

/** The answer to the request `addresses`, as JSON in the reply's text. */
export interface AddressAudit {
  /** No pod has these addresses. */
  readonly free: readonly AddressRange[];
  /** The nodes to ask about again, because some of their pods haven't reported an address yet. */
  readonly unfinished: readonly string[];
}

/** `lost`: its connection broke or fell silent. `released`: the member let it go for reasons of its own. */
export interface Claim extends Readiness {
  readonly worker: PeerId;
  readonly state: 'attached' | 'lost' | 'released';
}

export type AmongMembers =
  /** Takes the sender's list of the workers that it serves from one version to another. From 0, it is the whole list. */
  | {
      readonly type: 'report';
      readonly run: number;
      readonly from: number;
      readonly to: number;
      readonly claims: readonly Claim[];
    }
  | { readonly type: 'report-ask' }
  | { readonly type: 'to-worker' | 'from-worker'; readonly worker: PeerId; readonly frame: Uint8Array };

export type WorkerMessage = DoorMessage | FromWorker | ToWorker | AmongMembers;
