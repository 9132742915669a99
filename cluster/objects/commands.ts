// Commands that change objects, and their outcomes.

import type { ObjectKey, PeerId, Revision, Term, Uid } from '../ids.ts';
import type { Delta } from './values/delta.ts';
import type { KubeObject } from './types.ts';

/**
 * Identity of a command. A command that is proposed twice (a retry over a lost leader) is applied once.
 * `sequence` grows by one per command of one run (`incarnation`) of one peer.
 */
export interface CommandId {
  readonly origin: PeerId;
  readonly incarnation: number;
  readonly sequence: number;
}

/** What must hold of the object, else the whole command is refused with Conflict. */
export interface Expectation {
  readonly revision?: Revision;
  readonly uid?: Uid;
}

export type Op =
  /**
   * The object has everything but resourceVersion (and what `allocate.ts` gives out: clusterIP, nodePort).
   */
  | { readonly op: 'create'; readonly key: ObjectKey; readonly object: KubeObject }
  /** Replaces the whole object; metadata.uid must be that of the stored one. */
  | { readonly op: 'update'; readonly key: ObjectKey; readonly object: KubeObject; readonly expect?: Expectation }
  | { readonly op: 'delete'; readonly key: ObjectKey; readonly expect?: Expectation };

/** What the Lease of a project must say for a write to take effect (protocol/project-fence.ts). */
export interface ProjectFence {
  readonly namespace: string;
  readonly holder: string;
  readonly transitions: number;
}

/** All operations take effect at one revision, or none does. */
export interface Command {
  readonly id: CommandId;
  /**
   * Set by the scheduler and the controllers: the term whose leader made it. Refused under any other term.
   */
  readonly fence?: Term;
  /** The client that asked for it. Shoal's own commands have none. */
  readonly account?: string;
  /** Set if the client's request had one. */
  readonly projectFence?: ProjectFence;
  readonly ops: readonly Op[];
}

/** An update that carries only what changed since the revision that it expects. */
export interface DeltaOp {
  readonly op: 'delta';
  readonly key: ObjectKey;
  readonly delta: Delta;
  readonly expect: Expectation;
}

/** A command as an entry of the log holds it. */
export interface LoggedCommand extends Omit<Command, 'ops'> {
  readonly ops: readonly (Op | DeltaOp)[];
}

export type RefusalReason = 'AlreadyExists' | 'NotFound' | 'Conflict' | 'Invalid' | 'Forbidden' | 'Fenced' | 'TooOld';

/** Why a command changed nothing: a value, the same on every member. */
export interface Refusal {
  readonly reason: RefusalReason;
  readonly message: string;
  readonly key?: ObjectKey;
  /** The field at fault, for `details.causes`, e.g. `spec.clusterIP`. */
  readonly field?: string;
}

export type Outcome =
  /** `objects`: per op, the object as stored, or as last stored for a delete. */
  | { readonly ok: true; readonly revision: Revision; readonly objects: readonly KubeObject[] }
  | { readonly ok: false; readonly refusal: Refusal };

/** One object's change. For DELETED, `object` is the last version with `resourceVersion` of the deletion. */
export interface Change {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED';
  readonly key: ObjectKey;
  readonly revision: Revision;
  readonly object: KubeObject;
  readonly previous: KubeObject | null;
}
