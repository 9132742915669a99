// The options of the lab's discrete-event simulation (`../timeline.ts`), and the types that its modules share.

import type { Pod } from '../../../../cluster/objects/types.ts';
import type { Timings } from '../../../../cluster/state/nodes/timings.ts';
import type { ScenarioNode } from '../../../scenario/file/nodes.ts';
import type { TaskPolicy } from '../../../world/policy/lab-policy.ts';
import type { RowsMax } from '../../model/details.ts';
import type { ExperimentSpec } from '../../model/schema.ts';
import type { Discipline, Drain, GangShape, Outage, Replica, Service, Template } from '../../model/types.ts';
import type { Binding } from '../cluster.ts';
import type { FailureHistory } from '../history.ts';
import type { Cancel, Concurrency, Starter } from '../starter.ts';
import type { Task } from './task.ts';

export interface TimelineOptions {
  /** The length of the window, which begins at time 0. */
  readonly durationMs: number;
  /** Without this, the run ends with its window. */
  readonly sequel?: Sequel | undefined;
  /** End with the last task, if that is before the end of the duration. */
  readonly stopsWhenDone?: boolean | undefined;
  readonly startupMs: number;
  readonly detectionMs: number;
  readonly timings: Timings;
  readonly images?: ExperimentSpec['images'];
  readonly concurrency?: Concurrency;
  readonly preemption?: boolean;
  /** An eviction counts as needless if the node's outage lasted no longer than this. */
  readonly briefOutageMs?: number;
  /** The names of the voting nodes. If there are none, the control plane never fails. */
  readonly voters?: readonly string[];
  /** The most rows in each detail table. By default, no rows are recorded. */
  readonly rowsMax?: RowsMax;
  /** Whether to record the chart of nodes over time. */
  readonly chartsNodes?: boolean;
  /** Whether the failures can make nodes slow, even if this seed draws no such outage. */
  readonly maySlow?: boolean;
  readonly drains?: readonly Drain[];
  /** With this, tasks with work run as gangs, and wait in a queue of their own. */
  readonly queue?: QueueOptions | undefined;
  /** Filled during the run, for the policy to read. */
  readonly history?: FailureHistory | undefined;
}

/** What happens after the window, while the run follows the tasks that arrived in it. */
export interface Sequel {
  /** The run gives up at this time. */
  readonly limitMs: number;
  /** Whether the workload has tasks with work that arrive before or after the window. */
  readonly hasOtherTasks: boolean;
  /** Draws what begins in this stretch of time. Null if that is more than a run may hold. */
  draw(fromMs: number, untilMs: number): { replicas: readonly Replica[]; outages: readonly Outage[] } | null;
}

export interface QueueOptions extends TaskPolicy {
  readonly discipline: Discipline;
  readonly spares: number;
  /** How often `checkProgress` is called for each running task. */
  readonly progressWindowMs?: number | undefined;
}

export interface Host {
  readonly node: ScenarioNode;
  readonly starter: Starter;
  readonly slots: Set<Slot>;
  /**
   * The replicas whose pod still runs on this node but was replaced during the current outage, with the time of
   * replacement.
   */
  readonly replaced: Map<Slot, number>;
  /** Outages in progress; they may overlap. */
  outages: number;
  /** How many of the current outages make the node's pods unreachable for clients. */
  cuts: number;
  /** Tasks take this many times as long here. */
  slowdown: number;
  /** When the node last became Ready. Null while it is NotReady. */
  readySinceMs: number | null;
  /** When the node last stopped responding. `wasKilled` says whether it has lost power since. */
  silentSinceMs: number;
  wasKilled: boolean;
  /** The start time of the outage that this node's downtime and evictions are attributed to. */
  cause: number | null;
  /** Incremented whenever the node goes down or comes up, which invalidates its pending timers. */
  epoch: number;
  /** The value of `epoch` when the node last passed the eviction rate limit, so that it waits only once per outage. */
  evictedIn?: number;
}

/** One desired replica. It outlives its pods, which are replaced after failures and moves. */
export interface Slot {
  /** The name of the replica's service or task. `number` distinguishes replicas with the same name. */
  readonly name: string;
  readonly number: number;
  readonly template: Template;
  readonly group: Group | null;
  readonly task: Task | null;
  readonly gang: SlotOwner | null;
  binding: Binding | null;
  /** Set while the pod's containers are starting, and cancels the start. `started` is set once they are up. */
  starting: Cancel | null;
  started: boolean;
  /** The pod is Ready according to the API. */
  listed: boolean;
  /** The pod is Ready, and clients can actually reach it. */
  ready: boolean;
  cause: number | null;
  /** When a failure took the replica down. Null once the replica has recovered. */
  lostAtMs: number | null;
  /** The planner doesn't move the replica before this time. */
  restsUntilMs: number;
}

/** A gang, as its replicas know it. It decides when they get a node, so they are never among the pending replicas. */
export interface SlotOwner {
  readonly id: number;
  readonly shape: GangShape;
  /** Called after the replica's pod began to start, became ready or unready, or lost its node. */
  notice(slot: Slot): void;
  /** Called after the `slowdown` of some of its nodes changed. */
  changeSpeed(): void;
  /** Stops all of the gang's pods. */
  preempt(reason: string): void;
}

/** The replicas of one service. */
export interface Group {
  readonly service: Service;
  readonly template: Template;
  readonly slots: Set<Slot>;
  /** How many of the replicas are Ready according to the API. */
  listed: number;
  hasRun: boolean;
}

/** Room that is reserved on a node for a pending replica, while the `leaving` replicas move off that node. */
export interface Nomination {
  readonly pod: Pod;
  readonly node: string;
  readonly leaving: readonly Slot[];
}

export const priorityOf = ({ template }: Pick<Slot, 'template'>): number => template.spec.priority ?? 0;

export const hasWork = ({ task, gang }: Slot): boolean => task !== null || gang !== null;

export const neededBy = ({ service, slots }: Group): number => Math.min(service.minReady, slots.size);
