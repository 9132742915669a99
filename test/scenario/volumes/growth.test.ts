// Replicated volumes grow while they are mounted: when their claim asks for more, and by themselves.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { restoredClaims } from '../../../cluster/backup/restored-claims.ts';
import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { allTasks } from '../../../cluster/state/backups/volume-tasks.ts';
import { list } from '../../../cluster/state/query.ts';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';
import { accepted } from '../world.ts';
import { fileTools, repository, snapshot, tasks, template } from './file-tools.ts';
import { claims, cluster, database, podPath } from './replicated.ts';

const gibibyte = 2 ** 30;
const claimPath = `${claims}/data-db-0`;
const sized = (storage) => ({ spec: { resources: { requests: { storage } } } });

/** Every file system holds what `usedBytes` returns, as far as it fits. */
function fill(world, record, usedBytes) {
  const use = () => {
    const used = Math.min(usedBytes(), record().formattedBytes);
    return { usedBytes: used, availableBytes: record().formattedBytes - used, inodesUsed: 10, inodesFree: 90 };
  };
  for (const { engine } of world.machines) Object.defineProperty(engine, 'use', { get: use, configurable: true });
}

function growing({ isAutomatic = false, ...options } = {}) {
  const scene = database(options);
  const annotations = { 'shoal.dev/auto-grow': 'true' };
  if (isAutomatic) accepted(scene.call(1, 'PATCH', claimPath, { metadata: { annotations } }), 200);
  const claim = () => scene.call(1, 'GET', claimPath).object;
  return {
    ...scene,
    claim,
    ask: (storage) => scene.call(1, 'PATCH', claimPath, sized(storage)),
    fill: (usedBytes) => fill(scene.world, scene.record, usedBytes),
    reaches: (size, ms = 20_000) => scene.until(size, () => claim().status.capacity.storage === size, ms),
    files: () => scene.world.machines.flatMap(({ engine }) => [...engine.files.values()]),
    refuse() {
      for (const { engine } of scene.world.machines) engine.growthRefusal = 'the kernel refuses';
    },
  };
}

test('a claim grows under its running pod', () => {
  const scene = growing();
  const running = scene.running();
  accepted(scene.ask('2Gi'), 200);
  scene.reaches('2Gi');
  scene.writes();
  assert.equal([scene.running(), scene.claim().status.conditions], [running, undefined]);
  assert.equal(
    scene.files().map(({ sizeBytes }) => sizeBytes / gibibyte),
    [2, 2, 2],
  );
});

test('where the kernel refuses, a claim that was expanded by hand waits for its owner to restart the pod', () => {
  const scene = growing();
  const running = scene.running();
  scene.refuse();
  accepted(scene.ask('2Gi'), 200);
  scene.pass(10_000);
  const { capacity, conditions } = scene.claim().status;
  assert.equal([capacity.storage, conditions.map(({ type }) => type)], ['1Gi', ['FileSystemResizePending']]);
  assert.equal(scene.running(), running);
  assert.match(scene.events(), 'next start, because the kernel refuses');
  accepted(scene.call(1, 'DELETE', podPath), 200);
  scene.reaches('2Gi');
  scene.writes();
});

test('where the kernel refuses, a database that keeps crashing short of nearly full gets its room', () => {
  const scene = growing({ isAutomatic: true });
  const crash = () => scene.strike({ kind: 'containers', peer: 2, oneIn: 1, how: 'exit', forMs: 0 });
  scene.refuse();
  scene.fill(() => 0.93 * gibibyte);
  scene.pass(10_000);
  crash();
  scene.pass(5_000);
  assert.equal([scene.record().sizeBytes, scene.record().formattedBytes], [2 * gibibyte, gibibyte]);
  crash();
  scene.reaches('2Gi');
  scene.writes();
});

test("where the kernel refuses, a small volume grows before a database's next log file can't fit", () => {
  const scene = growing({ isAutomatic: true, storage: '256Mi' });
  scene.refuse();
  scene.fill(() => 220 * 2 ** 20);
  scene.pass(10_000);
  assert.equal([scene.record().sizeBytes, scene.record().formattedBytes], [gibibyte / 2, gibibyte / 4]);
  scene.fill(() => 226 * 2 ** 20);
  scene.reaches('512Mi');
  scene.writes();
});

