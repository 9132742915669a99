// What a run measures.

export const metrics = {
  unavailability: { title: 'Replica time not ready', unit: '%', better: 'lower' },
  downtime: { title: 'Downtime per service', unit: 's', better: 'lower' },
  recovery: { title: 'Time to recover a replica', unit: 's', better: 'lower' },
  podsMoved: { title: 'Pods evicted and replaced', unit: 'pods', better: 'lower' },
  gpuAllocated: { title: 'GPUs allocated', unit: '%', better: 'higher' },
  cpuAllocated: { title: 'CPU allocated', unit: '%', better: 'higher' },
  unplaced: { title: 'Pods left without a node', unit: 'pods', better: 'lower' },
} as const;

export type MetricName = keyof typeof metrics;

export const metricNames = Object.keys(metrics) as MetricName[];

export interface Measurement {
  /** Metrics that don't apply to the run are left out. */
  readonly metrics: Partial<Record<MetricName, number>>;
  readonly curve: Curve;
}

/** All runs of one case have the same labels and x values. */
export interface Curve {
  readonly xLabel: string;
  readonly yLabel: string;
  readonly points: readonly (readonly [number, number])[];
}
