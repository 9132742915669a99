// Combines an autoscaler's metrics into one replica count, with the conditions that explain it.

import { sourceFields } from '../../../../cluster/objects/kinds/autoscaler.ts';
import type { MetricSource, MetricType } from '../../../../cluster/objects/kinds/autoscaler.ts';
import type { Condition } from '../../../../cluster/objects/types.ts';
import { limitMessages, limitReplicas, remember, stabilize } from './behavior.ts';
import type { ScalingHistory } from './behavior.ts';
import type { Recommendation, Workload } from './replicas.ts';
import { inactive } from './target.ts';

export interface Reading {
  readonly type: MetricType;
  readonly source: MetricSource;
  /** Text says why the metric couldn't be read. */
  readonly result: Recommendation | string;
}

export interface Decision {
  readonly replicas: number;
  /** For the event, if the count changes. */
  readonly why: string;
  /** Conditions other than AbleToScale. */
  readonly conditions: readonly Condition[];
  readonly ableToScale: Condition;
}

export const ableToScale = (reason: string, message: string): Condition => ({
  type: 'AbleToScale',
  status: 'True',
  reason,
  message,
});

/** Decides how many replicas the workload should have, and adds the recommendation to the history. */
export function decide(
  workload: Workload,
  readings: readonly Reading[],
  history: ScalingHistory,
  nowMs: number,
): Decision {
  const { autoscaler, replicas: current } = workload,
    { minReplicas = 1, maxReplicas } = autoscaler.spec;
  const hold = (...conditions: Condition[]): Decision => ({
    replicas: current,
    why: '',
    conditions,
    ableToScale: ableToScale('SucceededGetScale', "the HPA controller was able to get the target's current scale"),
  });
  if (current === 0) {
    return hold(inactive('ScalingDisabled', 'scaling is disabled since the replica count of the target is zero'));
  }
  if (current > maxReplicas) {
    return { ...hold(), replicas: maxReplicas, why: 'Current number of replicas above Spec.MaxReplicas' };
  }
  if (current < minReplicas) {
    return { ...hold(), replicas: minReplicas, why: 'Current number of replicas below Spec.MinReplicas' };
  }

  const wanted = ({ result }: Reading): number => (typeof result === 'string' ? -1 : Math.max(0, result.replicas));
  const [highest] = readings.toSorted((a, b) => wanted(b) - wanted(a));
  if (highest === undefined) return hold();
  const recommended = wanted(highest);
  // The metric that is missing might have asked for more, so the others may only scale up.
  const failed = readings.find(({ result }) => typeof result === 'string');
  if (failed !== undefined && recommended < current) {
    const why = `the HPA was unable to compute the replica count: ${failed.result}`;
    return hold(inactive(`FailedGet${failed.type}Metric`, why));
  }

  const stable = stabilize(autoscaler, current, recommended, history, nowMs);
  remember(history.recommendations, { atMs: nowMs, replicas: recommended });
  const { replicas, reason } = limitReplicas(autoscaler, current, stable, history, nowMs);
  const message = `the HPA was able to successfully calculate a replica count from ${describe(highest)}`;
  return {
    replicas,
    why: replicas > current ? `${describe(highest)} above target` : 'All metrics below target',
    ableToScale: stabilityCondition(stable, recommended),
    conditions: [
      { type: 'ScalingActive', status: 'True', reason: 'ValidMetricFound', message },
      {
        type: 'ScalingLimited',
        status: replicas === stable ? 'False' : 'True',
        reason,
        message: limitMessages[reason],
      },
    ],
  };
}

function stabilityCondition(stable: number, recommended: number): Condition {
  if (stable === recommended) return ableToScale('ReadyForNewScale', 'recommended size matches current size');
  return stable > recommended
    ? ableToScale('ScaleDownStabilized', 'recent recommendations were higher than the current one')
    : ableToScale('ScaleUpStabilized', 'recent recommendations were lower than the current one');
}

function describe({ type, source: { name, metric, target } }: Reading): string {
  if (metric !== undefined) return `${type.toLowerCase()} metric ${metric.name}`;
  return `${name} resource${target.averageValue === undefined ? ' utilization (percentage of request)' : ''}`;
}

/** An entry of `status.currentMetrics`. One that failed stays empty, so that positions match `spec.metrics`. */
export function metricStatus({ type, source: { target: _, ...identity }, result }: Reading): object {
  if (typeof result === 'string') return { type: '' };
  return { type, [sourceFields[type]]: { ...identity, current: result.current } };
}
