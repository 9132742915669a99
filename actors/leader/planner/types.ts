// What the planner is told, and what it answers. The leader and the lab each supply the input from their own records.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { VictimSource } from '../scheduler/preemption.ts';
import type { Profile } from '../scheduler/profile.ts';
import type { ClusterView } from '../scheduler/view.ts';

export interface PlannerInput extends Pick<VictimSource, 'count'> {
  readonly view: ClusterView;
  readonly profile: Profile;
  /** Pods that the scheduler found no node for. */
  readonly waiting: readonly Pod[];
  /** By the uid of the pods' controller. Null if the planner must leave its pods alone. */
  applicationOf(owner: string): Application | null;
  /** Whether the node has been Ready for long enough to be given running pods. */
  isStable(node: string): boolean;
  /** Counts rounds, so that all of a large cluster is examined in turn. */
  readonly turn?: number;
  /** False if the scheduler won't preempt lower priorities. */
  readonly preempts?: boolean;
  /** Limits the search to these goals. */
  readonly goals?: readonly Goal[] | undefined;
}

export interface Application {
  readonly wanted: number;
  /** The ready replicas that it needs. Any further one is a spare. */
  readonly needed: number;
  readonly ready: readonly Pod[];
  /** The ready pods that may be started elsewhere and then stopped. */
  readonly movable: readonly Pod[];
  /** The ready pods that may be stopped while they are spares. */
  readonly stoppable: readonly Pod[];
  /** It was serving until a failure took its pods. */
  readonly ranBefore: boolean;
  /** Its disruption budget, which other applications may share, and how many pods that lets go. */
  readonly budget?: { readonly id: string; readonly allowed: number };
}

export type Goal = 'room' | 'exposure' | 'relief' | 'policy';

export interface Plan {
  readonly goal: Goal;
  /** Completes "Moving from a to b …". */
  readonly reason: string;
  readonly moves: readonly Move[];
  /** The pod for which the freed room must be kept. It may still have to preempt lower priorities there. */
  readonly waiting?: { readonly pod: Pod; readonly node: string };
}

export interface Move {
  readonly pod: Pod;
  readonly from: string;
  /** Null for a spare that gives way: it stops, and its replacement waits like any other pod. */
  readonly to: string | null;
}
