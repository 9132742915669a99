// The replica count that one metric recommends. Values are in thousandths.

import { autoscalerLimits } from '../../../../cluster/limits/autoscaler.ts';
import type { Autoscaler, MetricValue } from '../../../../cluster/objects/kinds/autoscaler.ts';
import { isReady } from '../../../../cluster/objects/conditions.ts';
import { canonicalQuantity, quantityMilli } from '../../../../cluster/objects/quantity.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';

export interface Workload {
  readonly autoscaler: Autoscaler;
  readonly replicas: number;
  /** The label selector of the pods, as text. */
  readonly selector: string;
  /** Neither terminating nor finished. */
  readonly pods: readonly Pod[];
}

export interface Recommendation {
  readonly replicas: number;
  readonly current: MetricValue;
}

export interface PodSample {
  /** Null if the pod reported nothing. */
  readonly value: number | null;
  /** The pod isn't under load yet, so its value says nothing. */
  readonly starting: boolean;
  /** Needed for a utilization target only. */
  readonly request: number;
}

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

const quantityOf = (milli: number): string => canonicalQuantity(`${BigInt(Math.floor(milli))}m`);

function isNearTarget(
  {
    autoscaler: {
      spec: { behavior },
    },
  }: Workload,
  ratio: number,
): boolean {
  const tolerance = (ratio > 1 ? behavior?.scaleUp : behavior?.scaleDown)?.tolerance ?? autoscalerLimits.tolerance;
  const share = (quantityMilli(tolerance) ?? 0) / 1000;
  return ratio >= 1 - share && ratio <= 1 + share;
}

/** For a metric with a value per pod. Returns the reason if there is nothing to go by. */
export function recommendFromPods(
  workload: Workload,
  target: MetricValue,
  samples: readonly PodSample[],
): Recommendation | string {
  const measured = samples.filter(({ value, starting }) => value !== null && !starting);
  if (measured.length === 0) return 'did not receive metrics for targeted pods (pods might be unready)';
  const isUtilization = target.averageValue === undefined;
  const goal = isUtilization ? (target.averageUtilization ?? 1) : (quantityMilli(target.averageValue) ?? 1);
  const total = (some: readonly PodSample[]): number => sum(some.map(({ value }) => value ?? 0));
  const level = (some: readonly PodSample[]): number =>
    Math.floor(
      isUtilization ? (total(some) * 100) / sum(some.map(({ request }) => request)) : total(some) / some.length,
    );
  const current = {
    averageValue: quantityOf(total(measured) / measured.length),
    ...(isUtilization ? { averageUtilization: level(measured) } : {}),
  };

  // Pods without a value dampen the change: they count as idle when scaling up, and as busy when scaling down.
  const direction = Math.sign(level(measured) - goal);
  const assumed = samples.flatMap((sample): PodSample[] => {
    if (sample.value !== null && !sample.starting) return [sample];
    if (direction > 0) return [{ ...sample, value: 0 }];
    const busy = isUtilization ? (sample.request * Math.max(100, goal)) / 100 : goal;
    return sample.starting ? [] : [{ ...sample, value: busy }];
  });
  const replicas = Math.ceil((level(assumed) * assumed.length) / goal);
  const isConsistent =
    Math.sign(level(assumed) - goal) === direction && Math.sign(replicas - workload.replicas) === direction;
  const scales = isConsistent && !isNearTarget(workload, level(assumed) / goal);
  return { replicas: scales ? replicas : workload.replicas, current };
}

/** For a metric with one value for the whole workload, such as the length of a queue. */
export function recommendFromTotal(workload: Workload, target: MetricValue, total: number): Recommendation {
  const isAverage = target.averageValue !== undefined;
  const goal = quantityMilli(target.averageValue ?? target.value ?? '') ?? 1;
  const level = isAverage ? total / workload.replicas : total;
  const current = isAverage ? { averageValue: quantityOf(Math.ceil(level)) } : { value: quantityOf(total) };
  if (isNearTarget(workload, level / goal)) return { replicas: workload.replicas, current };
  const factor = isAverage ? 1 : workload.pods.filter(isReady).length;
  return { replicas: Math.ceil((total * factor) / goal), current };
}
