// Restore points and backups of a shop that stores each photo on one node, and then its row on another: they take both
// at one instant, or say how far apart they did.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { localVolumeOf } from '../../../cluster/objects/kinds/storage.ts';
import { createRandom } from '../../../cluster/random.ts';
import { pointSummaries } from '../../../cluster/state/backups/restore-points.ts';
import { boundVolumeOf } from '../../../cluster/state/backups/volume-tasks.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { saveContents } from '../../../runtime/admin/backup/contents.ts';
import { gapLines } from '../../../runtime/admin/backup/gaps.ts';
import { describePoint } from '../../../runtime/admin/backup/point-restore.ts';
import { computer } from '../../../runtime/client/computer.ts';
import { ApiError } from '../../../sdk/client.ts';
import { createSimVolumeTasks } from '../../../sim/world/ports/volume-tasks.ts';
import { beforeAll } from '../../before-all.ts';
import { accepted, calmPlan, createScene, deploymentsPath, isReady } from '../world.ts';
import { claims, claimSpec, sets, workload } from './replicated.ts';

const repository = { location: 'rest:https://backups.example.com/', password: 'secret', environment: {}, id: 'f00' };
const { pollMs } = volumeTaskLimits;
const { nowMs } = computer();
// Don't sleep between polls: each request advances simulated time instead.
beforeAll(test, () => void (volumeTaskLimits.pollMs = 0));
test.after(() => {
  volumeTaskLimits.pollMs = pollMs;
  computer().nowMs = nowMs;
});

const hook = (when) => ({ [`${when}.hook.backup.shoal.dev/command`]: `["${when}"]` });
const lock = { ...hook('pre'), ...hook('post') };

