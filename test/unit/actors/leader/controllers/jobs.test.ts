// Jobs beside their transcripts: index ranges, back-off, schedules, and that every end is counted once,
// whatever dies.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Job } from '../../../../../cluster/objects/kinds/job.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import { parseSchedule, zoneMs } from '../../../../../cluster/api/resources/shared/cron.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { list } from '../../../../../cluster/state/query.ts';
import {
  countOf, firstFree, hasIndex, parseIndexes, sharedCount, textOf, union, withIndexes,
} from '../../../../../actors/leader/controllers/job/indexes.ts';
import { timeAfter, timeUpTo } from '../../../../../actors/leader/controllers/cronjob/times.ts';
import { jobBackoffMs } from '../../../../../actors/leader/controllers/job/pods.ts';
import { isActive } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { addNode, create, createWorld, kubelet, patch } from '../leader-world.ts';
import type { World } from '../leader-world.ts';
import { exitPod } from '../leader-pods.ts';

test('indexes are read, told and joined as Kubernetes writes them', () => {
  const told = (text: string, end = 100): string => textOf(parseIndexes(text, end));
  for (const text of ['', '0', '0,1', '0-2', '1,3-5,7', '0,1,3,4,6-9']) assert.is(told(text), text);
  assert.is(told('5,3,4'), '3-5');
  assert.is(told('0-9', 4), '0-3');
  assert.is(told('4-9,2', 4), '2');
  assert.is(told('a,-1,3-,7-5,8'), '8');
  const some = parseIndexes('0-3,5', 10);
  assert.is(countOf(some), 5);
  assert.equal([3, 4, 5, 6].filter((index) => hasIndex(some, index)), [3, 5]);
  assert.is(textOf(withIndexes(some, [4, 9])), '0-5,9');
  assert.is(textOf(union(some, parseIndexes('2-7', 10))), '0-7');
  assert.is(sharedCount(some, parseIndexes('2-7', 10)), 3);
  assert.equal(firstFree(some, 3, 10), [4, 6, 7]);
  assert.equal(firstFree(some, 9, 8), [4, 6, 7]);
  assert.equal(firstFree([], 2, 1_000_000_000), [0, 1]);
  assert.equal(firstFree(parseIndexes('0-3', 4), 2, 4), []);
});

test('back-off: ten seconds, doubling, ten minutes at most', () => {
  assert.equal([0, 1, 2, 3, 6, 7, 8, 1e9].map((failures) => jobBackoffMs(failures) / 1000),
    [0, 10, 20, 40, 320, 600, 600, 600]);
});

test('schedules: what comes next, and what was due last', () => {
  const next = (schedule: string, from: string): string | null => {
    const ms = timeAfter(parseSchedule(schedule), Date.parse(from));
    return ms === null ? null : new Date(ms).toISOString().slice(0, 16);
  };
  // A Tuesday.
  const from = '2026-11-24T08:00:01Z';
  for (const [schedule, expected] of [
    ['* * * * *', '2026-11-24T08:01'], ['0 8 * * *', '2026-11-25T08:00'], ['@hourly', '2026-11-24T09:00'],
    ['5,10 9-17/4 * * *', '2026-11-24T09:05'], ['@weekly', '2026-11-29T00:00'],
    ['@yearly', '2027-01-01T00:00'], ['30 6 * * mon-fri', '2026-11-25T06:30'],
    ['0 0 29 2 *', '2028-02-29T00:00'], ['0 0 31 2 *', null], ['@every 90m', '2026-11-24T09:30'],
    // Either day does where both are named; a star with a step names days.
    ['0 0 13 * fri', '2026-11-27T00:00'], ['0 0 13 * *', '2026-12-13T00:00'],
    ['0 0 */2 * fri', '2026-11-25T00:00'],
  ] as const) assert.is(next(schedule, from), expected, schedule);
  const last = (schedule: string, after: string, to: string): number | null =>
    timeUpTo(parseSchedule(schedule), Date.parse(after), Date.parse(to));
  assert.is(last('0 * * * *', from, '2026-11-24T08:59:59Z'), null);
  assert.is(last('0 * * * *', from, '2026-11-24T12:59:59Z'), Date.parse('2026-11-24T12:00:00Z'));
  assert.is(last('0 * * * *', '2026-11-24T09:00:00Z', '2026-11-24T09:00:30Z'), null, 'that one is done');
  assert.is(last('@every 10s', from, '2026-11-24T08:00:45Z'), Date.parse('2026-11-24T08:00:41Z'));
  assert.equal(['UTC', 'Etc/UTC', 'Etc/GMT+3', 'Etc/GMT-14', 'Etc/GMT+13', 'Europe/Berlin'].map(zoneMs),
    [0, 0, -3 * 3_600_000, 14 * 3_600_000, null, null]);
});

const text = (name: string, more: object, template: object = {}): string => JSON.stringify({
  apiVersion: 'batch/v1', kind: 'Job', metadata: { name },
  spec: { ...more,
    template: { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'x' }], ...template } } },
});

const jobs = (world: World): readonly Job[] => list<Job>(world.state, resources.jobs);
const pods = (world: World): readonly Pod[] => list<Pod>(world.state, resources.pods);

