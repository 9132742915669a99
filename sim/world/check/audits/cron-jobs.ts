// CronJobs: schedules, time zones, deadlines, suspension and history limits (docs/guides/workloads.md).

import type { CronJob, Job } from '../../../../cluster/objects/kinds/job.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { deletes, firstFinding, mismatch } from './audit.ts';
import type { Audit } from './audit.ts';
import { conditionOf, isDeleting, isLeaving, nameOf, ownerOf, timeOf } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'runs-on-schedule';
const endings = ['Complete', 'Failed'] as const;

export function auditCronJobs(): Audit {
  return {
    committed(commit) {
      if (!commit.byLeader) return;
      for (const edit of commit.of<Job>(resources.jobs)) {
        const job = edit.before ?? edit.object,
          owner = ownerOf(job);
        if (owner?.kind !== 'CronJob' || !(edit.type === 'ADDED' || deletes(edit))) continue;
        commit.justify(
          oracle,
          `CronJob ${owner.name} ${edit.type === 'ADDED' ? 'created' : 'deleted'} ${nameOf(job)}`,
          (view) => {
            const cron = view.get<CronJob>(resources.cronJobs, job.metadata.namespace, owner.name);
            if (cron?.metadata.uid !== owner.uid || isLeaving(view, cron)) {
              return edit.type === 'ADDED' ? 'it is being deleted' : null;
            }
            return edit.type === 'ADDED' ? creation(cron, job) : deletion(view, cron, job);
          },
        );
      }
    },
    unsettled: (view) =>
      firstFinding(oracle, view.list<CronJob>(resources.cronJobs), (cron) => {
        if (isLeaving(view, cron)) return null;
        const over = endings.find((ending) => ended(view, cron, ending).length > limitOf(cron, ending));
        if (over !== undefined) return `CronJob ${nameOf(cron)} keeps more ${over} Jobs than its history limit allows`;
        const active = jobsOf(view, cron).filter((job) => !endings.some((type) => conditionOf(job, type)));
        return mismatch(`CronJob ${nameOf(cron)}`, {
          'active Jobs': [cron.status?.active?.length ?? 0, active.length],
        });
      }),
  };
}

const jobsOf = (view: View, { metadata }: CronJob): readonly Job[] =>
  view.list<Job>(resources.jobs, metadata.namespace).filter((job) => ownerOf(job)?.uid === metadata.uid);
const ended = (view: View, cron: CronJob, ending: string): readonly Job[] =>
  jobsOf(view, cron).filter((job) => conditionOf(job, ending) !== undefined && !isDeleting(job));
const limitOf = ({ spec }: CronJob, ending: string): number =>
  ending === 'Complete' ? (spec.successfulJobsHistoryLimit ?? 3) : (spec.failedJobsHistoryLimit ?? 1);

function creation({ spec, status, metadata }: CronJob, job: Job): string | null {
  const dueMs = timeOf(job.metadata.annotations?.['batch.kubernetes.io/cronjob-scheduled-timestamp']);
  const lateMs = timeOf(job.metadata.creationTimestamp) - dueMs;
  if (spec.suspend === true) return 'it is suspended';
  if (!(lateMs >= 0)) return `it is not due for another ${-lateMs} ms`;
  if (lateMs > (spec.startingDeadlineSeconds ?? Infinity) * 1_000) {
    return `it is ${lateMs} ms late, beyond startingDeadlineSeconds`;
  }
  if (dueMs <= timeOf(status?.lastScheduleTime ?? metadata.creationTimestamp)) {
    return 'a Job was already started for that time';
  }
  const isScheduledCommand = metadata.labels?.['app.kubernetes.io/managed-by'] === 'shoal-deploy';
  if (!isDue(spec, dueMs) && !(isScheduledCommand && wasSkipped(spec, dueMs))) {
    return `"${spec.schedule}" in ${spec.timeZone} does not match ${new Date(dueMs).toISOString()}`;
  }
  return lateMs >= 60_000 && isDue(spec, dueMs + 60_000) ? 'a later time is due, and only the latest may run' : null;
}

function deletion(view: View, cron: CronJob, job: Job): string | null {
  const ending = endings.find((type) => conditionOf(job, type));
  if (ending === undefined) return cron.spec.concurrencyPolicy === 'Replace' ? null : 'the Job is still active';
  const newer = ended(view, cron, ending).filter(
    (other) => nameOf(other) !== nameOf(job) && timeOf(other.status?.startTime) >= timeOf(job.status?.startTime),
  );
  return newer.length >= limitOf(cron, ending) ? null : 'the Job is within the history limit';
}

const localMsOf = ({ timeZone = 'UTC' }: CronJob['spec'], ms: number): number =>
  Date.parse(`${new Date(ms).toLocaleString('sv-SE', { timeZone }).replace(' ', 'T')}Z`);

/** Whether the clocks go forward over a due time at this instant. */
function wasSkipped(spec: CronJob['spec'], ms: number): boolean {
  for (let localMs = localMsOf(spec, ms - 60_000) + 60_000; localMs < localMsOf(spec, ms); localMs += 60_000)
    if (isDue({ ...spec, timeZone: 'UTC' }, localMs)) return true;
  return false;
}

/** Understands `*`, steps, ranges and lists. The zone's offset comes from the runtime's own time zone data. */
function isDue(spec: CronJob['spec'], ms: number): boolean {
  const local = new Date(localMsOf(spec, ms));
  const values = [
    local.getUTCMinutes(),
    local.getUTCHours(),
    local.getUTCDate(),
    local.getUTCMonth() + 1,
    local.getUTCDay(),
  ];
  const fields = spec.schedule.split(' ');
  const [minute, hour, day, month, weekday] = values.map((value, at) =>
    (fields[at] ?? '').split(',').some((part) => {
      const [range = '', step = '1'] = part.split('/');
      const [first = 0, last = first] = range === '*' ? [0, Infinity] : range.split('-').map(Number);
      return value >= first && value <= last && (value - first) % Number(step) === 0;
    }),
  );
  const isDay = fields[2] === '*' || fields[4] === '*' ? day && weekday : day || weekday;
  return ms % 60_000 === 0 && (minute && hour && month && isDay) === true;
}
