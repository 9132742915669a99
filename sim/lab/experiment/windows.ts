// Cuts a job log into windows, so that each seed replays another sample of it. A window begins on an empty cluster.

import type { WorkloadSpec } from '../model/schema.ts';
import type { Replica } from '../model/types.ts';
import type { Failures } from './failures.ts';
import { mistake } from './section.ts';
import type { Section } from './section.ts';
import type { Workload } from './workload.ts';

type Windows = NonNullable<WorkloadSpec['windows']>;

const startOf = ({ jobs, starts }: Windows, seed: number): number | undefined =>
  starts === undefined ? (seed - 1) * jobs : starts[seed - 1];

function windowOf({ traced, windows }: Workload, seed: number): { jobs: readonly Replica[]; originMs: number } {
  if (windows === undefined) return { jobs: traced, originMs: 0 };
  const start = startOf(windows, seed) ?? 0;
  const jobs = traced.slice(start, start + windows.jobs);
  return { jobs, originMs: jobs.reduce((first, { fromMs }) => Math.min(first, fromMs), Infinity) };
}

/** The trace's replicas for this seed. A window's first job arrives at time 0. */
export function tracedFor(workload: Workload, seed: number): readonly Replica[] {
  const { jobs, originMs } = windowOf(workload, seed);
  return originMs === 0 ? jobs : jobs.map((job) => ({ ...job, fromMs: job.fromMs - originMs }));
}

/** Recorded outages share the log's clock, so they move with the window. */
export function failuresFor(failures: Failures, workload: Workload, seed: number): Failures {
  const { originMs } = windowOf(workload, seed);
  const { events, replay } = failures;
  const moved = <T extends { fromMs: number; untilMs: number }>(span: T): T => ({
    ...span,
    fromMs: span.fromMs - originMs,
    untilMs: span.untilMs - originMs,
  });
  return { ...failures, ...(events && { events: events.map(moved) }), replay: { ...replay, originMs } };
}

export function checkWindows(workload: Workload, seeds: readonly number[], section: Section): void {
  const { windows, traced } = workload;
  if (windows === undefined) return;
  const count = windows.starts?.length ?? Math.floor(traced.length / windows.jobs);
  const starts = seeds.map((seed) => {
    const start = startOf(windows, seed);
    if (start !== undefined && start >= 0 && start + windows.jobs <= traced.length) {
      const late = tracedFor(workload, seed).filter(({ fromMs }) => fromMs >= section.durationMs).length;
      if (late > 0) section.note(`${late} of the jobs in window ${seed} arrive after the run ends.`);
      return start;
    }
    const cause =
      seed >= 1 && seed <= count
        ? `window ${seed} reaches past the log's ${traced.length} jobs; lower its start`
        : `seed ${seed} has no window, because there are ${count} in the log's ${traced.length} jobs; change "seeds" or the windows`;
    throw mistake(section, ['windows'], cause);
  });
  starts.sort((a, b) => a - b);
  if (starts.some((start, at) => start - (starts[at - 1] ?? -Infinity) < windows.jobs)) {
    section.note('Some windows share jobs, so they are not independent samples, and the intervals are too narrow.');
  }
}