test('a copy that lacks the space calls the growth off, and costs the volume nothing', () => {
  const scene = growing();
  const { epoch } = scene.record();
  // The node has yet to report this.
  scene.world.machine(3).engine.diskBytes = 2 * gibibyte;
  accepted(scene.ask('8Gi'), 200);
  scene.until(
    'the reservations',
    () => scene.files().some(({ reservedBytes }) => reservedBytes === 8 * gibibyte),
    5_000,
  );
  scene.pass(35_000);
  assert.equal([scene.record().sizeBytes, scene.record().epoch, scene.health()], [gibibyte, epoch, 'Healthy']);
  assert.ok(scene.files().every(({ reservedBytes = 0 }) => reservedBytes <= gibibyte));
  assert.match(scene.events(), 'VolumeResizeFailed');
  accepted(scene.ask('512Mi'), 422);
  accepted(scene.ask('1Gi'), 200);
  scene.until('no condition', () => scene.claim().status.conditions === undefined, 1_000);
});

test('a marked claim doubles once it is four fifths full, and keeps its request', () => {
  const scene = growing({ isAutomatic: true });
  const running = scene.running();
  const startMs = scene.nowMs();
  scene.fill(() => (0.3 + (scene.nowMs() - startMs) / 200_000) * gibibyte);
  scene.pass(70_000);
  assert.is(scene.record().sizeBytes, gibibyte);
  scene.reaches('2Gi', 35_000);
  scene.pass(20_000);
  const { spec, status } = scene.claim();
  assert.equal([spec.resources.requests.storage, status.capacity.storage, scene.running()], ['1Gi', '2Gi', running]);

  const birth = () => ({ uid: 'new', nowWallMs: 0 });
  const restored = [...restoredClaims(scene.state(), { contents: null, allowsEmpty: true }, birth).values()];
  assert.is(restored.find((each) => each?.kind === 'PersistentVolumeClaim').spec.resources.requests.storage, '2Gi');
  accepted(scene.ask('2Gi'), 200);
  accepted(scene.ask('1Gi'), 200);
});

for (const [share, size] of [
  [0.6, 1],
  [0.9, 2],
]) {
  test(`a restore that quickly fills ${share} of a marked claim of 1Gi leaves it with ${size}Gi`, () => {
    const tools = fileTools();
    const scene = cluster({ volumeTasks: tools.open });
    const marked = { ...template, className: 'replicated', annotations: { 'shoal.dev/auto-grow': 'true' } };
    const request = { action: 'restore', claim: 'default/data', inPlace: false, repository, snapshot };
    accepted(scene.call(1, 'POST', tasks, { ...request, template: marked }), 200);
    scene.until('the download', () => tools.calls.includes('restore'), 30_000);
    const startMs = scene.nowMs();
    fill(scene.world, scene.record, () => Math.min(1, (scene.nowMs() - startMs) / 500) * share * gibibyte);
    scene.until('the restore', () => allTasks(scene.state())[0].phase === 'done', 30_000);
    scene.pass(15_000);
    assert.is(scene.record().sizeBytes, size * gibibyte);
  });
}

test('a claim without the mark stays full', () => {
  const scene = growing();
  scene.fill(() => gibibyte);
  scene.pass(10_000);
  assert.is(scene.record().sizeBytes, gibibyte);
});

test('a fast writer never finds the volume full, until the fullest disk must keep its room', () => {
  const scene = growing({ isAutomatic: true });
  const { engine } = scene.world.machine(3);
  engine.diskBytes = 15 * gibibyte;
  const startMs = scene.nowMs();
  const written = () => ((scene.nowMs() - startMs) / 1_000) * 200 * 2 ** 20;
  scene.fill(written);
  scene.until('a full volume', () => written() >= scene.record().formattedBytes, 100_000);
  scene.pass(15_000);
  assert.ok(written() > 11 * gibibyte);
  assert.is(scene.claim().status.capacity.storage, '12Gi');
  assert.match(scene.events(), 'the disk of node peer-3 must keep room for others');
});

