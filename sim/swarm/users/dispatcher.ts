// A user of Jobs with failure and success policies, and of a CronJob with time zones, deadlines and suspension.
// After the faults it waits for one more run of the CronJob, and then suspends it.

import type { CronJob } from '../../../cluster/objects/kinds/job.ts';
import type { Random } from '../../../cluster/random.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { environment, inProject, maybe, post, remove, someOf, update, vary } from './project.ts';

/** A run begins at midnight UTC on Thursday, 1 January. The zones are an hour apart from UTC, or not even that. */
const schedules = [
  '* * * * *',
  '* * * * *',
  '*/2 * * * *',
  '1-59/2 0,23 * * *',
  '* 1,5 * * *',
  '* * 31 * 4',
  '* * 1 1 *',
  '* 18-19 * * 3',
];
const zones = ['UTC', 'Europe/Berlin', 'Asia/Kolkata', 'America/New_York'];

export function startDispatcher(client: UserClient, options: UserOptions): void {
  const { random } = client;
  const timing = (): object => ({
    schedule: pick(random, schedules),
    timeZone: pick(random, zones),
    suspend: random.chance(1, 4),
    startingDeadlineSeconds: pick(random, [null, 2, 20]),
  });

  inProject(client, options, 'batch', 'kept', ({ attempt, path, repeat }) => {
    const jobs = path('jobs', 'batch/v1'),
      cronJobs = path('cronjobs', 'batch/v1');
    let count = 0;
    repeat(4_000, 20_000, () => post(jobs, { metadata: { name: `policy-${(count += 1)}` }, spec: jobSpec(random) }));
    repeat(10_000, 30_000, () => ({ ...remove(path('pods')), query: `labelSelector=job-name%3Dpolicy-${count}` }));

    const jobTemplate = {
      spec: {
        backoffLimit: 0,
        template: podTemplate('Never', { SIM_EXIT_AFTER_MS: 500, SIM_EXIT_CODE: random.below(2) }),
      },
    };
    const history = { successfulJobsHistoryLimit: random.below(2), failedJobsHistoryLimit: random.below(2) };
    attempt(post(cronJobs, { metadata: { name: 'report' }, spec: { ...timing(), ...history, jobTemplate } }), () => {});
    const report = `${cronJobs}/report`;
    function awaitRun(before: CronJob): void {
      const suspend = ({ status }: CronJob): object | null =>
        status?.lastScheduleTime === before.status?.lastScheduleTime ? null : { spec: { suspend: true } };
      client.later(2_000, () => update(client, report, suspend, (cron) => cron?.spec.suspend || awaitRun(before)));
    }
    const final = { spec: { schedule: '* * * * *', suspend: false, startingDeadlineSeconds: null } };
    vary(client, options, { path: report, next: () => ({ spec: timing() }), final }, awaitRun);
  });
}

function podTemplate(restartPolicy: string, behaviour: Readonly<Record<string, string | number>>): object {
  return {
    spec: {
      restartPolicy,
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'work', image: 'shoal/job:1', env: environment(behaviour) }],
    },
  };
}

/** Each Job ends within a minute or so, since no rule ignores the code with which its program fails. */
function jobSpec(random: Random): object {
  const kind = pick(random, ['plain', 'in-place', 'indexed', 'per-index', 'per-index']),
    isIndexed = kind.includes('index');
  const behaviour = { SIM_EXIT_AFTER_MS: random.between(200, 4_000), SIM_EXIT_CODE: pick(random, [0, 3, 3, 42]) };
  const common = { parallelism: random.between(1, 3), completions: random.between(2, 4), ttlSecondsAfterFinished: 20 };
  if (kind === 'in-place') {
    return {
      ...common,
      backoffLimit: 2,
      template: podTemplate('OnFailure', { ...behaviour, SIM_EXIT_CODE: 0, SIM_FAILS_FIRST: random.below(4) }),
    };
  }
  const rules = someOf(random, [
    { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget' }] },
    { action: 'Ignore', onExitCodes: { operator: 'In', values: [137, 143] } },
    { action: 'Count', onExitCodes: { containerName: 'work', operator: 'In', values: [pick(random, [3, 42])] } },
    {
      action: kind === 'per-index' && random.chance(2, 3) ? 'FailIndex' : 'FailJob',
      onExitCodes: { operator: 'NotIn', values: [1, 3] },
    },
  ]);
  const success = pick(random, [
    { succeededCount: 2 },
    { succeededIndexes: '0' },
    { succeededIndexes: '0-1', succeededCount: 1 },
  ]);
  return {
    ...common,
    ...(rules.length > 0 && { podFailurePolicy: { rules } }),
    ...(kind === 'per-index'
      ? { backoffLimitPerIndex: random.below(2), ...maybe(random, { maxFailedIndexes: random.below(2) }) }
      : { backoffLimit: random.below(3) }),
    ...(isIndexed && { completionMode: 'Indexed', ...maybe(random, { successPolicy: { rules: [success] } }) }),
    template: podTemplate('Never', {
      ...behaviour,
      ...(isIndexed && { SIM_FAILING_INDEXES: someOf(random, [0, 1, 2]).join('|') }),
    }),
  };
}
