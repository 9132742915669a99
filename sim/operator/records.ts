// What one run of an operator leaves behind, and the faults that a run can have.

import type { ObjectKey, ResourceName } from '../../cluster/ids.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import type { State } from '../../cluster/state/state.ts';
import type { LoggedErrors } from './output.ts';

/** A write that changed something. */
export interface Write {
  readonly stage: number;
  readonly verb: 'create' | 'update' | 'delete';
  readonly key: ObjectKey;
  readonly object: KubeObject;
  /** Only for an update: the paths of the fields that it changed, without times and the like. */
  readonly fields: readonly string[];
  /** Whether it went to the status subresource. */
  readonly isStatus: boolean;
  /** Whether it replaced the object, which a concurrent write makes fail. */
  readonly isReplace?: boolean;
}

/** The cluster at the end of a stage. */
export interface Checkpoint {
  readonly state: State;
  /** The objects that the operator or the scenario has written so far. Only these are compared. */
  readonly written: ReadonlySet<ObjectKey>;
  /** How many objects of each key anyone has deleted so far. */
  readonly deletions: ReadonlyMap<ObjectKey, number>;
}

export type RefusalCode = 409 | 429 | 500;

/** Stages count from 0, the operator's start. An `object` is a key, with `*` for a name that is random. */
export type OperatorFault =
  /** Strikes once the `nth` such write of the stage has taken effect. */
  | {
      readonly type: 'crash' | 'lost-reply';
      readonly stage: number;
      readonly verb: Write['verb'];
      readonly object: string;
      readonly isStatus: boolean;
      readonly nth: number;
    }
  /** The first such write of the stage is refused with that status. For 409, someone else really writes just before. */
  | {
      readonly type: 'refusal';
      readonly stage: number;
      readonly verb: Write['verb'];
      readonly resource: string;
      readonly isStatus: boolean;
      readonly code: RefusalCode;
    }
  /** From its first write to `resource` in the stage, its watches of that resource lag until it pauses. */
  | { readonly type: 'watch-lag'; readonly stage: number; readonly resource: string }
  /**
   * Once `stage` has settled, the operator restarts and reads `resource` from a cache that stopped at the start of
   * `viewStage`, or just after that stage changed `viewAfter`.
   */
  | {
      readonly type: 'stale-view';
      readonly stage: number;
      readonly resource: string;
      readonly viewStage: number;
      readonly viewAfter: string | null;
    }
  /** Its watches of `resource` stall from `stage` through `lastStage`, and then expire. */
  | { readonly type: 'missed-events'; readonly stage: number; readonly lastStage: number; readonly resource: string }
  /** It is not running from `stage` through `lastStage`. */
  | { readonly type: 'downtime'; readonly stage: number; readonly lastStage: number }
  /** A second instance runs during `stage`. The first write waits for the other instance's, so that they race. */
  | { readonly type: 'two-instances'; readonly stage: number }
  /** The step of `lastStage`, the next one, is taken while the `nth` write of `stage` is on its way. */
  | { readonly type: 'early-step'; readonly stage: number; readonly lastStage: number; readonly nth: number }
  | Tampering;

/** Once `stage` has settled, someone else deletes or edits the object with this key. */
export interface Tampering {
  readonly type: 'foreign-deletion' | 'foreign-edit';
  readonly stage: number;
  readonly object: string;
}

export const isTampering = (fault: OperatorFault | null): fault is Tampering =>
  fault?.type === 'foreign-deletion' || fault?.type === 'foreign-edit';

export interface Symptom {
  readonly type: 'end-state' | 'wrong-deletion' | 'never-settles' | 'stuck' | 'exits' | 'expectation' | 'regenerated';
  readonly stage: number;
  /** One line, without a full stop. */
  readonly headline: string;
  readonly details: readonly string[];
  /** Equal for symptoms that are probably the same bug. */
  readonly signature: string;
}

export interface Run {
  readonly checkpoints: Checkpoint[];
  readonly writes: Write[];
  /** What the scenario's steps changed. */
  readonly changes: Write[];
  /** Every key that existed at some time. */
  readonly keys: Set<ObjectKey>;
  readonly watched: Set<ResourceName>;
  /** What the operator watched by the end of its start-up. */
  startupWatches: ReadonlySet<ResourceName>;
  /** What it read with `resourceVersion=0`, which allows a stale answer. */
  readonly cached: Set<ResourceName>;
  /** The longest silence after which it went on writing. */
  longestPauseMs: number;
  readonly unscriptedExecs: Set<string>;
  /** The messages with which the API refused its requests. */
  readonly refusals: Set<string>;
  /** What may or may not be a bug, depending on what the operator is meant to do. */
  readonly notes: Set<string>;
  errors: LoggedErrors;
  /** Null until the fault strikes. `writes` is the number that preceded it. */
  struck: { readonly stage: number; readonly writes: number; readonly state: State } | null;
  symptom: Symptom | null;
  /** Whether the machine held up the simulator, which may have caused the symptom. */
  hasStalled: boolean;
}

export const newRun = (): Run => ({
  checkpoints: [],
  writes: [],
  changes: [],
  keys: new Set(),
  watched: new Set(),
  startupWatches: new Set(),
  cached: new Set(),
  longestPauseMs: 0,
  unscriptedExecs: new Set(),
  refusals: new Set(),
  notes: new Set(),
  errors: { count: 0, last: '' },
  struck: null,
  symptom: null,
  hasStalled: false,
});

/** `StatefulSet db`, or `StatefulSet shop/db` outside the default namespace. */
export const nameOf = ({ kind, metadata: { namespace = 'default', name } }: KubeObject): string =>
  `${kind} ${namespace === 'default' ? '' : `${namespace}/`}${name}`;
