// What a run measures.

import type { Details } from './details.ts';
import type { NodeChart } from './node-chart.ts';
import type { TaskSummary } from './outcomes.ts';

export const metrics = {
  unavailability: { title: 'Replica time not ready', unit: '%', better: 'lower' },
  downtime: { title: 'Downtime per service', unit: 's', better: 'lower' },
  recovery: { title: 'Time to recover a replica', unit: 's', better: 'lower' },
  podsMoved: { title: 'Pods evicted and replaced', unit: 'pods', better: 'lower' },
  gpuAllocated: { title: 'GPUs allocated', unit: '%', better: 'higher' },
  cpuAllocated: { title: 'CPU allocated', unit: '%', better: 'higher' },
  unplaced: { title: 'Pods left without a node', unit: 'pods', better: 'lower' },
  needlessEvictions: { title: 'Needless evictions', unit: 'pods', better: 'lower' },
  preemptions: { title: 'Pods preempted', unit: 'pods', better: 'lower' },
  priorityDowntime: { title: 'Downtime per service of the highest priority', unit: 's', better: 'lower' },
  failedRequests: { title: 'Requests that failed', unit: '%', better: 'lower' },
  latency: { title: '99th percentile of latency', unit: 'ms', better: 'lower' },
  symptoms: { title: 'Symptoms', unit: 'per run', better: 'lower' },
  quorumLost: { title: 'Time without a quorum', unit: 's', better: 'lower' },
  servicesUp: { title: 'Services up at the end', unit: '%', better: 'higher' },
  applicationsServed: { title: 'Applications with all critical services up at the end', unit: '%', better: 'higher' },
  survived: { title: 'Runs that end with every replica ready, and never lack memory', unit: '%', better: 'higher' },
  plannedMoves: { title: 'Pods moved or stopped by a plan', unit: 'pods', better: 'lower' },
  tasksCompleted: { title: 'Tasks completed', unit: '%', better: 'higher' },
  waitingTime: { title: 'Time from arrival to first start', unit: 's', better: 'lower' },
  completionTime: { title: 'Time from arrival to completion', unit: 's', better: 'lower' },
  workLost: { title: 'Running time lost to interruptions', unit: '%', better: 'lower' },
  cpuUsed: { title: 'CPU used', unit: '%', better: 'higher' },
  memoryUsed: { title: 'Memory used', unit: '%', better: 'higher' },
  cpuShortage: { title: 'Node time short of CPU', unit: '%', better: 'lower' },
  memoryShortage: { title: 'Node time short of memory', unit: '%', better: 'lower' },
  ettr: { title: 'Effective training time ratio', unit: '%', better: 'higher' },
  ettrLargest: { title: 'Effective training time ratio of the largest gangs', unit: '%', better: 'higher' },
  timeBetweenFailures: { title: 'Mean time between failures of the largest gangs', unit: 'h', better: 'higher' },
  failuresLargest: { title: 'Interruptions of the largest gangs by failures', unit: 'failures', better: 'lower' },
  checkpointInterval: { title: 'Checkpoint interval of the largest gangs', unit: 'min', better: null },
  timeUseful: { title: 'Cluster time in useful work', unit: '%', better: 'higher' },
  timeLost: { title: 'Cluster time in lost work', unit: '%', better: 'lower' },
  timeCheckpoints: { title: 'Cluster time in checkpoints', unit: '%', better: 'lower' },
  timeRestarts: { title: 'Cluster time in starts and restarts', unit: '%', better: 'lower' },
  timeWaiting: { title: 'Cluster time held by gangs that wait for a node', unit: '%', better: 'lower' },
  timeIdle: { title: 'Cluster time idle or down', unit: '%', better: 'lower' },
  nodesDown: { title: 'Nodes down on average', unit: '%', better: 'lower' },
  nodesDownMax: { title: 'Most nodes down at once', unit: 'nodes', better: 'lower' },
  boundedSlowdown: { title: 'Bounded slowdown', unit: 'times', better: 'lower' },
  boundedSlowdownP95: { title: '95th percentile of the bounded slowdown', unit: 'times', better: 'lower' },
  waitingTimeP50: { title: "Median of the tasks' waits", unit: 's', better: 'lower' },
  waitingTimeP95: { title: "95th percentile of the tasks' waits", unit: 's', better: 'lower' },
  waitingTimeMax: { title: 'Longest wait of a task', unit: 's', better: 'lower' },
  makespan: { title: 'Makespan, from first arrival to last end', unit: 's', better: 'lower' },
  utilization: { title: 'Useful work within the makespan', unit: '%', better: 'higher' },
  slownessLoss: { title: 'Running time lost to slow nodes', unit: '%', better: 'lower' },
  timeSlow: { title: 'Cluster time lost to slow nodes', unit: '%', better: 'lower' },
} as const;

export type MetricName = keyof typeof metrics;

export const metricNames = Object.keys(metrics) as MetricName[];

export const waitMetrics: readonly MetricName[] = ['waitingTime', 'waitingTimeP50', 'waitingTimeP95', 'waitingTimeMax'];

/** These are unknown unless every task completed. */
export const completionMetrics: readonly MetricName[] = [
  'completionTime',
  'boundedSlowdown',
  'boundedSlowdownP95',
  'makespan',
  'utilization',
];

const taskMetrics: ReadonlySet<MetricName> = new Set([
  ...waitMetrics,
  ...completionMetrics,
  'tasksCompleted',
  'workLost',
  'slownessLoss',
  'ettr',
  'ettrLargest',
  'timeBetweenFailures',
  'failuresLargest',
  'checkpointInterval',
]);

/** Whether it is taken over the tasks that arrive in the window, and not over the window's time. */
export const isOfTasks = (metric: MetricName): boolean => taskMetrics.has(metric);

export interface Measurement {
  /** Metrics that don't apply to the run, or that it couldn't find out, are left out. */
  readonly metrics: Partial<Record<MetricName, number>>;
  readonly curve: Curve;
  /** Only if the study has failures. */
  readonly evidence?: Evidence | undefined;
  readonly played?: Played | undefined;
  readonly warnings?: readonly string[] | undefined;
  readonly details?: Details | undefined;
  readonly taskSummary?: TaskSummary | undefined;
  readonly nodeChart?: NodeChart | undefined;
  /** The policy's settings in effect, with those that follow from others and from its module. */
  readonly settings?: Readonly<Record<string, string>> | undefined;
}

/** What the seed made of the study's workload and failures. */
export interface Played {
  /** Equal for two seeds that drew the same. */
  readonly digest: number;
  /** The share of the run from the first to the last outage of a file that is played once. */
  readonly traceShare?: number | undefined;
  /** The run could follow its tasks only until the recorded outages ended. */
  readonly endsWithRecord?: true | undefined;
}

export interface Evidence {
  /** Whether the seed draws the outages' times, lengths or nodes. */
  readonly isRandom: boolean;
  /** Nodes that fail together count as one outage. */
  readonly outages: number;
  /** How often so many nodes were down that evictions stopped. Null unless two overlapping outages can cause that. */
  readonly halts: number | null;
  /**
   * What each outage cost. Beyond `costBinsMax` outages, several share an entry. Under `workLost` it counts the tasks'
   * pods that an outage stopped or slowed.
   */
  readonly costs: Partial<Record<MetricName, readonly number[]>>;
}

/** All runs of one case have the same labels and x values, unless they have `unitMs`. */
export interface Curve {
  readonly xLabel: string;
  readonly yLabel: string;
  /** The unit of x, for a curve that ends when its run does. */
  readonly unitMs?: number | undefined;
  readonly points: readonly (readonly [number, number])[];
}