/** `web` runs on peer 2 with `photos`, and `db` on peer 3 with `rows` and with the claims of `more`, by class. */
function openShop({ annotations = {}, more = {}, pauseMsMax = 20_000, workers } = {}) {
  const state = () => scene.world.checker.history.state;
  const port = createSimVolumeTasks({ hasHealed: () => true, state }, createRandom(1));
  const shop = { calls: [], takesMs: () => undefined, replyTo: () => ({}), onCall() {}, orders: 0, longestPauseMs: 0 };
  function volumeTasks(node, schedule, deliver) {
    const machine = scene.world.machines.find(({ name }) => name === node);
    const run = machine.runs;
    const asked = new Map();
    const tasks = port.open({
      machine,
      later: (ms, work) => schedule(ms, () => machine.life?.run === run && work()),
      deliver: (each) => deliver({ ...each, event: { ...each.event, ...shop.replyTo(asked.get(each.op)) } }),
    });
    function call(op, request, session) {
      const handle = request.handle ?? request.source?.handle;
      const claim = names.find((name) => volumeOf(name).metadata.name === handle);
      asked.set(op, { ...request, node, claim, session });
      shop.calls.push(asked.get(op));
      shop.onCall(asked.get(op));
      port.callMs = () => shop.takesMs(asked.get(op)) ?? 100;
      tasks.call(op, request, session);
    }
    return { ...tasks, call };
  }
  const scene = createScene(calmPlan(1, 3, workers && { workers }), { volumeTasks });
  const classes = { photos: 'local', rows: 'local', ...more };
  const names = Object.keys(classes);
  const volumeOf = (name) => boundVolumeOf(state(), get(state(), `core/persistentvolumeclaims/default/${name}`));
  const create = (path, name, fields) => accepted(scene.call(1, 'POST', path, { metadata: { name }, ...fields }), 201);
  function podSpec(peer, mounted) {
    const volumes = mounted.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
    const { spec } = workload(peer, volumes).template;
    spec.containers[0].volumeMounts = mounted.map((name) => ({ name, mountPath: `/${name}` }));
    return { ...spec, nodeSelector: { 'kubernetes.io/hostname': `peer-${peer}` } };
  }
  function deploy(app, peer, mounted) {
    const template = { metadata: { labels: { app }, annotations: annotations[app] }, spec: podSpec(peer, mounted) };
    create(deploymentsPath, app, { spec: { selector: { matchLabels: { app } }, template } });
  }
  scene.form();
  for (const name of names) create(claims, name, { spec: claimSpec(classes[name]) });
  deploy('web', 2, ['photos']);
  deploy('db', 3, names.slice(1));
  scene.until('the pods', () => scene.pods().filter(isReady).length === 2, 120_000);
  scene.pass(5_000);
  const destination = { key: 'a2V5', repository, directory: null };
  accepted(scene.call(1, 'PATCH', '/shoal/v1/backup/schedule', { destination, pauseMsMax }), 200);
  computer().nowMs = scene.nowMs;

  const machineOf = (claim) => scene.world.machines.find(({ name }) => name === localVolumeOf(volumeOf(claim)).node);
  function isPaused(claim) {
    const { name, host } = machineOf(claim);
    return host.inspect().containers.some(({ id }) => port.isPaused(name, id));
  }
  let next = 'photos';
  let pausedMs = 0;
  (function work() {
    if (!isPaused(next)) {
      if (next === 'photos') shop.orders += 1;
      port.writeLocal(machineOf(next).storage, localVolumeOf(volumeOf(next)).handle, [shop.orders]);
      next = next === 'photos' ? 'rows' : 'photos';
    }
    pausedMs = isPaused('photos') ? pausedMs + 20 : 0;
    shop.longestPauseMs = Math.max(shop.longestPauseMs, pausedMs);
    scene.world.heap.at(scene.nowMs() + 20, work);
  })();

  function point(fields = {}) {
    const request = { name: 'point', reason: 'deployment', claims: names, ...fields };
    accepted(scene.call(1, 'POST', '/shoal/v1/points/default/take', request), 200);
    const latest = () => pointSummaries(state(), 'default')[0];
    scene.until('the point', () => ['stored', 'failed'].includes(latest().phase), 300_000);
    return latest();
  }
  async function send(method, path, body) {
    scene.pass(100);
    const { status, object } = scene.call(1, method, path, body);
    return { status, body: JSON.stringify(object) };
  }
  async function json(...request) {
    const { status, body } = await send(...request);
    if (status >= 400) throw new ApiError(status, JSON.parse(body));
    return JSON.parse(body);
  }
  return Object.assign(shop, {
    scene,
    names,
    point,
    pausedPods: () =>
      scene.world.machines.flatMap(({ name, host }) =>
        host
          .inspect()
          .containers.filter(({ id }) => port.isPaused(name, id))
          .map(({ pod }) => pod.name),
      ),
    backup: () => saveContents({ send, json }, { repository, pauseMsMax }),
    /** How many more photos than rows the parts of a point or the claims of a backup have. */
    surplus(parts) {
      const ordersIn = (wanted) =>
        port.repository.get(parts.find(({ claim, name }) => (claim ?? name) === wanted).snapshot.id).blocks[0];
      return ordersIn('photos') - ordersIn('rows');
    },
    count: (kind) => shop.calls.filter(({ call }) => call === kind).length,
    tasks: () => list(state(), '_shoal/volumetasks'),
    /** Notes each hook's task that begins to hold. */
    watchHooks() {
      const hooks = { held: new Set(), atOnce: 0, longestLockMs: 0 };
      let lockedAtMs = null;
      scene.world.checker.onCommit(() => {
        const holding = shop.tasks().filter((task) => task.phase === 'holding' && task.hooks.length > 0);
        for (const { metadata } of holding) hooks.held.add(metadata.name);
        if (lockedAtMs !== null) hooks.longestLockMs = Math.max(hooks.longestLockMs, scene.nowMs() - lockedAtMs);
        const isLocked = holding.some((task) => task.hooks.some(({ when }) => when === 'post'));
        lockedAtMs = isLocked ? (lockedAtMs ?? scene.nowMs()) : null;
        hooks.atOnce = Math.max(hooks.atOnce, holding.length);
      });
      return hooks;
    },
    /** Runs `act` once, when the first staged capture begins. */
    inPause(act) {
      shop.onCall = ({ isStaged }) => {
        if (isStaged !== true) return;
        shop.onCall = () => {};
        scene.world.heap.at(scene.nowMs(), act);
      };
    },
    startPod() {
      const body = Buffer.from(JSON.stringify({ metadata: { name: 'import' }, spec: podSpec(2, ['photos']) }));
      const headers = { 'content-type': 'application/json' };
      const request = { method: 'POST', path: '/api/v1/namespaces/default/pods', query: '', headers, body };
      scene.world.request(1, request, { answer() {}, broken: assert.unreachable });
    },
  });
}

