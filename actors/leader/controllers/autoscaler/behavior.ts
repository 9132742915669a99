// Turns a recommended replica count into the one to set: stabilization windows, rate policies, minimum and maximum.

import { autoscalerLimits } from '../../../../cluster/limits/autoscaler.ts';
import { defaultScaleDown, defaultScaleUp } from '../../../../cluster/objects/kinds/autoscaler.ts';
import type { Autoscaler, ScalingRules } from '../../../../cluster/objects/kinds/autoscaler.ts';

export interface Timed {
  readonly atMs: number;
  readonly replicas: number;
}

export interface ScalingHistory {
  readonly recommendations: Timed[];
  /** Replicas added, or removed if negative. */
  readonly changes: Timed[];
}

export function remember(entries: Timed[], entry: Timed): void {
  if (entries.push(entry) > autoscalerLimits.historyMax) entries.shift();
}

const within = (entries: readonly Timed[], seconds: number, nowMs: number): number[] =>
  entries.filter(({ atMs }) => atMs > nowMs - seconds * 1000).map(({ replicas }) => replicas);

/** Moves from `current` only as far as every recommendation in the window agrees. */
export function stabilize(
  { spec: { behavior } }: Autoscaler,
  current: number,
  recommended: number,
  history: ScalingHistory,
  nowMs: number,
): number {
  const upSeconds = behavior?.scaleUp?.stabilizationWindowSeconds ?? 0;
  const downSeconds = behavior?.scaleDown?.stabilizationWindowSeconds ?? autoscalerLimits.scaleDownWindowSeconds;
  const lowest = Math.min(recommended, ...within(history.recommendations, upSeconds, nowMs));
  const highest = Math.max(recommended, ...within(history.recommendations, downSeconds, nowMs));
  return Math.min(Math.max(current, lowest), highest);
}

export const limitMessages = {
  DesiredWithinRange: 'the desired count is within the acceptable range',
  TooManyReplicas: 'the desired replica count is more than the maximum replica count',
  TooFewReplicas: 'the desired replica count is less than the minimum replica count',
  ScaleUpLimit: 'the desired replica count is increasing faster than the maximum scale rate',
  ScaleDownLimit: 'the desired replica count is decreasing faster than the maximum scale rate',
} as const;

export function limitReplicas(
  { spec }: Autoscaler,
  current: number,
  wanted: number,
  history: ScalingHistory,
  nowMs: number,
): { readonly replicas: number; readonly reason: keyof typeof limitMessages } {
  const { minReplicas = 1, maxReplicas, behavior } = spec;
  const most = current + allowedStep(behavior?.scaleUp ?? defaultScaleUp, 1, current, history, nowMs);
  const fewest = current - allowedStep(behavior?.scaleDown ?? defaultScaleDown, -1, current, history, nowMs);
  if (wanted > most && most < maxReplicas) return { replicas: most, reason: 'ScaleUpLimit' };
  if (wanted > maxReplicas) return { replicas: maxReplicas, reason: 'TooManyReplicas' };
  if (wanted < fewest && fewest > minReplicas) return { replicas: fewest, reason: 'ScaleDownLimit' };
  if (wanted < minReplicas) return { replicas: minReplicas, reason: 'TooFewReplicas' };
  return { replicas: wanted, reason: 'DesiredWithinRange' };
}

/** How many replicas the policies still allow in this direction. Each counts from the start of its own period. */
function allowedStep(
  rules: ScalingRules,
  direction: 1 | -1,
  current: number,
  history: ScalingHistory,
  nowMs: number,
): number {
  if (rules.selectPolicy === 'Disabled') return 0;
  const steps = rules.policies.map(({ type, value, periodSeconds }) => {
    const changed = within(history.changes, periodSeconds, nowMs).reduce((sum, one) => sum + one, 0);
    const allowed = type === 'Pods' ? value : Math.ceil(((current - changed) * value) / 100);
    return Math.max(0, allowed - direction * changed);
  });
  return steps.reduce((a, b) => (rules.selectPolicy === 'Min' ? Math.min(a, b) : Math.max(a, b)));
}
