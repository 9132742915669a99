// Stand-ins for Jobs and CronJobs.

import { expect } from './expect.ts';
import { conditionOf, env, namesOf, podSpec, readyPods } from './objects.ts';
import { standIn } from './stand-in.ts';

const job = 'jobs/work';
const succeeding = { env: env({ SIM_EXIT_AFTER_MS: '100' }) };
const failing = { env: [...succeeding.env, ...env({ SIM_EXIT_CODE: '1' })] };
const oddOnesFailing = { env: [...failing.env, ...env({ SIM_FAILING_INDEXES: '1|3' })] };
const indexed = { completionMode: 'Indexed' };
const idle = { active: undefined, ready: 0, terminating: 0 };

const jobSpec = (t, main, spec) => ({ template: { spec: podSpec(t, main, { restartPolicy: 'Never' }) }, ...spec });

const createJob = (t, main, spec) =>
  t.create('jobs', {
    metadata: { name: 'work', labels: t.labels },
    spec: jobSpec(t, main, { parallelism: 2, completions: 4, ...spec }),
  });

/** Waits for the Job to end. `conditions` gives the reason of each one that must be true then. */
async function expectEnd(t, conditions, status = {}) {
  const hasEnded = (seen) => ['Complete', 'Failed'].some((type) => conditionOf(seen, type)?.status === 'True');
  await t.eventually('the Job has ended', async () => hasEnded(await t.get(job)));
  const ended = await t.get(job);
  for (const [type, reason] of Object.entries(conditions))
    expect(type, conditionOf(ended, type), { status: 'True', reason });
  expect('the status', ended.status, { ...idle, ...status });
}

const complete = { Complete: 'CompletionsReached' };
const onExitCode = (action) => ({ rules: [{ action, onExitCodes: { operator: 'In', values: [1] } }] });

standIn('[sig-apps] Job should allow to use the pod failure policy on exit code to fail the job early', async (t) => {
  await createJob(t, failing, { podFailurePolicy: onExitCode('FailJob') });
  await expectEnd(t, { Failed: 'PodFailurePolicy' });
});

