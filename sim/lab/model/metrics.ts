// What a run measures.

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
} as const;

export type MetricName = keyof typeof metrics;

export const metricNames = Object.keys(metrics) as MetricName[];

export interface Measurement {
  /** Metrics that don't apply to the run are left out. */
  readonly metrics: Partial<Record<MetricName, number>>;
  readonly curve: Curve;
  /** Only for failures that happen at random times. */
  readonly evidence?: Evidence | undefined;
  /** Only for the run of a scenario that has some. */
  readonly warnings?: readonly string[];
}

export interface Evidence {
  /** Nodes that fail together count as one outage. */
  readonly outages: number;
  /** How often so many nodes were down that evictions stopped. Null unless two overlapping outages can cause that. */
  readonly halts: number | null;
  /** The sum of the outages' costs, and the sum of their squares. */
  readonly costs: Partial<Record<MetricName, readonly [number, number]>>;
}

/** All runs of one case have the same labels and x values. */
export interface Curve {
  readonly xLabel: string;
  readonly yLabel: string;
  readonly points: readonly (readonly [number, number])[];
}
