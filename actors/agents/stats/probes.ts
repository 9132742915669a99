// /metrics/probes: the results and durations of the probes of this node's pods.

import type { Family } from '../../../cluster/metrics.ts';
import type { PodContext } from '../pod/context.ts';
import { podLabels } from './snapshot.ts';

export function probeMetrics(pods: readonly PodContext[]): Family[] {
  const counts = pods.flatMap(({ pod, probes = [] }) =>
    probes.map((count) => ({
      ...count,
      uid: pod.metadata.uid,
      labels: { container: count.container, ...podLabels(pod), probe_type: count.type },
    })),
  );
  return [
    {
      name: 'prober_probe_total',
      type: 'counter',
      help: 'Probes, by result.',
      samples: counts.flatMap(({ labels, uid, results }) =>
        Object.entries(results).map(([result, value]) => ({ labels: { ...labels, pod_uid: uid, result }, value })),
      ),
    },
    {
      name: 'prober_probe_duration_seconds',
      type: 'histogram',
      help: 'Duration of probes.',
      samples: counts.map(({ labels, seconds }) => ({ labels, value: seconds })),
    },
  ];
}