standIn(
  '[sig-apps] Job should allow to use a pod failure policy to ignore failure matching on DisruptionTarget condition',
  async (t) => {
    // The first pods run until they are evicted. Their replacements find the ConfigMap, and succeed.
    const main = { envFrom: [{ configMapRef: { name: 'second-try', optional: true } }] };
    const podFailurePolicy = {
      rules: [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }],
    };
    await createJob(t, main, { ...indexed, parallelism: 3, completions: 3, backoffLimit: 2, podFailurePolicy });
    await t.becomes(job, { status: { ready: 3 } });
    await t.create('configmaps', { metadata: { name: 'second-try' }, data: { SIM_EXIT_AFTER_MS: '100' } });
    const names = namesOf(await readyPods(t, 3));
    for (const name of names)
      await t.ok('POST', `pods/${name}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } });
    for (const name of names) await t.disappears(`pods/${name}`);
    await expectEnd(t, complete, { succeeded: 3, failed: undefined });
  },
);

standIn(
  '[sig-apps] Job should create pods for an Indexed job with completion indexes and specified hostname',
  async (t) => {
    await createJob(t, succeeding, indexed);
    await expectEnd(t, complete, { succeeded: 4 });
    const pods = ['0', '1', '2', '3'].map((index) => {
      const marks = { 'batch.kubernetes.io/job-completion-index': index };
      return {
        metadata: { annotations: marks, labels: marks },
        spec: { hostname: `work-${index}` },
        status: { phase: 'Succeeded' },
      };
    });
    expect('the pods', await t.list('pods'), pods);
  },
);

for (const [name, main, spec, status] of [
  [
    '[sig-apps] Job with successPolicy should succeeded when all indexes succeeded',
    succeeding,
    { completions: 2, successPolicy: { rules: [{ succeededCount: 2 }] } },
    { succeeded: 2, failed: undefined },
  ],
  [
    '[sig-apps] Job with successPolicy succeededIndexes rule should succeeded even when some indexes remain pending',
    oddOnesFailing,
    { completions: 5, successPolicy: { rules: [{ succeededIndexes: '0' }] } },
    { succeeded: 1, completedIndexes: '0' },
  ],
  [
    '[sig-apps] Job with successPolicy succeededCount rule should succeeded even when some indexes remain pending',
    oddOnesFailing,
    { completions: 5, backoffLimit: 2 ** 31 - 1, successPolicy: { rules: [{ succeededCount: 1 }] } },
    { succeeded: 1, completedIndexes: '0' },
  ],
]) {
  standIn(name, async (t) => {
    await createJob(t, main, { ...indexed, ...spec });
    await expectEnd(t, { SuccessCriteriaMet: 'SuccessPolicy', Complete: 'SuccessPolicy' }, status);
  });
}

standIn('[sig-apps] Job should execute all indexes despite some failing when using backoffLimitPerIndex', async (t) => {
  await createJob(t, oddOnesFailing, { ...indexed, backoffLimitPerIndex: 1 });
  await expectEnd(
    t,
    { Failed: 'FailedIndexes' },
    { failedIndexes: '1,3', completedIndexes: '0,2', failed: 4, succeeded: 2 },
  );
});

standIn(
  '[sig-apps] Job should terminate job execution when the number of failed indexes exceeds maxFailedIndexes',
  async (t) => {
    await createJob(t, failing, { ...indexed, parallelism: 1, backoffLimitPerIndex: 0, maxFailedIndexes: 0 });
    await expectEnd(t, { Failed: 'MaxFailedIndexesExceeded' }, { failedIndexes: '0', failed: 1 });
  },
);

standIn(
  '[sig-apps] Job should mark indexes as failed when the FailIndex action is matched in podFailurePolicy',
  async (t) => {
    await createJob(t, oddOnesFailing, {
      ...indexed,
      completions: 2,
      backoffLimitPerIndex: 1,
      podFailurePolicy: onExitCode('FailIndex'),
    });
    await expectEnd(
      t,
      { Failed: 'FailedIndexes' },
      { failedIndexes: '1', completedIndexes: '0', failed: 1, succeeded: 1 },
    );
  },
);

standIn('[sig-apps] Job should apply changes to a job status', async (t) => {
  const { uid } = (await createJob(t, {}, {})).metadata;
  await readyPods(t, 2);
  const since = (lastTransitionTime) => ({ conditions: [{ type: 'Custom', status: 'True', lastTransitionTime }] });
  const patch = { metadata: { annotations: { patched: 'yes' } }, status: since('2024-01-01T00:00:00Z') };
  expect('as patched', await t.patch(`${job}/status`, patch), patch);
  // The controller must keep a condition that is not its own.
  await t.cluster.sleep(2_000);
  const later = '2025-01-01T00:00:00Z';
  const updated = await t.update(
    `${job}/status`,
    (stored) => (conditionOf(stored, 'Custom').lastTransitionTime = later),
  );
  expect('as updated', updated.status, since(later));
  expect('as read', await t.get(`${job}/status`), { metadata: { uid } });
});

standIn('[sig-apps] Job should manage the lifecycle of a job', async (t) => {
  const selected = `jobs?${t.selector}`;
  const events = await t.watch(selected);
  await createJob(t, succeeding, { suspend: true });
  const patch = { metadata: { labels: { patched: 'yes' } } };
  await t.patch(job, patch, 'strategic');
  await t.sees('the patch', events, { type: 'MODIFIED', object: patch });
  const annotations = { updated: 'yes' };
  await t.update(job, ({ metadata, spec }) => {
    metadata.annotations = annotations;
    spec.suspend = false;
  });
  await t.sees('the update', events, { type: 'MODIFIED', object: { metadata: { annotations } } });
  expect('in all namespaces', namesOf(await t.list(t.pathOf(selected, ''))), ['work']);
  await expectEnd(t, complete, { succeeded: 4 });
  await t.delete(selected, { propagationPolicy: 'Background' });
  await t.sees('the delete', events, { type: 'DELETED' });
  expect('after the delete', await t.list(t.pathOf(selected, '')), []);
});

const cronJob = 'cronjobs/tick';
const overAMinuteMs = 70_000;

/** Every minute is due, and no Job ends. */
const createCronJob = (t, spec) =>
  t.create('cronjobs', {
    metadata: { name: 'tick' },
    spec: { schedule: '*/1 * * * ?', jobTemplate: { spec: jobSpec(t) }, ...spec },
  });

async function firstJob(t, concurrencyPolicy) {
  await createCronJob(t, { concurrencyPolicy });
  const { status } = await t.becomes(cronJob, { status: { active: [{}] } });
  expect('the Jobs', namesOf(await t.list('jobs')), [status.active[0].name]);
  return status.active[0].name;
}

standIn('[sig-apps] CronJob should schedule multiple jobs concurrently', async (t) => {
  await createCronJob(t, { concurrencyPolicy: 'Allow' });
  await t.becomes(cronJob, { status: { active: [{}, {}] } });
  await t.becomes('jobs', { items: [{ status: { active: 1 } }, { status: { active: 1 } }] });
});

standIn('[sig-apps] CronJob should not schedule jobs when suspended', async (t) => {
  await createCronJob(t, { suspend: true });
  await t.cluster.sleep(overAMinuteMs);
  expect('the status', (await t.get(cronJob)).status.active, undefined);
  expect('the Jobs', await t.list('jobs'), []);
});

standIn('[sig-apps] CronJob should not schedule new jobs when ForbidConcurrent', async (t) => {
  const name = await firstJob(t, 'Forbid');
  await t.cluster.sleep(overAMinuteMs);
  expect('the status', (await t.get(cronJob)).status.active, [{ name }]);
  expect('the Jobs a minute later', namesOf(await t.list('jobs')), [name]);
});

standIn('[sig-apps] CronJob should replace jobs when ReplaceConcurrent', async (t) => {
  const events = await t.watch('jobs');
  const name = await firstJob(t, 'Replace');
  const changes = () => events.filter(({ type }) => type !== 'MODIFIED');
  const first = { object: { metadata: { name } } };
  await t.eventually('the Jobs', changes, [
    { type: 'ADDED', ...first },
    { type: 'DELETED', ...first },
    { type: 'ADDED' },
  ]);
});