const slowPhotos = ({ call, claim }) => (call === 'precopy' && claim === 'photos' ? 10_000 : undefined);
const agree = (shop, parts) => assert.ok([0, 1].includes(shop.surplus(parts)), `${shop.surplus(parts)} more photos`);

test('a point and a backup take all volumes in one pause of each node, and run each hook once', async () => {
  const shop = openShop({ more: { ledger: 'replicated' }, annotations: { db: lock } });
  const hooks = shop.watchHooks();
  shop.takesMs = slowPhotos;
  const point = shop.point();
  assert.equal([point.phase, point.gapMs], ['stored', 0]);
  agree(shop, point.parts);
  assert.equal([shop.count('pause'), shop.count('capture'), hooks.held.size], [2, 3, 1]);
  assert.not.match(describePoint(point, point.claims), 'apart');

  const contents = await shop.backup();
  assert.equal(contents.gaps, [{ namespace: 'default', gapMs: 0 }]);
  agree(shop, contents.claims);
  assert.equal([shop.count('pause'), shop.count('capture'), hooks.held.size], [4, 6, 2]);
  assert.ok(shop.longestPauseMs > 0 && shop.longestPauseMs < 500);
  assert.equal(shop.tasks(), []);
});

test('a worker takes part in the pause', () => {
  const shop = openShop({ workers: 1 });
  const point = shop.point();
  assert.equal([point.phase, point.gapMs], ['stored', 0]);
  agree(shop, point.parts);
});

test('one volume gets no joint pause, and no gap', () => {
  const shop = openShop();
  assert.is(shop.point({ claims: ['rows'] }).gapMs, 0);
  assert.equal([shop.count('pause'), shop.count('stage')], [0, 0]);
});

test('--max-pause 0s pauses nothing, and the gap covers the uploads', async () => {
  const shop = openShop({ pauseMsMax: 0 });
  shop.takesMs = ({ call }) => (call === 'upload' ? 8_000 : undefined);
  assert.ok(shop.point().gapMs >= 8_000);
  assert.ok((await shop.backup()).gaps[0].gapMs >= 16_000);
  assert.is(shop.count('pause'), 0);
});

test('if a node is late, the pause ends at its limit, and a point keeps its precopies for a short gap', () => {
  const shop = openShop({ annotations: { db: lock }, pauseMsMax: 2_000 });
  const hooks = shop.watchHooks();
  shop.takesMs = (call) => (call.isStaged && call.claim === 'rows' ? 3_000 : slowPhotos(call));
  const point = shop.point();
  assert.is(point.phase, 'stored');
  assert.ok(shop.longestPauseMs > 1_900 && shop.longestPauseMs <= 2_020);
  assert.equal([shop.count('precopy'), shop.count('capture'), hooks.held.size, hooks.atOnce], [2, 4, 2, 1]);
  assert.ok(point.gapMs < 5_000 && point.gapMs >= 40 * Math.abs(shop.surplus(point.parts)));
  assert.match(describePoint(point, point.claims), /Its volumes were taken up to \ds apart.*limit of 2s/);
});

test('a point may pause the pods as long as a backup may', () => {
  const shop = openShop();
  shop.takesMs = ({ isStaged }) => (isStaged ? 15_000 : undefined);
  assert.is(shop.point().gapMs, 0);
});

