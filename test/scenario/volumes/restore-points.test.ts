// Tests restore points, the snapshots of a project's volumes that are taken before a deployment. The test project has
// two local claims in one pod, and a replicated claim whose pod has a backup hook.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { askRoute } from '../../ask-route.ts';
import { advancePoints } from '../../../actors/leader/controllers/volume-task/points.ts';
import { projectDetails } from '../../../actors/member/serving/dashboard/projects.ts';
import { pointLimits } from '../../../cluster/limits/restore-points.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { backupAnnotation } from '../../../cluster/state/backups/backup-claims.ts';
import { allPoints, pointRecordOf, pointSummaries } from '../../../cluster/state/backups/restore-points.ts';
import { runningBackups } from '../../../cluster/state/backups/snapshot-order.ts';
import {
  dismissSetAside,
  endRestore,
  listPoints,
  preparePoint,
  setAside,
  switchToPoint,
  takePoint,
} from '../../../runtime/admin/backup/points.ts';
import { backupsIn, expiredPointSnapshots } from '../../../runtime/admin/backup/stored-backups.ts';
import { ApiError } from '../../../sdk/client.ts';
import { withSessions } from '../../../sim/world/ports/volume-tasks.ts';
import { accepted, calmPlan, createScene, deploymentsPath, isReady } from '../world.ts';
import { repository, snapshot, tasks } from './file-tools.ts';
import { claims, claimSpec, workload } from './replicated.ts';
import { beforeAll } from '../../before-all.ts';
import { computer } from '../../../runtime/client/computer.ts';

const classes = { uploads: 'local', thumbs: 'local', data: 'replicated' };
const names = Object.keys(classes);
const { pollMs } = volumeTaskLimits;
// Don't sleep between polls: each request advances simulated time instead.
beforeAll(test, () => void (volumeTaskLimits.pollMs = 0));
test.after(() => void (volumeTaskLimits.pollMs = pollMs));

const failureOf = (promise) =>
  promise.then(
    () => 'it succeeded',
    ({ message }) => message,
  );

const hourMs = 3_600_000;

/** Lets hours pass for the controller at a fixed wall time, until it removes something. Null if it never does. */
function expiryOf(state, record, nowWallMs, hours = 0) {
  const { steps, hasCounted } = advancePoints(state, record, nowWallMs, hourMs);
  if (hasCounted) return expiryOf(state, steps[0].ops[0].object, nowWallMs, hours + 1);
  if (steps.length === 0) return null;
  return { hours, ops: steps[0].ops.map(({ op, object }) => object?.spec?.persistentVolumeReclaimPolicy ?? op) };
}

function shop() {
  /** Fake backup tools. A test may replace `replyTo` and `takesMs` to set each call's result and duration. */
  const tools = { calls: [], replyTo: () => ({}), takesMs: () => 1_000 };
  const volumeTasks = (node, schedule, deliver) =>
    withSessions(() => ({
      end() {},
      call(op, call) {
        const ms = ['pause', 'resume'].includes(call.call) ? 10 : tools.takesMs(call);
        const id = String(10_000_000 + tools.calls.length);
        tools.calls.push({ ...call, id, node, startMs: scene.nowMs(), endMs: scene.nowMs() + ms });
        const event = { ok: true, saved: { snapshot: { ...snapshot, id } }, ...tools.replyTo(call) };
        schedule(ms, () => deliver({ type: 'host', port: 'volumeTasks', op, event }));
      },
    }));
  const scene = createScene(calmPlan(1, 3), { volumeTasks });
  const state = () => scene.world.checker.history.state;
  const create = (path, name, fields) => accepted(scene.call(1, 'POST', path, { metadata: { name }, ...fields }), 201);
  function deploy(app, mounted, annotations) {
    const { spec } = workload(
      2,
      mounted.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    ).template;
    spec.containers[0].volumeMounts = mounted.map((name) => ({ name, mountPath: `/${name}` }));
    const template = { metadata: { labels: { app }, annotations }, spec };
    create(deploymentsPath, app, { spec: { selector: { matchLabels: { app } }, template } });
  }
  const readyPods = () => list(state(), 'core/pods', 'default').filter(isReady).length;
  scene.form();
  for (const name of names) create(claims, name, { spec: claimSpec(classes[name]) });
  deploy('web', ['uploads', 'thumbs']);
  deploy('db', ['data'], { 'pre.hook.backup.shoal.dev/command': '["true"]' });
  scene.until('the pods', () => readyPods() === 2, 120_000);
  scene.pass(5_000);
  const destination = { key: 'a2V5', repository: { ...repository, id: 'f00' }, directory: null };
  accepted(scene.call(1, 'PATCH', '/shoal/v1/backup/schedule', { destination }), 200);

  async function request(method, path, body) {
    scene.pass(250);
    const { status, object } = scene.call(1, method, path, body);
    if (status >= 400) throw new ApiError(status, object);
    return object;
  }
  const scope = { client: { request }, namespace: 'default' };
  const points = () => pointSummaries(state(), 'default');
  const take = (more = {}, timeoutMs = 120_000) =>
    takePoint(scope, { reason: 'deployment', claims: names, ...more }, timeoutMs, { needsUpload: more.isRequired });
  const calls = (kind) => tools.calls.filter(({ call }) => call === kind);
  return { ...scene, scene, tools, state, create, readyPods, scope, points, take, calls };
}

