// Counts the results and durations of a pod's probes, for /metrics/probes.

import { newDistribution, observe } from '../../../cluster/metrics.ts';
import type { Distribution } from '../../../cluster/metrics.ts';

export type ProbeOutcome = 'successful' | 'failed' | 'unknown';

export interface ProbeCount {
  readonly container: string;
  /** `Startup`, `Readiness` or `Liveness`. */
  readonly type: string;
  readonly results: Partial<Record<ProbeOutcome, number>>;
  readonly seconds: Distribution;
}

export interface ProbeRun extends Pick<ProbeCount, 'container' | 'type'> {
  readonly outcome: ProbeOutcome;
  readonly tookMs: number;
}

const buckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export function countProbe(counts: ProbeCount[], { container, type, outcome, tookMs }: ProbeRun): void {
  let count = counts.find((each) => each.container === container && each.type === type);
  if (count === undefined) {
    count = { container, type, results: {}, seconds: newDistribution(buckets) };
    counts.push(count);
  }
  count.results[outcome] = (count.results[outcome] ?? 0) + 1;
  observe(count.seconds, tookMs / 1000);
}