for (const step of ['precopy', 'stage'])
  test(`if ${step} finds no room, the claims are taken in turn, and the gap is recorded`, async () => {
    const shop = openShop();
    shop.replyTo = ({ call, claim }) => ({ lacksRoom: call === step && claim === 'photos' });
    shop.takesMs = ({ call, claim }) => (call === 'upload' || (call === 'precopy' && claim === 'rows') ? 9_000 : 100);
    const point = shop.point();
    assert.equal([point.phase, point.gapCause], ['stored', 'node peer-2 has no room for a copy of photos']);
    assert.ok(point.gapMs > 0 && point.gapMs < 5_000);

    const { claims: saved, gaps } = await shop.backup();
    assert.ok(shop.surplus(saved) < -400 && gaps[0].gapMs >= -40 * shop.surplus(saved));
    assert.match(
      gapLines(gaps)[0],
      /^The volumes of default were taken up to \d+s apart.*no room for a copy of photos/,
    );
    assert.is(shop.count('pause'), 0);
  });

test("one pod's lock never waits for another's dump", async () => {
  const shop = openShop({ annotations: { web: lock, db: hook('pre') } });
  const hooks = shop.watchHooks();
  shop.takesMs = ({ call, claim }) => (call === 'capture' && claim === 'rows' ? 6_000 : undefined);
  assert.match(shop.point().gapCause, /the hooks of pod web-.* may hold a lock/);
  assert.match((await shop.backup()).gaps[0].cause, /^the hooks of pod web-.* may hold a lock/);
  assert.is(shop.count('precopy'), 4, 'the backup copies each volume once');
  assert.equal([hooks.held.size, shop.count('pause')], [4, 0]);
  assert.ok(hooks.longestLockMs > 0 && hooks.longestLockMs < 1_000);
});

test('no lock is taken while a restarted peer repeats its copy', () => {
  const shop = openShop({ annotations: { web: lock } });
  const { scene } = shop;
  const hooks = shop.watchHooks();
  shop.takesMs = ({ call, claim }) => (call === 'precopy' ? { rows: 40_000, photos: 55_000 }[claim] : undefined);
  scene.world.heap.at(scene.nowMs() + 45_000, () => scene.strike({ kind: 'crash', peers: [3], forMs: 100 }));
  const point = shop.point();
  assert.equal([point.phase, point.gapMs, shop.count('precopy')], ['stored', 0, 3]);
  assert.ok(hooks.longestLockMs > 0 && hooks.longestLockMs < 1_000);
  const [, said] = /old, from (\S+)\./.exec(describePoint(point, point.claims));
  assert.ok(Date.parse(said) - point.takenAtMs > 85_000, "a restore states the data's time, and not the request's");
});

test('a lock ends when its own volume has to be copied again', () => {
  const shop = openShop({ annotations: { db: lock } });
  const hooks = shop.watchHooks();
  shop.takesMs = ({ call }) => (call === 'precopy' ? 30_000 : undefined);
  shop.replyTo = ({ call, claim }) => (call === 'stage' && claim === 'rows' ? { ok: false, isInterrupted: true } : {});
  const point = shop.point();
  assert.equal([point.phase, point.claims.length], ['stored', 2]);
  assert.is(point.gapCause, 'the copy of rows had to start again');
  assert.ok(hooks.longestLockMs > 0 && hooks.longestLockMs < 3_000);
});

test("a lock waits 20 s for another pod's volume to catch up, and without limit for its own", () => {
  const shop = openShop({ annotations: { db: lock } });
  const hooks = shop.watchHooks();
  shop.takesMs = ({ call, claim }) => (call === 'stage' && claim === 'photos' ? 40_000 : undefined);
  const point = shop.point();
  assert.equal([point.phase, point.claims.length], ['stored', 2]);
  assert.match(point.gapCause, /^the copy of photos was late, while the hooks of pod db-/);
  assert.is(Math.floor(hooks.longestLockMs / 1_000), 20);
  shop.takesMs = ({ call, claim }) => (call === 'stage' ? { rows: 40_000, photos: 45_000 }[claim] : undefined);
  assert.is(shop.point({ name: 'second' }).gapMs, 0);
});

test('two dumps share an instant', () => {
  assert.is(openShop({ annotations: { web: hook('pre'), db: hook('pre') } }).point().gapMs, 0);
});

