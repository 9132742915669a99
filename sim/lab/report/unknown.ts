// Says why a metric is unknown for some policies, and what would make it known.

import { sum } from '../../../cluster/sum.ts';
import { plural } from '../../scenario/output/table.ts';
import { labLimits } from '../model/limits.ts';
import { completionMetrics, waitMetrics } from '../model/metrics.ts';
import type { MetricName } from '../model/metrics.ts';
import type { Outcome } from '../model/outcomes.ts';
import type { RunResult } from '../results/compare.ts';

/** `runs` are all those of the policies that lack the metric in some seed. */
export function unknownText(metric: MetricName, runs: readonly RunResult[]): string {
  const reason = reasonFor(metric, runs);
  return reason === null ? `${metric} does not apply here.` : `${metric} is unknown, because ${reason}`;
}

function reasonFor(metric: MetricName, runs: readonly RunResult[]): string | null {
  const lacking = runs.filter(({ metrics }) => !(metric in metrics));
  const hasGangs = runs.some(({ metrics }) => 'ettr' in metrics);
  if (metric === 'timeBetweenFailures' && hasGangs) return 'the largest gangs met no failure in some run. Add time.';
  if (metric === 'recovery' && runs.some(({ evidence }) => evidence))
    return 'no replica was lost in some run. Add time.';
  const isOfTimes = [...waitMetrics, ...completionMetrics].includes(metric) && (metric !== 'utilization' || hasGangs);
  if (!isOfTimes || !lacking.some(({ taskSummary }) => taskSummary)) {
    return lacking.length < runs.length ? 'some run had nothing to measure it by.' : null;
  }
  const count = (...outcomes: Outcome[]): number =>
    sum(lacking.flatMap(({ taskSummary }) => outcomes.map((outcome) => taskSummary?.groups[0]?.counts[outcome] ?? 0)));
  const dropped = waitMetrics.includes(metric) ? count('left') : count('left', 'timed-out');
  if (dropped > 0)
    return `${plural(dropped, 'task')} left or timed out, and the others are no fair sample. Compare tasksCompleted.`;
  const open = count('running', 'stuck', 'never-started');
  if (open === 0) return 'more tasks arrive before or after the duration. Give them a "count", and time to arrive.';
  const what = `${plural(open, 'task')} didn't end within ${labLimits.durationsMax} times the duration`;
  if (!lacking.some(({ played }) => played?.endsWithRecord)) return `${what}. Raise the duration, or lower the load.`;
  return `the recorded outages end before ${plural(open, 'task')} did. Shorten the duration, or give a CSV trace "repeat".`;
}