test('every end is counted once, and never too many run, whatever leaders and commands get lost', () => {
  const world = createWorld(), random = createRandom(7), parallelism = 30, completions = 90;
  let succeeded = 0, failed = 0;
  world.lead();
  for (let n = 1; n <= 3; n += 1) addNode(world, n);
  world.run(1_000);
  // What a status says holds at the very revision at which it is written.
  world.listen((changes) => {
    for (const { object, previous } of changes) {
      const { status } = object as Job, before = (previous as Job | null)?.status;
      if (object.kind !== 'Job' || status === undefined || status === before) continue;
      const active = pods(world).filter(isActive).length;
      assert.is(status.active ?? 0, active);
      assert.ok(active <= parallelism);
    }
  });
  create(world, text('big', { parallelism, completions, backoffLimit: 1_000 }));
  for (let turn = 0; turn < 4_000 && (jobs(world)[0]?.status?.completionTime ?? '') === ''; turn += 1) {
    const [pod] = pods(world).filter(isActive);
    if (pod !== undefined && random.chance(1, 2)) {
      const isBad = random.chance(1, 20);
      exitPod(world, pod.metadata.name, isBad ? 1 : 0);
      if (isBad) failed += 1;
      else succeeded += 1;
    }
    if (random.chance(1, 10)) world.lead();
    if (random.chance(1, 10)) {
      world.refusals.push({ ok: false, refusal: { reason: 'Conflict', message: 'test' } });
    }
    world.run(random.chance(1, 50) ? 600_000 : random.below(60));
  }
  const [job] = jobs(world);
  assert.is(succeeded, completions);
  assert.equal([job?.status?.succeeded, job?.status?.failed ?? 0], [succeeded, failed]);
  assert.ok(pods(world).every(({ metadata }) => metadata.finalizers === undefined));
  world.run(60_000);
  const later = world.run(30 * 60_000);
  assert.ok(later.every(({ object }) => object.kind === 'Event'), 'silent once done');
});

// Seed 104 of three peers: a Job that was to go seven minutes later.
test('a CronJob runs at the local time of its zone', () => {
  const world = createWorld();
  world.lead();
  world.run(1_000);
  const jobTemplate = { spec: { template: { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'x' }] } } } };
  create(world, JSON.stringify({
    apiVersion: 'batch/v1', kind: 'CronJob', metadata: { name: 'nightly' },
    spec: { schedule: '1 3 * * *', timeZone: 'America/New_York', jobTemplate },
  }));
  world.run(70_000);
  assert.equal(jobs(world).map(({ metadata }) => metadata.annotations['batch.kubernetes.io/cronjob-scheduled-timestamp']),
    ['2026-11-24T03:01:00-05:00']);
});

test('what a clock that was ahead has written puts nothing off', () => {
  const world = createWorld(), ahead = '2026-11-24T09:00:00Z';
  world.lead();
  addNode(world, 1);
  world.run(1_000);
  create(world, text('late', { ttlSecondsAfterFinished: 60, activeDeadlineSeconds: 300 }));
  create(world, JSON.stringify({
    apiVersion: 'batch/v1', kind: 'CronJob', metadata: { name: 'tick' },
    spec: { schedule: '*/5 * * * *', jobTemplate: { spec: { template: { spec: {
      restartPolicy: 'Never', containers: [{ name: 'c', image: 'x' }],
    } } } } },
  }));
  world.run(1_000);
  patch(world, 'jobs', 'late', `status: {startTime: "${ahead}"}`);
  patch(world, 'cronjobs', 'tick', `status: {lastScheduleTime: "${ahead}"}`);
  exitPod(world, 'late', 1);
  const [failed] = pods(world);
  const [end] = failed?.status?.containerStatuses ?? [];
  patch(world, 'pods', failed?.metadata.name ?? '', `status: {containerStatuses: [${JSON.stringify({
    ...end, state: { terminated: { exitCode: 1, finishedAt: ahead } },
  })}]}`);
  world.run(15_000);
  assert.is(jobs(world)[0]?.status?.active, 1, 'replaced after ten seconds');
  assert.ok((jobs(world)[0]?.status?.startTime ?? '') < '2026-11-24T08:01');
  exitPod(world, 'late', 0);
  world.run(1_000);
  const conditions = jobs(world)[0]?.status?.conditions
    ?.map((one) => ({ ...one, lastTransitionTime: ahead }));
  patch(world, 'jobs', 'late', JSON.stringify({ status: { conditions } }));
  world.run(65_000);
  assert.equal(jobs(world), []);
  world.run(300_000);
  assert.is(jobs(world).length, 1, 'the next that is due');
});

test('what a quota leaves room for is made, and counted meanwhile', () => {
  const world = createWorld();
  world.lead();
  addNode(world, 1);
  world.run(1_000);
  create(world, JSON.stringify({
    apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'few' }, spec: { hard: { pods: '3' } },
  }));
  world.run(1_000);
  create(world, text('tight', { parallelism: 5, completions: 5 }));
  world.run(5_000);
  assert.is(pods(world).length, 3);
  assert.is(jobs(world)[0]?.status?.active, 3);
  for (let n = 0; n < 5; n += 1) {
    exitPod(world, 'tight', 0);
    world.run(60_000);
  }
  assert.is(jobs(world)[0]?.status?.succeeded, 5);
});

test('hundreds of pods come and go in bounded commands', () => {
  const world = createWorld();
  let most = 0;
  world.lead();
  for (let n = 1; n <= 4; n += 1) addNode(world, n, { cpu: '64' });
  world.run(1_000);
  world.listen((changes) => { most = Math.max(most, changes.length); });
  create(world, text('wide', { parallelism: 400, completions: 400, completionMode: 'Indexed' }));
  world.run(5_000);
  assert.is(pods(world).length, 400);
  patch(world, 'jobs', 'wide', 'spec: {suspend: true}');
  world.run(5_000);
  kubelet(world, 0);
  world.run(5_000);
  assert.is(pods(world).length, 0);
  assert.is(jobs(world)[0]?.status?.failed, undefined);
  assert.ok(most <= 101, `${most} changes in one command`);
});

test.run();
