// What a run under a fault plan found.

import type { Canary } from '../canary.ts';
import type { ExcuseCounts } from '../check/excuses.ts';
import type { MarkCounts } from '../check/marks.ts';
import type { Violation } from '../check/oracle.ts';
import type { FaultPlan } from '../faults/plan.ts';
import type { World } from '../world.ts';

export interface RunResult {
  readonly plan: FaultPlan;
  readonly violation: Violation | null;
  readonly hash: string;
  readonly events: number;
  readonly simulatedMs: number;
  /** How long after the end of faults everything was as desired; null if it never was. */
  readonly settledAfterMs: number | null;
  readonly entries: number;
  readonly messages: number;
  /** Rare states that were reached, and how often. */
  readonly marks: MarkCounts;
  /** What the checks let pass, and how often. */
  readonly excuses: ExcuseCounts;
  readonly canary: Canary | null;
  /** Who used the cluster, by name. */
  readonly users: readonly string[];
  /** For the report of a violation. */
  readonly world: World;
}
