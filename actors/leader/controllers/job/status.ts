// What a Job's status says once this look at it has taken effect, and what is to be said of it.
// Source: Kubernetes API reference v1.36, JobStatus; "Jobs: Terminal Job conditions", "Suspending a Job".
// What always holds: the last condition, Complete or Failed, comes once no pod is left that runs or counts.

import { asOperatorsSeeIt, conditionOf, isReady, withCondition } from '../../../../cluster/objects/conditions.ts';
import type { Job, JobStatus } from '../../../../cluster/objects/kinds/job.ts';
import { isAhead, parseTime, rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { Condition, Pod } from '../../../../cluster/objects/types.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import type { Note } from '../controller.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { noteOf } from '../pod-creation.ts';
import { textOf } from './indexes.ts';
import { isEnding, isIndexed, isPerIndex, isTracked } from './pods.ts';
import type { Ending, Tally } from './tally.ts';
import { int32Max } from '../../../../cluster/api/resources/shared/validate.ts';

export interface Counted {
  readonly ops: readonly Op[];
  /** The Job's pods as the operations leave them. */
  readonly after: readonly Pod[];
  /** Names of those that are deleted. */
  readonly gone: readonly string[];
  /** How many of each are counted now. */
  readonly succeeded: number;
  readonly failed: number;
}

export function statusAfter(
  job: Job, tally: Tally, ending: Ending | null, { after, succeeded, failed }: Counted, nowWallMs: number,
): { readonly status: JobStatus; readonly notes: readonly Note[] } {
  const { status: before = {}, spec } = job, active = after.filter(isActive), now = rfc3339(nowWallMs);
  const terminating = after.filter(isEnding).length, leaving = job.metadata.deletionTimestamp !== undefined;
  const isOver = ending !== null && active.length + terminating === 0 && !after.some(isTracked);
  const held = ending === null && !leaving ? suspension(job, now)
    : { conditions: before.conditions ?? [], notes: [] };
  const conditions = ending === null ? held.conditions : ended(held.conditions, ending, isOver, now);
  const hasSucceeded = isOver && ending.type === 'SuccessCriteriaMet';
  const begun = isAhead(parseTime(before.startTime) ?? Infinity, nowWallMs) ? now : before.startTime;
  const startTime = spec.suspend === true && ending === null ? undefined : begun;
  const completed = textOf(tally.completedIndexes);
  const counts = {
    active: active.length, failed: Math.min((before.failed ?? 0) + failed, int32Max),
    succeeded: isIndexed(job) ? tally.succeeded : Math.min((before.succeeded ?? 0) + succeeded, int32Max),
  };
  const status: JobStatus = {
    ...Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0)),
    ready: active.map(asOperatorsSeeIt).filter(isReady).length, terminating, uncountedTerminatedPods: {},
    ...completed === '' ? {} : { completedIndexes: completed },
    ...isPerIndex(job) ? { failedIndexes: textOf(tally.failedIndexes) } : {},
    ...startTime === undefined ? {} : { startTime }, ...hasSucceeded ? { completionTime: now } : {},
    ...conditions.length === 0 ? {} : { conditions },
  };
  return { status, notes: isOver ? [...held.notes, lastWord(job, ending)] : held.notes };
}

/** Whether it is suspended now, and a word of it where that is news. */
function suspension(job: Job, now: string): { conditions: readonly Condition[]; notes: readonly Note[] } {
  const conditions = job.status?.conditions ?? [], suspended = job.spec.suspend === true;
  const was = conditionOf(conditions, 'Suspended')?.status === 'True';
  if (was === suspended) return { conditions, notes: [] };
  const word = suspended ? 'suspended' : 'resumed', reason = suspended ? 'Suspended' : 'Resumed';
  const next: Condition = {
    type: 'Suspended', status: suspended ? 'True' : 'False', reason: `Job${reason}`, message: `Job ${word}`,
  };
  return { conditions: withCondition(conditions, next, now), notes: [noteOf(job, reason, `Job ${word}`)] };
}

function ended(
  conditions: readonly Condition[], { type, reason, message }: Ending, isOver: boolean, now: string,
): readonly Condition[] {
  const decided = withCondition(conditions, { type, status: 'True', reason, message }, now);
  const last = type === 'SuccessCriteriaMet' ? 'Complete' : 'Failed';
  return isOver ? withCondition(decided, { type: last, status: 'True', reason, message }, now) : decided;
}

const lastWord = (job: Job, { type, reason, message }: Ending): Note => type === 'SuccessCriteriaMet'
  ? noteOf(job, 'Completed', 'Job completed') : { ...noteOf(job, reason, message), type: 'Warning' };
