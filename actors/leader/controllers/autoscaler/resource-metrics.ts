// CPU and memory of a workload's pods, from the measurements that also serve `kubectl top`.

import type { NodeUsage, UsageFound } from '../../../../cluster/usage.ts';
import { autoscalerLimits } from '../../../../cluster/limits/autoscaler.ts';
import type { MetricSource } from '../../../../cluster/objects/kinds/autoscaler.ts';
import { conditionOf, isReady } from '../../../../cluster/objects/conditions.ts';
import { quantityMilli } from '../../../../cluster/objects/quantity.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { recommendFromPods, sum } from './replicas.ts';
import type { PodSample, Recommendation, Workload } from './replicas.ts';
import { sidecarsOf } from '../../../../cluster/objects/kinds/pod-containers.ts';

export function recommendFromResource(
  workload: Workload,
  source: MetricSource,
  found: UsageFound,
  nowWallMs: number,
): Recommendation | string {
  const { name, container, target } = source;
  if (name !== 'cpu' && name !== 'memory') return `${name} is not measured; use cpu or memory`;
  const isCounted = (one: { readonly name: string }): boolean => container === undefined || one.name === container;
  const samples: PodSample[] = [];
  for (const pod of workload.pods) {
    const containers = [...pod.spec.containers, ...sidecarsOf(pod)].filter(isCounted);
    const ofPod = container === undefined ? quantityMilli(pod.spec.resources?.requests?.[name] ?? '0') : 0;
    const request = ofPod || sum(containers.map((one) => quantityMilli(one.resources?.requests?.[name] ?? '0') ?? 0));
    const lacking = request === 0 ? containers[0] : containers.find((one) => !one.resources?.requests?.[name]);
    if (target.averageValue === undefined && lacking !== undefined && !ofPod) {
      return `missing request for ${name} in container ${lacking.name} of Pod ${pod.metadata.name}`;
    }
    if (containers.length === 0) continue;
    const usage = found.get(pod.spec.nodeName ?? '');
    const values = (usage?.pods.find(({ uid }) => uid === pod.metadata.uid)?.containers ?? [])
      .filter(isCounted)
      .map(({ cpuNano, memoryBytes }) => (name === 'cpu' ? Math.ceil(cpuNano / 1e6) : memoryBytes * 1000));
    const warmingUp = name === 'cpu' && usage !== undefined && values.length > 0 && isWarmingUp(pod, usage, nowWallMs);
    const starting = pod.status?.phase === 'Pending' || warmingUp;
    samples.push({ request, starting, value: values.length === 0 ? null : sum(values) });
  }
  return recommendFromPods(workload, target, samples);
}

function isWarmingUp(pod: Pod, { takenAtMs, windowMs }: NodeUsage, nowWallMs: number): boolean {
  const startedMs = parseTime(pod.status?.startTime);
  const changedMs = parseTime(conditionOf(pod.status?.conditions, 'Ready')?.lastTransitionTime);
  if (startedMs === null || changedMs === null) return true;
  if (nowWallMs - startedMs < autoscalerLimits.cpuInitializationMs) {
    return !isReady(pod) || takenAtMs - windowMs < changedMs;
  }
  return !isReady(pod) && changedMs - startedMs < autoscalerLimits.initialReadinessMs;
}