test('growth is charged to a quota, stops at it, and goes on when it is raised', () => {
  const scene = growing({ isAutomatic: true });
  const quotas = '/api/v1/namespaces/default/resourcequotas';
  const hard = (size) => ({ spec: { hard: { 'requests.storage': size } } });
  accepted(scene.call(1, 'POST', quotas, { metadata: { name: 'disk' }, ...hard('3Gi') }), 201);
  scene.pass(1_000);
  scene.fill(() => 3 * gibibyte);
  scene.reaches('3Gi');
  scene.pass(5_000);
  assert.is(scene.record().sizeBytes, 3 * gibibyte);
  assert.is(scene.call(1, 'GET', `${quotas}/disk`).object.status.used['requests.storage'], '3Gi');
  assert.match(scene.events(), 'quota or LimitRange allows no more');
  accepted(scene.call(1, 'PATCH', `${quotas}/disk`, hard('10Gi')), 200);
  scene.reaches('6Gi');
});

const steps = {
  'its copies reserve space': (record) => record.reservingBytes,
  'its copies grow': (record) => record.sizeBytes > gibibyte,
  'its file system grows': (record) => record.sizeBytes > gibibyte && record.phase === 'open',
};
for (const [step, isReached] of Object.entries(steps)) {
  test(`a volume reaches its size after all nodes lose power while ${step}`, () => {
    const scene = growing();
    accepted(scene.ask('2Gi'), 200);
    scene.until(step, () => isReached(scene.record()), 5_000);
    assert.is(scene.record().formattedBytes, gibibyte);
    scene.strike({ kind: 'power', peers: [1, 2, 3], forMs: 2_000 });
    scene.until('growth', () => scene.record().formattedBytes === 2 * gibibyte, 90_000);
    scene.writes();
  });
}

function shopWith(size) {
  const file = composeFile({});
  file.volumes.data['x-shoal'] = { class: 'replicated', ...(size && { size }) };
  return file;
}

function withData(size, play) {
  function prepared(shop) {
    const { state, world } = shop.cluster;
    const record = () => list(state(), volumeRecords)[0];
    const pods = () => list(state(), 'core/pods', 'shop').map(({ metadata }) => metadata.uid);
    const engines = world.machines.map(({ engine }) => engine);
    return play({ ...shop, record, pods, engines });
  }
  return withShop(shopWith(size), prepared, { peers: 3 });
}

test('a deployment refuses a size that has no room, and grows the volume to another without a restart', () =>
  withData('1Gi', async (shop) => {
    const pods = shop.pods();
    assert.match(await shop.declines('deploy', shopWith('20Ti')), /no room for 20Ti, because node \S+ has .* free/);
    assert.match(await shop.succeeds('deploy', shopWith('2Gi')), 'which grows to 2Gi');
    assert.equal([shop.record().formattedBytes, shop.pods()], [2 * gibibyte, pods]);
  }));

test('a compose volume without a size grows, if need be behind a handover, and its file still deploys', () =>
  withData(undefined, async (shop) => {
    const { state, within, world } = shop.cluster;
    const isHeld = () =>
      list(state(), 'core/services', 'shop').some(({ metadata }) => metadata.annotations?.['shoal.dev/handover']);
    for (const engine of shop.engines) engine.growthRefusal = 'the kernel refuses';
    const first = shop.pods();
    fill(world, shop.record, () => 1.8 * gibibyte);
    await shop.sleep(10_000);
    assert.equal([shop.record().sizeBytes, shop.pods()], [4 * gibibyte, first], 'its work might still fit');
    fill(world, shop.record, () => 1.95 * gibibyte);
    // A handover without open connections lasts only about a second.
    assert.ok(await within(20_000, isHeld, 50));
    assert.ok(await within(60_000, () => shop.record().formattedBytes === 4 * gibibyte && !isHeld()));
    const pods = shop.pods();
    await shop.succeeds('deploy', shopWith());
    await shop.succeeds('deploy', shopWith('2Gi'));
    assert.equal([shop.record().sizeBytes, shop.pods()], [4 * gibibyte, pods]);
  }));

test.run();