test('a pod that starts during the pause voids it', () => {
  const shop = openShop();
  shop.takesMs = ({ isStaged }) => (isStaged ? 10_000 : undefined);
  shop.inPause(shop.startPod);
  const point = shop.point({ isRequired: true });
  assert.equal([point.phase, point.gapCause], ['stored', 'on node peer-2, a container started during the pause']);
});

test('if a node is lost in the pause, the other resumes in time, and an optional point lacks the lost volume', () => {
  const shop = openShop({ pauseMsMax: 2_000 });
  shop.inPause(() => shop.scene.world.crash(3));
  const { phase, claims: saved, lacking } = shop.point();
  assert.equal([phase, saved], ['stored', ['photos']]);
  assert.equal(lacking, [{ claim: 'rows', reason: 'node peer-3 is not ready', isLost: true }]);
  assert.ok(shop.longestPauseMs <= 2_020);
});

test("a pause's session is started before the pause, which has no time for that", () => {
  const shop = openShop();
  shop.point();
  for (const node of ['peer-2', 'peer-3']) {
    const calls = shop.calls.filter((each) => each.node === node && ['pause', 'resume'].includes(each.call));
    assert.equal(
      calls.map(({ call, session }) => [call, session]),
      ['resume', 'pause', 'resume'].map((call) => [call, 2]),
    );
  }
});

test('a required point fails rather than lack a volume', () => {
  const shop = openShop();
  shop.inPause(() => shop.scene.world.crash(3));
  assert.is(shop.point({ isRequired: true }).message, 'volume rows: node peer-3 is not ready');
});

test('if a node is lost in the pause, a backup saves the other volume and is incomplete', async () => {
  const shop = openShop({ pauseMsMax: 3_000 });
  shop.inPause(() => shop.scene.world.crash(3));
  const { claims: saved, failed } = await shop.backup();
  assert.equal([saved.map(({ name }) => name), failed.map(({ claim }) => claim)], [['photos'], ['default/rows']]);
  assert.ok(shop.longestPauseMs <= 3_020);
});

test('a backup whose snapshot is lost after the pause takes that claim again, and records the gap', async () => {
  const shop = openShop();
  shop.replyTo = ({ call, node }) =>
    call === 'upload' && node === 'peer-3' && shop.count('capture') === 2 ? { ok: false, isInterrupted: true } : {};
  const { claims: saved, gaps } = await shop.backup();
  assert.ok(shop.surplus(saved) < 0 && gaps[0].gapMs >= -40 * shop.surplus(saved));
  assert.match(gaps[0].cause, 'its snapshot was lost');
});

test("a point's gap grows if a live snapshot is lost and taken again", () => {
  const shop = openShop();
  shop.takesMs = ({ call }) => (call === 'upload' ? 20_000 : undefined);
  shop.replyTo = ({ call, node }) => {
    if (node !== 'peer-3') return {};
    if (call === 'upload') return shop.count('capture') === 2 ? { ok: false, isInterrupted: true } : {};
    return { lacksRoom: call === 'precopy', isLive: call === 'capture' };
  };
  const { phase, parts, gapMs } = shop.point();
  assert.is(phase, 'stored');
  assert.ok(shop.surplus(parts) < -400 && gapMs >= -40 * shop.surplus(parts), `a gap of ${gapMs} ms`);
});

test("a node uploads a backup's claims one at a time", async () => {
  const shop = openShop({ more: { index: 'local' } });
  const startsMs = [];
  shop.takesMs = ({ call }) => (call === 'upload' ? 5_000 : undefined);
  shop.onCall = ({ call, node }) => call === 'upload' && node === 'peer-3' && startsMs.push(shop.scene.nowMs());
  assert.equal((await shop.backup()).gaps, [{ namespace: 'default', gapMs: 0 }]);
  assert.ok(startsMs[1] - startsMs[0] >= 5_000);
});

