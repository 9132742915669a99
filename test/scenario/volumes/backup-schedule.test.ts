// Which member may take the cluster's backup, and what the status says of it. The scenarios play the members' part.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mayStartBackup } from '../../../actors/member/status/backups/backup-times.ts';
import { backupProblems, backupStatuses } from '../../../actors/member/status/backups/backup-status.ts';
import { backupResponse } from '../../../actors/member/serving/routes/backups/backup.ts';
import { backupRecordKey } from '../../../cluster/objects/records/backups/backup-record.ts';
import { get } from '../../../cluster/state/query.ts';
import { accepted, calmPlan, createScene } from '../world.ts';
import { askRoute } from '../../ask-route.ts';
import { restoredSchedule, savedSchedule } from '../../../cluster/backup/saved-schedule.ts';
import { contentsOf } from '../../../cluster/state/state.ts';

const path = '/shoal/v1/backup';
const minuteMs = 60_000;
const repository = { location: 'rest:https://user:hunter2@backups.example/', password: 'hunter2', id: 'f00' };
const destination = { key: 'a2V5', repository, directory: null };

function scheduled() {
  const scene = createScene(calmPlan(1, 3));
  const state = () => scene.world.checker.history.state;
  const change = (body) => scene.call(1, 'PATCH', `${path}/schedule`, body);
  scene.form();
  accepted(change({ destination, times: '@yearly' }), 200);
  const status = () => scene.call(1, 'GET', '/shoal/v1/status').object;
  return {
    ...scene,
    state,
    change,
    status,
    problems: () =>
      status()
        .problems.filter(({ reason }) => reason.startsWith('Backup'))
        .map(({ message }) => message),
    begin: (node) => scene.call(1, 'POST', `${path}/runs`, { node }),
    report: (run, outcome, message = '') => scene.call(1, 'POST', `${path}/results`, { ...run, outcome, message }),
    mayStart: (node, nowMs) => mayStartBackup(state(), get(state(), backupRecordKey(null)), node, nowMs),
  };
}

test('one member takes a backup, another takes over when it dies, and only that one may report', () => {
  const scene = scheduled();
  const first = scene.begin('peer-3').object;
  assert.is(scene.begin('peer-2').status, 409);
  scene.strike({ kind: 'partition', a: [3], b: [1, 2], direction: 'both', forMs: 60_000 });
  scene.until('the takeover', () => scene.mayStart('peer-2', first.startedAtMs + 1), 30_000);
  const second = scene.begin('peer-2').object;
  assert.match(scene.problems()[0], /on peer-3 failed: its peer stopped meanwhile\. There is no complete backup/);
  assert.is(scene.report(first, 'complete').status, 409);
  accepted(scene.report(second, 'complete'), 200);
  assert.equal(scene.problems(), []);
  assert.is(scene.status().backups[0].completeAtMs, second.startedAtMs);
  assert.is(scene.begin('peer-1').status, 409);
});

test('a backup that kills its peer twice is not begun a third time at once', () => {
  const scene = scheduled();
  accepted(scene.begin('peer-2'), 200);
  const { startedAtMs } = scene.begin('peer-2').object;
  assert.is(scene.begin('peer-2').status, 409);
  assert.ok(scene.mayStart('peer-2', startedAtMs + 16 * minuteMs));
});

test('an incomplete backup is a problem, and is tried again later, by another member first', () => {
  const scene = scheduled();
  accepted(scene.report(scene.begin('peer-1').object, 'incomplete', "can't back up claim default/db"), 200);
  assert.match(scene.problems()[0], "is incomplete: can't back up claim default/db.");
  const [{ nextAtMs, last, completeAtMs }] = scene.status().backups;
  assert.is(completeAtMs, null);
  assert.is(nextAtMs - last.finishedAtMs, 15 * minuteMs);
  assert.ok(scene.mayStart('peer-2', nextAtMs));
  assert.not.ok(scene.mayStart('peer-1', nextAtMs));
  const annotations = { 'shoal.dev/maintenance-until': new Date(nextAtMs + minuteMs).toISOString() };
  accepted(scene.call(1, 'PATCH', '/api/v1/nodes/peer-3', { metadata: { annotations } }), 200);
  assert.not.ok(scene.mayStart('peer-2', nextAtMs), 'during a planned reboot');
  assert.ok(scene.mayStart('peer-2', nextAtMs + minuteMs));
  const lateMs = nextAtMs + 61 * minuteMs;
  assert.is(backupProblems(backupStatuses(scene.state(), lateMs), lateMs).at(-1).reason, 'BackupOverdue');
  accepted(scene.change({ now: true }), 200);
  accepted(scene.begin('peer-2'), 200);
});

