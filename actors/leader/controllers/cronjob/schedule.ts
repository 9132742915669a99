// Reads a CronJob's times. A project's scheduled command follows a crontab's rules, and any other follows Kubernetes'.

import { parseCrontab, parseSchedule } from '../../../../cluster/api/resources/shared/cron.ts';
import type { Schedule } from '../../../../cluster/api/resources/shared/cron.ts';
import type { CronJob } from '../../../../cluster/objects/kinds/job.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { rescheduledAnnotation } from '../../../../cluster/objects/records/projects/schedules.ts';
import { isAhead, parseTime } from '../../../../cluster/objects/values/time.ts';

export const scheduleIn = (cronJob: CronJob): Schedule =>
  isOfProject(cronJob) ? parseCrontab(cronJob.spec.schedule) : parseSchedule(cronJob.spec.schedule);

/** When its times last changed. Zero if they never have, or if a clock that was ahead noted the change. */
export function rescheduledMs({ metadata }: CronJob, nowWallMs: number): number {
  const ms = parseTime(metadata.annotations?.[rescheduledAnnotation]) ?? 0;
  return isAhead(ms, nowWallMs) ? 0 : ms;
}