const overlap = (calls) => calls.some((a) => calls.some((b) => a !== b && a.startMs < b.endMs && b.startMs < a.endMs));

test('a restore point that is taken in turn snapshots all claims before uploading, and waits only for uploads that read a live volume', async () => {
  const { tools, take, calls, until, points } = shop();
  tools.takesMs = ({ call }) => (call === 'upload' ? 10_000 : 1_000);
  tools.replyTo = ({ call }) => ({ lacksRoom: call === 'stage' });
  const point = await take({ claims: [...names, 'missing'] });
  assert.is(point.phase, 'uploading');
  assert.equal(point.lacking, [{ claim: 'missing', reason: "it didn't exist" }]);
  until('the uploads', () => points()[0].phase === 'stored', 20_000);
  assert.ok(calls('capture').every(({ endMs }) => endMs <= calls('upload')[0].startMs));
  const pauses = calls('capture').filter(({ source }) => source.kind === 'local');
  assert.not.ok(overlap(pauses));
  assert.equal(
    pauses.map(({ source }) => source.pauseMsMax),
    [20_000, 20_000],
  );

  tools.replyTo = ({ call, source }) => ({ lacksRoom: call === 'stage', isLive: source?.kind === 'replicated' });
  tools.takesMs = ({ claim }) => (claim === 'default/data' ? 10_000 : 1_000);
  assert.is((await take()).phase, 'stored');
});

test("the passes over a local volume don't count against a point's time, except against the total", async () => {
  const { tools, scope, scene } = shop();
  const request = { reason: 'deployment', claims: ['uploads'] };
  const { nowMs } = computer();
  tools.takesMs = ({ call }) => (call === 'precopy' ? 20_000 : 1_000);
  computer().nowMs = scene.nowMs;
  try {
    assert.is((await takePoint(scope, request, 5_000, { totalMsMax: 60_000 })).phase, 'uploading');
    assert.is(await failureOf(takePoint(scope, request, 5_000, { totalMsMax: 10_000 })), 'it took more than 10s');
  } finally {
    computer().nowMs = nowMs;
  }
});

test("a restore point and a backup never snapshot a pod's volumes at the same time, and the restore point doesn't wait for the backup's upload", async () => {
  const { tools, take, calls, call, until, state, world, scope } = shop();
  tools.takesMs = (each) => (each.call === 'upload' && each.tags.length === 0 ? 30_000 : 2_000);
  let hooksAtOnce = 0;
  world.checker.onCommit(() => {
    const holding = list(state(), '_shoal/volumetasks').filter(({ phase, pause }) => phase === 'holding' && !pause);
    hooksAtOnce = Math.max(hooksAtOnce, holding.length);
  });
  for (const claim of ['default/uploads', 'default/data']) {
    const { object } = call(1, 'POST', tasks, { action: 'backup', claim, repository, pauseMsMax: 20_000 });
    const phase = () => call(1, 'GET', `${tasks}/${object.metadata.name}`).object.phase;
    assert.equal((await listPoints(scope)).backingUp, [claim.split('/')[1]]);
    await take({ isRequired: true });
    assert.is(phase(), 'uploading');
    until('the backup', () => phase() === 'done', 40_000);
  }
  assert.is(hooksAtOnce, 1);
  const [points, backups] = [true, undefined].map((kind) =>
    calls('capture').filter(({ isStaged }) => isStaged === kind),
  );
  assert.equal([points.length, backups.length], [6, 2]);
  assert.not.ok(points.some((each) => overlap([each, ...backups])));
});

