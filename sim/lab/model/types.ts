// What a run is made of, once traces have been read and random choices drawn.

import { gpuResource } from '../../../actors/leader/scheduler/policies.ts';
import type { Labels } from '../../../cluster/objects/selector.ts';
import type { PodSpec, ResourceList } from '../../../cluster/objects/types.ts';
import type { Use } from './use.ts';

/** Shared by all replicas that ask for the same. */
export interface Template {
  /** The service that it belongs to, or null for a task that stands alone. */
  readonly service: Service | null;
  readonly namespace: string;
  readonly labels: Labels;
  readonly spec: PodSpec;
  readonly use?: Use;
  /** Only for the jobs of a log: each pod of a job gets its own node, or the job gets as few nodes as fit. */
  readonly layout?: 'apart' | 'packed';
}

export interface Service {
  readonly name: string;
  /** The service is down while fewer replicas are ready, unless it wants fewer. */
  readonly minReady: number;
  readonly maxPerNode?: number | undefined;
  readonly application?: string | undefined;
  /** Whether the whole application counts as down while this service is down. Defaults to true. */
  readonly critical?: boolean | undefined;
  /** The planner must not move or stop the service's pods. */
  readonly staysPut?: boolean;
  /** The service never runs an extra pod, so the planner can't move its pods. */
  readonly neverSurges?: boolean;
}

/** One pod is wanted from `fromMs` to `untilMs`, and replaced whenever it is evicted. A warm-up has negative times. */
export interface Replica {
  readonly template: Template;
  readonly fromMs: number;
  readonly untilMs: number;
  /** For a task: its name in the results and in usage traces. */
  readonly name?: string;
  /** The running time that a batch task needs, and its checkpoints. The task ends before `untilMs` if it completes. */
  readonly work?: Work;
  readonly logged?: LoggedTimes;
}

/** What a log records of a job, in all its attempts. */
export interface LoggedTimes {
  readonly waitMs: number | undefined;
  readonly ranMs: number;
  /** The part of `ranMs` that a failure or a preemption undid. */
  readonly lostMs: number;
  /** From its arrival to the end of its last attempt. */
  readonly spanMs: number | undefined;
}

export interface Work {
  readonly ms: number;
  /** In milliseconds: the work between two checkpoints, and the time to write one and to read one. */
  readonly checkpoint?: { readonly every: number; readonly takes: number; readonly restore: number } | undefined;
  readonly gang?: GangShape | undefined;
  /** The declared time limit of each attempt. */
  readonly limitMs?: number | undefined;
  /** At its limit, the task goes to the back of the queue, and later resumes from its last checkpoint. */
  readonly requeue?: boolean | undefined;
}

export interface GangShape {
  readonly size: number;
  /** An elastic gang also runs with this few pods. */
  readonly min?: number | undefined;
  /** `rack`, `zone` or a node label. See `withinLabel`. */
  readonly within?: string | undefined;
  /** In milliseconds: what each restart takes besides start-up and restoring, and the longest wait for replacements. */
  readonly restart?: number | undefined;
  readonly hold?: number | undefined;
}

export const disciplines = ['priority', 'in-order', 'backfill', 'preemptive', 'preemptive-backfill'] as const;
export type Discipline = (typeof disciplines)[number];

export const backfills = (queue: Discipline | undefined): boolean =>
  queue === 'backfill' || queue === 'preemptive-backfill';

/** Whether the queue's order includes the running tasks, so that a task preempts those that come after it. */
export const preemptsByRank = (queue: Discipline | undefined): boolean =>
  queue === 'preemptive' || queue === 'preemptive-backfill';

export const rackLabel = 'topology.kubernetes.io/rack';

/** The label that a gang's `within` stands for, or undefined if no node has it. */
export const withinLabel = (within: string, nodes: readonly { readonly labels: Labels }[]): string | undefined =>
  [within, `topology.kubernetes.io/${within}`, ...(within === 'node' ? ['kubernetes.io/hostname'] : [])].find((label) =>
    nodes.some(({ labels }) => Object.hasOwn(labels, label)),
  );

/** As in scenarios. Containers keep running through all but `kill`. */
export const outageActions = ['kill', 'isolate', 'pause', 'crash'] as const;
/** A `slow` node stays Ready, but its tasks take longer. */
export const labActions = [...outageActions, 'slow'] as const;
export type OutageAction = (typeof labActions)[number];

export const isSlow = ({ action }: { readonly action?: string | undefined }): boolean => action === 'slow';

export interface Outage {
  readonly node: string;
  /** Negative for an outage that began before the run. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** `kill` by default. */
  readonly action?: OutageAction;
  /** Only with `slow`: tasks take this many times as long. */
  readonly factor?: number | undefined;
  /** For one drop of a flapping link: when the flapping began. */
  readonly sinceMs?: number;
}

export type Span = Pick<Outage, 'fromMs' | 'untilMs'>;

/** A time in which a node takes no new pods, but keeps those that it has. */
export type Drain = Pick<Outage, 'node' | 'fromMs' | 'untilMs'>;

export const gpuModelLabel = 'nvidia.com/gpu.product';

/** `gpu` is a whole number of devices, or a fraction of one. */
export function podSpecOf(cpu: string, memory: string, gpu: number, image = 'none'): PodSpec {
  const requests: ResourceList = {
    cpu,
    memory,
    ...(gpu > 0 ? { [gpuResource]: `${Math.ceil(gpu * 1000 - 1e-6)}m` } : {}),
  };
  return { containers: [{ name: 'main', image, resources: { requests } }] };
}

export const isGpuAmount = (gpu: number): boolean => gpu < 1 || Number.isInteger(gpu);

export const templateOf = (spec: PodSpec, service: Service | null = null): Template => ({
  service,
  namespace: 'default',
  labels: service === null ? {} : { app: service.name },
  spec,
});
