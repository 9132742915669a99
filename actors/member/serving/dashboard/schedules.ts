// Summarizes a project's scheduled commands.

import { cronZone } from '../../../../cluster/api/resources/shared/cron.ts';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import type { CronJob } from '../../../../cluster/objects/kinds/job.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { ScheduleView } from '../../../../cluster/protocol/dashboard.ts';
import { dependents, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { localTimeAfter } from '../../../leader/controllers/cronjob/local-times.ts';
import { rescheduledMs, scheduleIn } from '../../../leader/controllers/cronjob/schedule.ts';
import { jobOutcome } from '../../status/applications/causes.ts';
import { endedRun, runOf, stuckRun } from '../../status/applications/cron-job-failure.ts';

export function schedulesOf(state: State, namespace: string, nowMs: number): ScheduleView[] {
  return list<CronJob>(state, resources.cronJobs, namespace)
    .filter(isOfProject)
    .slice(0, dashboardLimits.objectsMax)
    .map((cronJob) => ({
      name: cronJob.metadata.name,
      cron: cronJob.spec.schedule,
      timeZone: cronJob.spec.timeZone ?? 'UTC',
      isSuspended: cronJob.spec.suspend === true,
      nextAtMs: nextTimeOf(cronJob, nowMs),
      last: lastRunOf(state, cronJob, nowMs),
    }));
}

/** A time in the past is that of a run which waits. */
function nextTimeOf(cronJob: CronJob, nowMs: number): number | null {
  const { spec, status, metadata } = cronJob;
  const zone = cronZone(spec.timeZone);
  if (spec.suspend === true || zone === null) return null;
  const lastMs = parseTime(status?.lastScheduleTime ?? metadata.creationTimestamp) ?? nowMs;
  return localTimeAfter(scheduleIn(cronJob), zone, Math.max(lastMs, rescheduledMs(cronJob, nowMs)));
}

function lastRunOf(state: State, { metadata }: CronJob, nowMs: number): ScheduleView['last'] {
  const job = dependents(state, metadata.uid)
    .flatMap(({ object }) => (object.kind === 'Job' ? [object] : []))
    .sort((a, b) => runOf(a).createdAtMs - runOf(b).createdAtMs)
    .at(-1);
  if (job === undefined) return null;
  const startedAtMs = runOf(job).createdAtMs;
  if (jobOutcome(job) === null) {
    const stuck = stuckRun(state, job, nowMs);
    return { startedAtMs, outcome: stuck === null ? 'running' : 'stuck', cause: stuck?.cause ?? '' };
  }
  const { hasSucceeded, cause } = endedRun(state, job);
  return hasSucceeded ? { startedAtMs, outcome: 'succeeded', cause: '' } : { startedAtMs, outcome: 'failed', cause };
}