test("a restore point that times out or loses a snapshot fails, and can't be restored", async () => {
  const { tools, take, calls, until, points, scope, pass } = shop();
  assert.match(await failureOf(take({}, 0)), 'it took more than');
  pass(5_000);
  assert.equal([points()[0].phase, calls('upload')], ['failed', []]);

  tools.calls.length = 0;
  tools.replyTo = ({ claim }) => (claim === 'default/thumbs' ? { ok: false, isInterrupted: true } : {});
  const { name } = await take();
  until('the failure', () => points()[0].phase === 'failed', 20_000);
  assert.is(calls('capture').length, 3, 'a snapshot was taken after the deployment went on');
  assert.match(await failureOf(switchToPoint(scope, name, {})), 'no stored restore point');
});

test('an interrupted restore can be resumed, and only the volumes replaced by the last two restores are kept', async () => {
  const { take, calls, until, scope, state, readyPods, pass } = shop();
  const { name, parts, takenAtMs } = await take({ isRequired: true });
  const volumes = () =>
    names.map((claim) => get(state(), `core/persistentvolumeclaims/default/${claim}`).spec.volumeName);
  const restore = (beforeSwitch) => switchToPoint(scope, name, { print() {}, beforeSwitch });
  const replaced = [];
  for (let round = 0; round < 3; round++) {
    replaced.push(volumes());
    assert.is(await failureOf(restore(() => Promise.reject(new Error('killed')))), 'killed');
    assert.equal(volumes(), replaced[round]);
    if (round === 2) await endRestore(scope, 'cancel');
    await restore(async () => {});
    await restore(() => assert.unreachable('it has switched already'));
    pass(5_000);
    assert.is(readyPods(), 0);
    await endRestore(scope, 'open');
    until('the pods', () => readyPods() === 2, 120_000);
  }
  assert.equal(
    new Set(calls('restore').map((each) => each.snapshot.id)),
    new Set(parts.map((each) => each.snapshot.id)),
  );
  const left = () =>
    replaced.map((some) => some.filter((volume) => get(state(), `core/persistentvolumes//${volume}`)).length);
  await dismissSetAside(scope);
  assert.equal(
    (await listPoints(scope)).volumesSetAside.sort(),
    replaced.flat().sort(),
    "they have no undo point, and an older command's dismissal doesn't name them",
  );
  await dismissSetAside(scope, replaced.flat());
  until('the deletion', () => left()[0] === 0, 60_000);
  assert.equal(left(), [0, 3, 3]);
  const record = pointRecordOf(state(), 'default');
  assert.equal(expiryOf(state(), record, takenAtMs + 2 * pointLimits.ageMsMax), {
    hours: 14 * 24,
    ops: ['delete', ...Array(6).fill('Delete')],
  });
  assert.is(expiryOf(state(), record, takenAtMs + hourMs), null, 'the wall clock must agree');
});

test('the replaced volumes are set aside if their undo point lacks one of them', async () => {
  const { scene, take, scope, state, pass } = shop();
  const { name } = await take({ isRequired: true });
  const replaced = get(state(), 'core/persistentvolumeclaims/default/uploads').spec.volumeName;
  const metadata = { annotations: { [backupAnnotation]: 'false' } };
  accepted(scene.call(1, 'PATCH', `${claims}/uploads`, { metadata }), 200);
  const beforeSwitch = async () => (await take({ reason: 'rollback', isRequired: true })).name;
  await switchToPoint(scope, name, { print() {}, beforeSwitch });
  pass(2_000);
  assert.ok((await listPoints(scope)).volumesSetAside.includes(replaced));
});

test('a wall clock that is a month ahead deletes no restore point', async () => {
  const { scene, take, points } = shop();
  await take({ claims: ['uploads'], isRequired: true });
  for (const peer of [1, 2, 3]) scene.strike({ kind: 'clock-jump', peer, skewMs: 720 * hourMs, forMs: 60_000 });
  await take({ claims: ['uploads'], isRequired: true });
  assert.is((await points()).length, 2);
});

