// The CronJob controller: a Job each time the schedule is due, and the last of those that are over kept.
// Source: Kubernetes, "CronJob", and batch/v1 in the API reference.
//
// What always holds: a Job is made in the very command that writes down for which time, so each time has one,
// whoever dies when. Of times that were missed only the last is made up for.

import { admitOwn, controllerUser } from '../../../../cluster/api/admission/own.ts';
import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { CronJob, Job, JobReference } from '../../../../cluster/objects/kinds/job.ts';
import {
  controllerOf, createOp, keyOf, newborn, ownerReference, resources, updateOp,
} from '../../../../cluster/objects/objects.ts';
import { job as jobResource } from '../../../../cluster/api/resources/batch.ts';
import { cronZone } from '../../../../cluster/api/resources/shared/cron.ts';
import { isProblem } from '../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../cluster/protocol/status.ts';
import { isAhead, parseTime, rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { dependents, get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { localTimeAfter, localTimestamp, localTimeUpTo } from './local-times.ts';
import { rescheduledMs, scheduleIn } from './schedule.ts';
import { noteOf } from '../pod-creation.ts';
import { warningOf } from '../steps.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { holdReviewMs, scheduleHold } from '../../../../cluster/state/backups/schedule-hold.ts';
import { shoalKey } from '../../../../cluster/objects/keys.ts';
import { isMarked } from '../../../../cluster/objects/records/projects/compose-annotations.ts';

export const cronJobController: ControllerDefinition = {
  name: 'cronjob',
  component: 'cronjob-controller',
  keysOf: concerned,
  allKeys: (state) => list<CronJob>(state, resources.cronJobs).map((one) => keyOf(resources.cronJobs, one)),
  reconcile: reconcileCronJob,
};

const user = controllerUser('cronjob-controller');

function concerned(_: State, { key, object }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === resources.cronJobs) return [key];
  const owner = resource === resources.jobs ? controllerOf(object) : null;
  return owner?.kind === 'CronJob' ? [objectKey(resources.cronJobs, namespace, owner.name)] : [];
}

export function reconcileCronJob(state: State, key: string, context: ReconcileContext): Reconciliation {
  const cron = get<CronJob>(state, key as ObjectKey);
  if (cron === null) return nothing;
  if (isAhead(sinceMs(cron), context.nowWallMs)) {
    // A leader whose clock was ahead has put the next one off: it counts anew.
    const status = { ...cron.status, lastScheduleTime: rfc3339(context.nowWallMs) };
    return { steps: [{ ops: [updateOp(resources.cronJobs, cron, { ...cron, status })] }] };
  }
  const jobs = dependents(state, cron.metadata.uid).flatMap(({ key: at, object }) =>
    splitKey(at).resource === resources.jobs ? [object as Job] : []);
  const known = lookedAt(cron, jobs), { nowWallMs } = context, { concurrencyPolicy } = cron.spec;
  const { dueMs, nextMs } = timesOf(cron, nowWallMs);
  const waits = dueMs === null || (concurrencyPolicy === 'Forbid' && known.active.length > 0);
  const isHeld = !waits && isOfProject(cron) && scheduleHold(state, cron.metadata.namespace ?? '', nowWallMs) !== null;
  const start: Start = waits || isHeld ? withoutStart(cron, known, dueMs) : startOf(state, cron, dueMs, context), { made, denied } = start;
  const replaced = made === undefined || concurrencyPolicy !== 'Replace' ? [] : known.active;
  const isReplaced = ({ uid }: { readonly uid: string }): boolean => replaced.some((one) => one.uid === uid);
  const active = [
    ...known.active.filter((one) => !isReplaced(one)), ...made === undefined ? [] : [referenceTo(made)],
  ];
  const status = { ...cron.status, ...known.times, active, ...start.times };
  const ops = [
    ...sameContent(status, { active: [], ...cron.status }) ? []
      : [updateOp(resources.cronJobs, cron, { ...cron, status: shown(status) })],
    ...made === undefined ? [] : [createOp(resources.jobs, made)],
  ];
  const going = deletionOf(cron, jobs.filter(({ metadata }) => isReplaced(metadata)), context);
  // A finalizer keeps the replaced Job, and its share of a quota, until some time after its deletion.
  if (context.refusal !== null && going.ops.length > 0) return { steps: [{ ...going, refused: refused(cron) }] };
  const notes = [...known.notes, ...going.notes, ...start.notes];
  // Where a quota refuses the next Job, the old ones go all the same, and make room for it.
  const old = deletionOf(cron, surplusOf(cron, jobs), context);
  const steps: Step[] = [
    // Quotas are charged in the order of the operations, so the replaced Job comes first.
    ...ops.length === 0 ? [] : [{ ops: [...going.ops, ...ops], notes, refused: refused(cron) }],
    ...old.ops.length === 0 ? [] : [{ ...old, independent: true }],
    ...denied === undefined ? [] : [{ ops: [], denied, refused: refused(cron) }],
  ];
  if (cronZone(cron.spec.timeZone) === null) {
    // A peer with newer time zone data has accepted it.
    return { steps, notes: [warningOf(cron, 'UnknownTimeZone', `invalid timeZone: "${cron.spec.timeZone}"`)] };
  }
  if (isHeld) return { steps, requeueAfterMs: holdReviewMs };
  return nextMs === null ? { steps } : { steps, requeueAfterMs: nextMs - nowWallMs };
}

function deletionOf(cron: CronJob, jobs: readonly Job[], { nowWallMs }: ReconcileContext) {
  const some = jobs.slice(0, limits.collectedPerCommand);
  return {
    ops: some.flatMap((job) =>
      deletion(resources.jobs, job, { nowWallMs, propagation: 'Background' }) ?? []),
    notes: some.map(({ metadata }) => noteOf(cron, 'SuccessfulDelete', `Deleted job ${metadata.name}`)),
  };
}

const refused = (cron: CronJob): Note =>
  ({ ...noteOf(cron, 'FailedCreate', 'Error creating job: '), type: 'Warning' });

type Status = NonNullable<CronJob['status']>;

/** An empty list is not there, as Go would have it. */
function shown({ active, ...status }: Status): Status {
  return active === undefined || active.length === 0 ? status : { ...status, active };
}

const referenceTo = ({ apiVersion, kind, metadata: { namespace = '', name, uid } }: Job): JobReference =>
  ({ apiVersion, kind, namespace, name, uid });

interface Known {
  readonly active: readonly JobReference[];
  readonly times: Pick<Status, 'lastSuccessfulTime'>;
  readonly notes: readonly Note[];
}

/** Which of the Jobs that it has begun go on, and what became of the others. */
function lookedAt(cron: CronJob, jobs: readonly Job[]): Known {
  const active: JobReference[] = [], notes: Note[] = [], { status = {} } = cron;
  for (const one of status.active ?? []) {
    const job = jobs.find(({ metadata }) => metadata.uid === one.uid);
    const end = job === undefined ? null : endOf(job);
    if (job === undefined) notes.push(noteOf(cron, 'MissingJob', `Active job went missing: ${one.name ?? ''}`));
    else if (end === null) active.push(one);
    else {
      const what = `Saw completed job: ${one.name}, condition: ${end.type}`;
      notes.push(noteOf(cron, 'SawCompletedJob', what));
    }
  }
  const last = jobs.map((job) => job.status?.completionTime ?? '').reduce((a, b) => a > b ? a : b, '');
  const isNews = last > (status.lastSuccessfulTime ?? '');
  return { active, notes, times: isNews ? { lastSuccessfulTime: last } : {} };
}

/** Those that are over and beyond what is kept of them, the oldest first. */
function surplusOf({ spec }: CronJob, jobs: readonly Job[]): readonly Job[] {
  const kept = { Complete: spec.successfulJobsHistoryLimit ?? 3, Failed: spec.failedJobsHistoryLimit ?? 1 };
  return Object.entries(kept).flatMap(([type, most]) => {
    const over = jobs.filter((job) =>
      endOf(job)?.type === type && job.metadata.deletionTimestamp === undefined);
    const byAge = [...over].sort((a, b) => age(a) < age(b) ? -1 : 1);
    return byAge.slice(0, Math.max(0, byAge.length - most));
  });
}

const age = ({ status, metadata }: Job): string =>
  `${status?.startTime ?? metadata.creationTimestamp} ${metadata.name}`;

// ── the next one ─────────────────────────────────────────────────────────────────────────────────────────

const sinceMs = ({ status, metadata }: CronJob): number =>
  parseTime(status?.lastScheduleTime ?? metadata.creationTimestamp) ?? 0;

/** For which time a Job is to be made now, and when the next is due; null: none. */
interface Times { readonly dueMs: number | null; readonly nextMs: number | null }

function timesOf(cron: CronJob, nowMs: number): Times {
  const { spec, metadata } = cron, lastMs = Math.max(sinceMs(cron), rescheduledMs(cron, nowMs));
  const zone = cronZone(spec.timeZone);
  if (spec.suspend === true || metadata.deletionTimestamp !== undefined || zone === null) {
    return { dueMs: null, nextMs: null };
  }
  const schedule = scheduleIn(cron);
  const deadlineMs = (spec.startingDeadlineSeconds ?? Infinity) * 1000;
  // `@every` counts from the last one, however long ago that was.
  const dueMs = localTimeUpTo(schedule, zone, lastMs, nowMs);
  const nextMs = localTimeAfter(schedule, zone, dueMs ?? ('everyMs' in schedule ? lastMs : nowMs));
  return { dueMs: dueMs === null || dueMs < nowMs - deadlineMs ? null : dueMs, nextMs };
}

interface Start {
  readonly made?: Job;
  readonly denied?: Problem;
  /** What is written down of it; nothing where it was denied, so that it is tried again. */
  readonly times?: Pick<Status, 'lastScheduleTime'>;
  readonly notes: readonly Note[];
}

/** A time that is skipped counts as served, so that no Job makes up for it later. */
function withoutStart(cron: CronJob, { active }: Known, dueMs: number | null): Start {
  const skips = dueMs !== null && active.length > 0 && isMarked(cron, shoalKey('skip-overlaps'));
  if (!skips) return { notes: [] };
  const note = noteOf(cron, 'JobAlreadyActive', 'Skipped a run, because the one before it is still running');
  return { times: { lastScheduleTime: rfc3339(dueMs) }, notes: [note] };
}

/** Its name is that of its minute: one that is there already was made for it. */
function startOf(state: State, cron: CronJob, dueMs: number, context: ReconcileContext): Start {
  const { metadata, spec } = cron.spec.jobTemplate;
  const name = `${cron.metadata.name}-${Math.floor(dueMs / 60_000)}`;
  const { namespace = '' } = cron.metadata, times = { lastScheduleTime: rfc3339(dueMs) };
  if (get(state, objectKey(resources.jobs, namespace, name)) !== null) return { times, notes: [] };
  const zone = cronZone(cron.spec.timeZone), scheduled = zone === null ? rfc3339(dueMs) : localTimestamp(zone, dueMs);
  const born = newborn({
    apiVersion: 'batch/v1', kind: 'Job', spec,
    metadata: {
      name, namespace, generation: 1, ownerReferences: [ownerReference(cron)],
      ...metadata?.labels === undefined ? {} : { labels: metadata.labels },
      annotations: {
        ...metadata?.annotations, 'batch.kubernetes.io/cronjob-scheduled-timestamp': scheduled,
      },
    },
  }, { uid: context.newUid(), nowWallMs: context.nowWallMs });
  const whole = jobResource.prepareCreate(jobResource.defaults(born)) as Job;
  const made = admitOwn(state, jobResource, whole, user, context);
  if (isProblem(made)) return { denied: made, notes: [] };
  return { made, times, notes: [noteOf(cron, 'SuccessfulCreate', `Created job ${name}`)] };
}
