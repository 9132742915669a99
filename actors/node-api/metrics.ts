// The metrics that every node has, whether it is a member or a worker.

import { versionInfo } from '../../cluster/api/model/version.ts';
import { metricsText, single } from '../../cluster/metrics.ts';
import type { Family, Sample } from '../../cluster/metrics.ts';
import { claimMetrics } from '../agents/stats/claims.ts';
import type { KubeletFigures } from '../agents/kubelet/kubelet.ts';
import type { Core, ProcessFigures } from '../core/core.ts';

/**
 * The kubelet's page of metrics. It has only the kubelet's part, so that scraping both the API and the kubelet doesn't
 * count requests twice.
 */
export function kubeletMetricsPage(core: Core, kubelet: KubeletFigures, runtime: readonly Family[]): string {
  return metricsText([
    buildInfo,
    ...ofKubelet(core, kubelet),
    ...runtime,
    ...core.failures.families(),
    ...ofProcess(core.config.process?.() ?? null),
  ]);
}

export const buildInfo: Family = {
  name: 'kubernetes_build_info',
  type: 'gauge',
  help: 'Always 1; the labels give the Kubernetes version.',
  samples: [
    {
      labels: {
        git_version: versionInfo.gitVersion,
        major: versionInfo.major,
        minor: versionInfo.minor,
        platform: versionInfo.platform,
      },
      value: 1,
    },
  ],
};

export const samplesOf = (label: string, values: Readonly<Record<string, number>>): readonly Sample[] =>
  Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }));

export function ofKubelet(
  core: Core,
  { pods, containers, startSeconds, claims = [] }: KubeletFigures,
): readonly Family[] {
  return [
    {
      name: 'kubelet_node_name',
      type: 'gauge',
      help: 'Always 1; the label gives the node name.',
      samples: [{ labels: { node: core.config.name }, value: 1 }],
    },
    single('kubelet_running_pods', 'gauge', 'Pods with a running sandbox on this node.', pods),
    {
      name: 'kubelet_running_containers',
      type: 'gauge',
      help: 'Containers on this node, by state.',
      samples: samplesOf('container_state', containers),
    },
    {
      name: 'kubelet_pod_start_duration_seconds',
      type: 'histogram',
      help: 'Time from seeing a pod until it runs.',
      samples: startSeconds === undefined ? [] : [{ labels: {}, value: startSeconds }],
    },
    ...claimMetrics(claims),
  ];
}

export function ofProcess(figures: ProcessFigures | null): readonly Family[] {
  if (figures === null) return [];
  const { cpuSeconds, startedAtSeconds, residentBytes, virtualBytes, openFiles, openFilesMax } = figures;
  const known = (name: string, help: string, value: number | null): readonly Family[] =>
    value === null ? [] : [single(name, 'gauge', help, value)];
  return [
    single('process_cpu_seconds_total', 'counter', 'User and system CPU time, in seconds.', cpuSeconds),
    single('process_start_time_seconds', 'gauge', 'Process start time, in Unix seconds.', startedAtSeconds),
    single('process_resident_memory_bytes', 'gauge', 'Resident memory, in bytes.', residentBytes),
    ...known('process_virtual_memory_bytes', 'Virtual memory, in bytes.', virtualBytes),
    ...known('process_open_fds', 'Number of open file descriptors.', openFiles),
    ...known('process_max_fds', 'Limit on open file descriptors.', openFilesMax),
  ];
}
