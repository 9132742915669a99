// Turns the replica counts of one application over time into its measures.

import type { ReplicaCounts } from '../applications.ts';
import { toSeconds } from '../result.ts';
import type { ApplicationResult } from '../result.ts';

/** From the loss of a ready replica until as many are ready as before. */
interface Incident {
  readonly startMs: number;
  readonly before: ReplicaCounts;
  detectMs?: number;
  bindMs?: number;
  readyMs?: number;
}

export interface Tally {
  /** A fault has hit a node of this application (null: it is over). The next loss is timed from then. */
  blame(atMs: number | null): void;
  count(atMs: number, counts: ReplicaCounts, belowBudget: boolean): void;
  bound(atMs: number): void;
  measures(endMs: number): Omit<ApplicationResult, 'namespace' | 'kind' | 'name'>;
}

export function createTally(startMs: number, first: ReplicaCounts): Tally {
  const samples = [{ atMs: startMs, ...first }];
  const incidents: Incident[] = [];
  let previous = first;
  let open: Incident | null = null;
  let faultMs: number | null = null;
  let podsMoved = 0,
    budgetViolations = 0,
    wasBelowBudget = false;

  function followIncident(atMs: number, { ready, desired, reported }: ReplicaCounts): void {
    if (open === null && ready < Math.min(previous.ready, desired)) {
      open = { startMs: faultMs ?? atMs, before: previous };
      incidents.push(open);
    }
    if (open === null) return;
    if (reported < previous.reported) open.detectMs ??= atMs - open.startMs;
    if (ready < Math.min(open.before.ready, desired)) return;
    open.readyMs = atMs - open.startMs;
    open = faultMs = null;
  }

  function longest(phase: 'detectMs' | 'bindMs' | 'readyMs'): number | null {
    const times = incidents.flatMap((incident) => incident[phase] ?? []);
    return times.length === 0 ? null : toSeconds(times.reduce((a, b) => Math.max(a, b)));
  }

  const integral = (endMs: number, height: (counts: ReplicaCounts) => number): number =>
    toSeconds(
      samples.reduce((sum, sample, i) => sum + height(sample) * ((samples[i + 1]?.atMs ?? endMs) - sample.atMs), 0),
    );

  return {
    blame(atMs) {
      faultMs = atMs;
    },
    count(atMs, counts, belowBudget) {
      followIncident(atMs, counts);
      if (belowBudget && !wasBelowBudget && open !== null) budgetViolations += 1;
      if (counts.ready !== previous.ready || counts.desired !== previous.desired) samples.push({ atMs, ...counts });
      wasBelowBudget = belowBudget;
      previous = counts;
    },
    bound(atMs) {
      if (open === null) return;
      open.bindMs = atMs - open.startMs;
      podsMoved += 1;
    },
    measures: (endMs) => ({
      replicas: previous.desired,
      minReady: samples.reduce((least, { ready }) => Math.min(least, ready), first.ready),
      downtimeSeconds: integral(endMs, ({ ready, desired }) => Number(ready === 0 && desired > 0)),
      replicaSecondsMissing: integral(endMs, ({ ready, desired }) => Math.max(0, desired - ready)),
      detectSeconds: longest('detectMs'),
      bindSeconds: longest('bindMs'),
      readySeconds: open === null ? longest('readyMs') : null,
      recovered: open === null,
      podsMoved,
      budgetViolations,
      timeline: samples.map(({ atMs, ready, desired }) => ({ at: toSeconds(atMs), ready, desired })),
    }),
  };
}
