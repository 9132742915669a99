// /metrics/resource: CPU and memory of the node, its pods and their containers. metrics-server reads this page.

import type { Family } from '../../../cluster/metrics.ts';
import type { UsageCounters, UsageDetails } from '../../../cluster/usage.ts';
import { familiesOf, podLabels } from './snapshot.ts';
import type { ContainerStats, Metric, Snapshot } from './snapshot.ts';

export function resourceMetrics({ node, pods, atMs }: Snapshot): Family[] {
  const containers = pods.flatMap(({ pod, containers: own }) =>
    own.map((each) => [{ container: each.fact.name, ...podLabels(pod) }, each] as const),
  );
  return [
    ...familiesOf(usageMetrics('node'), [[{}, node]], atMs),
    ...familiesOf(
      usageMetrics('pod'),
      pods.map((each) => [podLabels(each.pod), each] as const),
      atMs,
    ),
    ...familiesOf([...usageMetrics('container'), startTime], containers, atMs),
  ];
}

const usageMetrics = (scope: string): Metric<UsageCounters & UsageDetails>[] => [
  [`${scope}_cpu_usage_seconds_total`, `CPU time that the ${scope} has used.`, ({ cpuUs }) => cpuUs / 1e6],
  [`${scope}_memory_working_set_bytes`, `Working set of the ${scope}.`, ({ memoryBytes }) => memoryBytes],
  [`${scope}_swap_usage_bytes`, `Swap that the ${scope} uses.`, ({ memorySwapBytes }) => memorySwapBytes],
];

const startTime: Metric<ContainerStats> = [
  'container_start_time_seconds',
  'Start time, in Unix seconds.',
  ({ fact }) => fact.startedAtMs / 1000,
];