test('a backup whose hook fails in the joint snapshot runs it again in turn', async () => {
  const shop = openShop({ annotations: { db: { 'pre.hook.backup.shoal.dev/command': '["sleep", "10"]' } } });
  const { scene } = shop;
  scene.world.heap.at(scene.nowMs() + 4_000, () => scene.strike({ kind: 'crash', peers: [3], forMs: 100 }));
  const { claims: saved, gaps } = await shop.backup();
  assert.equal(
    saved.map(({ name }) => name),
    ['photos', 'rows'],
  );
  assert.match(gaps[0].cause, 'hook');
});

/** Adds three replicas with these local claims each, under one budget. Returns the most that were paused at once. */
function addQueue(shop, templates) {
  const { scene } = shop;
  const labels = { app: 'queue' };
  const volumeMounts = templates.map((name) => ({ name, mountPath: `/${name}` }));
  const spec = {
    replicas: 3,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: 'queue', image: 'shoal/queue:1', volumeMounts }] } },
    volumeClaimTemplates: templates.map((name) => ({ metadata: { name }, spec: claimSpec('local') })),
  };
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'queue' }, spec }), 201);
  addBudget(scene, { matchLabels: labels });
  scene.until('the replicas', () => scene.pods().filter(isReady).length === 5, 120_000);
  const names = [0, 1, 2].flatMap((at) => templates.map((name) => `${name}-queue-${at}`));
  shop.names.push(...names);
  const seen = { pausedAtOnce: 0 };
  (function look() {
    seen.pausedAtOnce = Math.max(
      seen.pausedAtOnce,
      shop.pausedPods().filter((name) => name.startsWith('queue')).length,
    );
    scene.world.heap.at(scene.nowMs() + 20, look);
  })();
  return seen;
}

function addBudget(scene, selector) {
  const budget = { metadata: { name: 'one-at-a-time' }, spec: { minAvailable: 2, selector } };
  accepted(scene.call(1, 'POST', '/apis/policy/v1/namespaces/default/poddisruptionbudgets', budget), 201);
}

for (const templates of [['data'], ['data', 'log']]) {
  test(`replicas with the claims ${templates} take turns, and a lone database keeps its instant`, async () => {
    const shop = openShop();
    const seen = addQueue(shop, templates);
    const cause = 'the replicas of the disruption budget one-at-a-time take turns';
    const joints = new Set();
    shop.scene.world.checker.onCommit(() => {
      for (const { joint } of shop.tasks()) if (joint?.step === 'kept') joints.add(joint.members.join());
    });
    const point = shop.point();
    assert.equal([point.phase, point.gapMs > 0, point.gapCause], ['stored', true, cause]);
    agree(shop, point.parts);
    const { claims: saved, gaps } = await shop.backup();
    assert.equal([saved.length, gaps[0].gapMs > 0, gaps[0].cause], [shop.names.length, true, cause]);
    agree(shop, saved);
    assert.equal([seen.pausedAtOnce, joints.size], [1, templates.length === 1 ? 2 : 6]);
  });
}

test('replicas make their precopies side by side, so that the gap holds only their pauses', () => {
  const shop = openShop();
  const seen = addQueue(shop, ['data']);
  shop.takesMs = ({ call }) => (call === 'precopy' ? 30_000 : undefined);
  const startMs = shop.scene.nowMs();
  const { phase } = shop.point();
  const tookMs = shop.scene.nowMs() - startMs;
  assert.equal([phase, seen.pausedAtOnce, tookMs > 30_000, tookMs < 60_000], ['stored', 1, true, true]);
});

test('a budget over a site and its database does not part their volumes', async () => {
  const shop = openShop();
  const { scene } = shop;
  const { object } = scene.call(1, 'GET', `${deploymentsPath}/web`);
  object.spec.template.spec.containers[0].image = 'shoal/web:1';
  accepted(scene.call(1, 'PUT', `${deploymentsPath}/web`, object), 200);
  addBudget(scene, {});
  scene.pass(20_000);
  assert.is(shop.point().gapMs, 0);
  assert.equal((await shop.backup()).gaps, [{ namespace: 'default', gapMs: 0 }]);
});

test.run();