test('data that is set aside outlasts later points, later restores and its age, until it is dismissed', async () => {
  const { scene, scope, take, state } = shop();
  const takeOne = async () => (await take({ claims: ['uploads'], isRequired: true })).name;
  const problems = () =>
    scene.call(1, 'GET', '/shoal/v1/status').object.problems.filter(({ reason }) => reason === 'DataSetAside');
  const volume = () => get(state(), 'core/persistentvolumeclaims/default/uploads').spec.volumeName;
  async function restore(name, beforeSwitch = async () => {}) {
    await switchToPoint(scope, name, { print() {}, beforeSwitch });
    await endRestore(scope, 'open');
  }
  const good = await takeOne();
  const point = await takeOne();
  const replaced = volume();
  const mark = () => setAside(scope, { point, message: 'web answered 500' });
  await failureOf(restore(good, () => mark().then(() => Promise.reject(new Error('killed')))));
  await endRestore(scope, 'cancel');
  assert.equal(problems(), [], 'a cancelled restore sets nothing aside');
  await restore(good, mark);
  await endRestore(scope, 'cancel');
  assert.match(problems()[0].message, /web answered 500\..*`shoal restore --namespace default --before 20\S+Z`/);
  assert.match(
    problems()[0].message,
    /a copy with `[^`]+ --as NAME --key-file FILE`\. `[^`]+` replaces the present data/,
  );
  const shown = projectDetails(state(), 'default', () => true).points.filter(({ isSetAside }) => isSetAside);
  assert.equal(
    shown.map(({ name }) => name),
    [point],
    "the project's page marks it",
  );
  assert.match(await failureOf(setAside(scope, { point: good, message: '' })), 'still set aside');

  for (let round = 0; round < 2; round++) await restore(good);
  for (let count = 0; count < pointLimits.pointsMax; count++) await takeOne();
  const record = pointRecordOf(state(), 'default');
  const onlySetAside = {
    ...record,
    points: record.points.filter(({ name }) => name === point),
    kept: record.kept.filter(({ volumes }) => volumes[0].name === replaced),
  };
  assert.equal([onlySetAside.points.length, onlySetAside.kept.length], [1, 1]);
  assert.is(expiryOf(state(), onlySetAside, Infinity), null);
  await dismissSetAside(scope, (await listPoints(scope)).volumesSetAside);
  assert.equal(problems(), []);
  scene.until('the deletion', () => get(state(), `core/persistentvolumes//${replaced}`) === null, 60_000);
});

test('a restore without room ends at once and changes no claim, and some of the volumes can be restored', async () => {
  const { scene, scope, take, tools, calls, state, readyPods } = shop();
  const { name, parts } = await take({ isRequired: true });
  const volumes = () =>
    names.map((claim) => get(state(), `core/persistentvolumeclaims/default/${claim}`).spec.volumeName);
  const before = volumes();
  const large = parts.find(({ claim }) => claim === 'uploads').snapshot.id;
  const isLarge = (call) => call.snapshot?.id === large;
  tools.replyTo = (call) => (isLarge(call) ? { ok: false, message: 'the disk is full', lacksRoom: true } : {});
  const restore = (only) => switchToPoint(scope, name, { print() {}, beforeSwitch: async () => {}, claims: only });
  assert.match(
    await failureOf(restore()),
    /no room for a second volume of uploads on node \S+: the disk is full\.\n.*--only VOLUME/,
  );
  scene.pass(2 * volumeTaskLimits.restoreRetryMs);
  assert.equal([volumes(), readyPods(), calls('restore').filter(isLarge).length], [before, 2, 1]);
  assert.is(list(state(), 'core/persistentvolumes').length, 3);

  assert.match(await failureOf(restore(['data', 'nothing'])), 'has no volume "nothing"');
  await restore(['data']);
  assert.equal(
    volumes().map((volume) => before.includes(volume)),
    [true, true, false],
  );
});

test('pruning keeps the restore point that a rollback needs, and restore points are never listed as backups', async () => {
  const { take, calls, points, state } = shop();
  const first = await take({ claims: ['uploads'], isRequired: true });
  for (let count = 0; count < 5; count++) await take({ claims: ['uploads'], isRequired: true, keep: first.name });
  assert.equal([points().length, points().at(-1).name], [5, first.name]);
  const stored = [...calls('upload'), { id: 'foreign', tags: ['shoal-point=1', 'shoal-point-of=another'] }];
  assert.equal(expiredPointSnapshots(stored, state(), []), [stored[1].id]);
  assert.equal(expiredPointSnapshots(stored, state(), [stored[1].id]), []);
  assert.equal(backupsIn(stored), []);
});