test("the failure of a peer's own schedule is a problem until it drops that schedule", () => {
  const scene = scheduled();
  accepted(scene.report({ node: 'peer-2', startedAtMs: 0 }, 'incomplete', 'restic is not installed'), 200);
  assert.match(scene.problems()[0], 'on peer-2 is incomplete: restic is not installed');
  accepted(scene.call(1, 'DELETE', `${path}/results/peer-2`), 200);
  assert.equal(scene.problems(), []);
});

test('bad settings change nothing, and no answer holds the secrets', () => {
  const scene = scheduled();
  for (const body of [{ times: 'daily' }, { times: '0 0 30 2 *' }, { timeZone: 'Mars' }, { keep: 0 }, { keep: '3' }])
    assert.is(scene.change(body).status, 400, JSON.stringify(body));
  accepted(scene.change({ keep: 3 }), 200);
  assert.equal(scene.status().backups[0].schedule, {
    times: '@yearly',
    timeZone: 'UTC',
    keep: 3,
    directory: null,
    repository: 'rest:https://backups.example/',
  });
  assert.not.match(Buffer.concat([...backupResponse(scene.state(), true).rest]).toString(), 'hunter2');
  accepted(scene.call(1, 'DELETE', `${path}/schedule`), 200);
  assert.not.match(JSON.stringify(get(scene.state(), backupRecordKey(null))), 'hunter2');
  assert.is(scene.status().backups, undefined);
  assert.is(scene.change({ now: true }).status, 400);
});

test('a restore keeps the schedule paused, and that is a problem until it is resumed', () => {
  const scene = scheduled();
  const birth = { uid: 'restored', nowWallMs: 0 };
  const holding = (record) => ({
    ...contentsOf(scene.state()),
    objects: scene.state().objects.with(backupRecordKey(null), record),
  });
  const restored = (record, source) =>
    holding(restoredSchedule(holding(record), { key: 'bmV3', repository, ...source }, birth)[0]?.object ?? null);
  const ask = (state, method, body) => askRoute(state, { method, path: `${path}/schedule` }, body, birth.nowWallMs);
  const after = (...request) => holding(ask(...request).ops[0].object);
  const problems = (state) =>
    backupProblems(backupStatuses(state, 0), 0)
      .map(({ message }) => message)
      .join();
  const mayStart = (state) => mayStartBackup(state, get(state, backupRecordKey(null)), 'peer-1', 1);

  const saved = savedSchedule(scene.state());
  const paused = restored(saved);
  assert.match(problems(paused), 'shoal backup schedule --resume');
  assert.equal([mayStart(paused), ask(paused, 'PATCH', { now: true }).response.status], [false, 400]);
  const resumed = after(paused, 'PATCH', { resume: true });
  const {
    times,
    key,
    repository: { password },
  } = get(resumed, backupRecordKey(null)).schedule;
  assert.equal([times, key, password, problems(resumed), mayStart(resumed)], ['@yearly', 'bmV3', 'hunter2', '', true]);
  assert.is(problems(after(paused, 'DELETE')), '');

  const withoutRepository = restored(saved, { repository: null });
  assert.match(problems(withoutRepository), '--key-file');
  assert.is(ask(withoutRepository, 'PATCH', { resume: true }).response.status, 400);
  assert.match(problems(restored(null, { isScheduled: true })), '--resume', 'a backup of release 0.5.0');
  assert.is(problems(restored(null, { isScheduled: false })), '');
});

test.run();
