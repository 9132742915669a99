// The planner's input and output types. The leader and the scheduling lab each build the input from their own records.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { VictimSource } from '../scheduler/preemption.ts';
import type { Profile } from '../scheduler/profile.ts';
import type { ClusterView } from '../scheduler/view.ts';

export interface PlannerInput extends Pick<VictimSource, 'count'> {
  readonly view: ClusterView;
  readonly profile: Profile;
  /** Pods that the scheduler found no node for. */
  readonly waiting: readonly Pod[];
  /** Looks an application up by its controller's uid. Null if the planner must leave its pods alone. */
  applicationOf(owner: string): Application | null;
  /** Whether the node has been Ready for long enough to be given running pods. */
  isStable(node: string): boolean;
  /**
   * False while the memory of the node's pods may still be growing. The planner then moves no pods to free memory on
   * that node.
   */
  isMemorySteady?(node: string): boolean;
  /** Counts the planner's runs, and so selects the part of a large cluster that this run examines. */
  readonly turn?: number;
  /** False if the scheduler won't preempt lower-priority pods. */
  readonly preempts?: boolean;
  /** Limits the search to these goals. */
  readonly goals?: readonly Goal[] | undefined;
}

export interface Application {
  readonly wanted: number;
  /** How many ready replicas the application needs in order to serve. Any others are spares. */
  readonly needed: number;
  readonly ready: readonly Pod[];
  /** The ready pods that may be started elsewhere and then stopped. */
  readonly movable: readonly Pod[];
  /** The ready pods that may be stopped to make room for a pending pod, as long as `needed` ready replicas remain. */
  readonly stoppable: readonly Pod[];
  /** The application was serving until it lost its pods in a failure. */
  readonly ranBefore: boolean;
  /** The disruption budget, which other applications may share, and how many evictions it allows. */
  readonly budget?: { readonly id: string; readonly allowed: number };
}

export type Goal = 'room' | 'exposure' | 'relief' | 'policy';

export interface Plan {
  readonly goal: Goal;
  /** Why the pods move, worded to complete the message "Moving from NODE to NODE …". */
  readonly reason: string;
  readonly moves: readonly Move[];
  /**
   * The pending pod that the plan makes room for, and its target node. The pod may still have to preempt lower-priority
   * pods there.
   */
  readonly waiting?: { readonly pod: Pod; readonly node: string };
}

export interface Move {
  readonly pod: Pod;
  readonly from: string;
  /**
   * The target node. Null means that the pod, which its application can do without, is stopped to make room. Its
   * replacement is then scheduled like any other pod.
   */
  readonly to: string | null;
}