test("restore point requests are limited to the user's namespace, capped in number, and never reveal the backup key", async () => {
  const { take, create, call, state, until, scope } = shop();
  for (const [name, role] of [
    ['ada', 'edit'],
    ['vic', 'view'],
  ])
    create('/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings', name, {
      roleRef: { kind: 'ClusterRole', name: role },
      subjects: [{ kind: 'User', name }],
    });
  function ask(name, method, path, body = { name: 'mine', reason: 'deployment', claims: names }) {
    const request = { method, path: `/shoal/v1/points/${path}`, user: { name, groups: [] } };
    return askRoute(state(), request, body).response;
  }
  await take({ isRequired: true });
  assert.is(ask('ada', 'POST', 'default/take').status, 200);
  assert.is(
    ask('ada', 'POST', 'default/take', { name: 'a', reason: 'deployment', claims: ['other/data'] }).status,
    400,
  );
  assert.is(ask('ada', 'GET', 'kube-system').status, 403);
  assert.is(ask('vic', 'POST', 'default/restore').status, 403);
  assert.match(ask('vic', 'GET', 'default').body, '"stored"');
  assert.not.match(ask('ada', 'GET', 'default').body, /secret|a2V5/);
  for (let count = 1; count < pointLimits.betweenBackupsMax; count++) await take({ claims: [] });
  assert.match(ask('ada', 'POST', 'default/take').body, 'since the last complete backup');

  const other = { ...scope, namespace: 'other' };
  create('/api/v1/namespaces', 'other');
  const { uid } = await takePoint(other, { reason: 'deployment', claims: [] }, 120_000);
  call(1, 'DELETE', '/api/v1/namespaces/other');
  until('the point to go with its namespace', () => allPoints(state()).every((each) => each.uid !== uid), 60_000);
  call(1, 'DELETE', '/shoal/v1/backup/schedule');
  const { obstacle, staysOnNodes, points: left } = await listPoints(scope);
  assert.equal([obstacle, staysOnNodes, left], [null, true, []]);
});

/** Takes a point, and begins to go back to it. */
async function rollBackWith({ take, until, points, scope }, beforeSwitch) {
  const { name } = await take();
  until('the upload', () => points()[0].phase === 'stored', 60_000);
  await switchToPoint(scope, name, { print() {}, beforeSwitch });
}

test("a rollback's point of the present data takes over the copies that were made while the pods ran", async () => {
  const scene = shop();
  const { tools, calls, points, scope } = scene;
  await rollBackWith(scene, async () => {
    tools.calls.length = 0;
    tools.takesMs = ({ call }) => (call === 'precopy' ? 20_000 : 1_000);
    for (let run = 0; run < 2; run++) await preparePoint(scope, [...names, 'missing']);
    assert.equal(
      calls('precopy').map(({ endMs }) => endMs <= scene.nowMs()),
      [true, true],
    );
    scene.pass(5_000);
    assert.equal(calls('capture'), []);

    const { uid } = await scene.take({ reason: 'rollback' }, 15_000);
    scene.until('the upload', () => points()[0].phase === 'stored', 60_000);
    assert.equal([calls('precopy').length, calls('capture').length], [2, 3]);
    assert.is(points()[0].gapMs, 0);
    assert.equal(
      calls('upload').map(({ tags }) => tags[0]),
      names.map(() => `shoal-point=${uid}`),
    );
  });
});

for (const end of ['cancelled', 'switched']) {
  test(`early copies hold up no backup, and go once their restore is ${end}`, async () => {
    const scene = shop();
    const running = () => runningBackups(scene.state()).length;
    await preparePoint(scene.scope, names);
    assert.is(running(), 0, 'there is no restore');
    const cancellation = new Error('cancelled');
    await rollBackWith(scene, async () => {
      await preparePoint(scene.scope, names);
      scene.call(1, 'POST', tasks, { action: 'backup', claim: 'default/uploads', repository, pauseMsMax: 1_000 });
      assert.is(running(), 3);
      scene.until('the backup', () => running() === 2, 20_000);
      if (end === 'cancelled') throw cancellation;
    }).catch((error) => (error === cancellation ? endRestore(scene.scope, 'cancel') : Promise.reject(error)));
    scene.until('the end of the early copies', () => running() === 0, 5_000);
  });
}

test.run();
