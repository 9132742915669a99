// The choices of write-through and of data journaling. The world's checks fail a scenario if a file system without
// barriers loses a write.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { supports } from '../../../cluster/state/level.ts';
import { volumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { releases } from '../../../sim/world/upgrade.ts';
import { accepted } from '../world.ts';
import { claims, database, podPath, onLevel } from './replicated.ts';

const choiceOf = (scene) => volumeHealth(scene.state(), scene.record()).writeThrough;

function setRoundTrip({ world }, us) {
  for (const { engine } of world.machines) Object.assign(engine, { flushUs: 1_000, roundTripUs: () => us });
}

const ofClass = (writeThrough) => ({
  className: writeThrough,
  prepare(scene) {
    const storageClass = {
      metadata: { name: writeThrough },
      provisioner: 'replicated.shoal.dev',
      volumeBindingMode: 'WaitForFirstConsumer',
      parameters: { writeThrough },
    };
    setRoundTrip(scene, 30_000);
    accepted(scene.call(1, 'POST', '/apis/storage.k8s.io/v1/storageclasses', storageClass), 201);
  },
});

function remount(scene) {
  const { id } = scene.record().attachment;
  accepted(scene.call(1, 'DELETE', podPath), 200);
  scene.until('another attachment', () => (scene.record().attachment?.id ?? id) !== id, 60_000);
  scene.writes();
}

function annotate(scene, setting) {
  const metadata = { annotations: { 'shoal.dev/write-through': setting } };
  accepted(scene.call(1, 'PATCH', `${claims}/data-db-0`, { metadata }), 200);
  scene.pass(500);
}

test('each mount compares the round trip with the slowest disk, and keeps its choice through epochs', () => {
  const scene = database({ workers: 1, node: 3, prepare: (formed) => setRoundTrip(formed, 5_000) });
  const first = { enabled: true, reason: 'a round trip took 5 ms, and a flush of the slowest disk 1 ms' };
  assert.equal(choiceOf(scene), first);
  const { engine } = scene.world.machine(3);
  engine.flushUs = 12_000;
  scene.pass(11_000);
  engine.kill('writer');
  scene.writes();
  assert.equal(choiceOf(scene), first);
  remount(scene);
  assert.equal(choiceOf(scene), { enabled: false, reason: first.reason.replace('1 ms', '12 ms') });
});

test('a class overrides the measurement, and a claim the class, from the next mount on', () => {
  const scene = database(ofClass('never'));
  annotate(scene, 'always');
  assert.equal(choiceOf(scene), { enabled: false, reason: 'it was set to "never" when the volume was mounted' });
  setRoundTrip(scene, 1);
  remount(scene);
  assert.is(choiceOf(scene).enabled, true);
});

test('a claim turns data journaling off and on again, from the next mount on', () => {
  const scene = database();
  const isSkipped = () => scene.record().attachment.skipsDataJournal === true;
  for (const setting of ['false', null]) {
    const metadata = { annotations: { 'shoal.dev/data-journal': setting } };
    accepted(scene.call(1, 'PATCH', `${claims}/data-db-0`, { metadata }), 200);
    scene.pass(500);
    assert.is(isSkipped(), setting === null);
    remount(scene);
    assert.is(isSkipped(), setting === 'false');
  }
});

const everyCopy = ['peer-1', 'peer-2', 'peer-3'];

function engineStatus(scene) {
  const { attachment, metadata } = scene.record();
  const { engine } = scene.world.machines.find((machine) => machine.engine.name === attachment.node);
  return engine.statusOf(metadata.name);
}

/** Waits until the volume has left write-through mode: write barriers are on, and writes aren't synced one by one. */
function awaitFlushMode(scene) {
  scene.until(
    'the end of write-through',
    () => {
      const { front, writer } = engineStatus(scene);
      return front?.skipsFlushes === false && writer?.syncsNeedlessly === false && scene.health() === 'Healthy';
    },
    60_000,
  );
  scene.writes();
}

function upgrade(scene, n) {
  scene.world.crash(n);
  scene.world.machine(n).release = releases.current;
  scene.world.start(n);
  scene.pass(4_000);
}

test("a volume is mounted without write-through if the node of one of its copies doesn't support it", () => {
  const { className, prepare } = ofClass('always');
  const scene = database({
    className,
    prepare(formed) {
      formed.world.machine(3).engine.canWriteThrough = false;
      prepare(formed);
    },
  });
  assert.equal(choiceOf(scene), { enabled: false, reason: "on node peer-3, QEMU can't sync each write" });
  assert.equal(scene.inSync(), everyCopy);
});

test('a mounted volume whose nodes stop supporting write-through turns write barriers back on, and keeps its pod and its copies', () => {
  const scene = database(ofClass('always'));
  const running = scene.running();
  for (const n of [1, 3]) scene.world.machine(n).engine.canWriteThrough = false;
  scene.world.machine(2).engine.kill('writer');
  awaitFlushMode(scene);
  assert.equal([choiceOf(scene).enabled, scene.running(), scene.inSync()], [false, running, everyCopy]);
  assert.equal(
    scene.record().copies.flatMap(({ fault }) => fault ?? []),
    [],
  );
});

test("a mounted volume whose device can't skip flushes safely turns write barriers back on", () => {
  const { className, prepare } = ofClass('always');
  const scene = database({
    className,
    prepare(formed) {
      for (const { engine } of formed.world.machines) engine.frontProblem = 'the device is too old';
      prepare(formed);
    },
  });
  awaitFlushMode(scene);
  assert.equal(choiceOf(scene), { enabled: false, reason: 'on node peer-2, the device is too old' });
  assert.equal(scene.inSync(), everyCopy);
});

test("a mounted volume's copies start syncing after each write once all nodes are upgraded, without a pod restart", () => {
  const scene = database({ ...ofClass('always'), peers: 4, workers: 1, plan: onLevel(6) });
  for (const n of [1, 2, 3]) upgrade(scene, n);
  scene.writes();
  const running = scene.running();
  assert.is(scene.record().syncsAfterWrite, undefined);
  upgrade(scene, 4);
  scene.until('the new stores', () => scene.record().syncsAfterWrite && scene.health() === 'Healthy', 60_000);
  scene.writes();
  assert.equal([scene.running(), choiceOf(scene).enabled], [running, true]);
});

test('even an override waits for the upgrade of the last worker, and then for the next mount', () => {
  const scene = database({ ...ofClass('always'), peers: 4, workers: 1, plan: onLevel(5) });
  for (const n of [1, 2, 3]) upgrade(scene, n);
  remount(scene);
  assert.equal([supports(scene.state(), 'write-through'), choiceOf(scene).enabled], [false, false]);
  const running = scene.running();
  upgrade(scene, 4);
  scene.until('the next level', () => supports(scene.state(), 'write-through'), 60_000);
  scene.writes();
  assert.equal([scene.running(), choiceOf(scene).enabled], [running, false]);
  remount(scene);
  assert.is(choiceOf(scene).enabled, true);
});

test('reads become local, and fast disks on a LAN write through, at the first mount after the upgrade', () => {
  const scene = database({ plan: onLevel(7), prepare: (formed) => setRoundTrip(formed, 600) });
  const modes = () => [engineStatus(scene).front.readsLocally === true, choiceOf(scene).enabled];
  assert.equal(modes(), [false, false]);
  for (const n of [1, 2]) upgrade(scene, n);
  remount(scene);
  assert.equal(modes(), [false, false]);
  const running = scene.running();
  upgrade(scene, 3);
  scene.until('the next level', () => supports(scene.state(), 'local-reads'), 60_000);
  scene.writes();
  assert.equal([scene.running(), modes()], [running, [false, false]]);
  remount(scene);
  assert.equal(modes(), [true, true]);
});

test("a peer's own round trip gets a margin of 0.5 ms, and the kernel's one of 6 ms", () => {
  const scene = database({ plan: onLevel(10), prepare: (formed) => setRoundTrip(formed, 600) });
  assert.match(choiceOf(scene).reason, 'the daemons add 0.5 ms');
  assert.is(scene.record().attachment.hasKernelRoundTrip, undefined);
  setRoundTrip(scene, 400);
  for (const n of [1, 2, 3]) upgrade(scene, n);
  scene.until('the next level', () => supports(scene.state(), 'kernel-round-trip'), 60_000);
  for (const [flushUs, isThrough] of [
    [6_400, true],
    [20_000, false],
  ]) {
    scene.world.machine(3).engine.flushUs = flushUs;
    scene.pass(11_000);
    remount(scene);
    assert.equal([choiceOf(scene).enabled, scene.record().attachment.hasKernelRoundTrip], [isThrough, true]);
  }
});

test('a volume that had write-through off keeps it off after the upgrade, until its servers are distant or its journal is off', () => {
  const scene = database({ plan: onLevel(10), prepare: (formed) => setRoundTrip(formed, 400) });
  assert.is(choiceOf(scene).enabled, false);
  for (const n of [1, 2, 3]) upgrade(scene, n);
  scene.until('the next level', () => supports(scene.state(), 'kernel-round-trip'), 60_000);
  function choiceAt(roundTripUs) {
    setRoundTrip(scene, roundTripUs);
    remount(scene);
    return choiceOf(scene);
  }
  assert.equal(choiceAt(400), {
    enabled: false,
    reason:
      'it was off before the upgrade to feature level 11; a round trip took 0.4 ms, and a flush of the slowest disk 1 ms',
  });
  assert.equal([choiceAt(400).enabled, choiceAt(600).enabled], [false, true]);
  const metadata = { annotations: { 'shoal.dev/data-journal': 'false' } };
  accepted(scene.call(1, 'PATCH', `${claims}/data-db-0`, { metadata }), 200);
  assert.is(choiceAt(400).enabled, true);
});

test('a volume that is unmounted during the upgrade is judged once more by the earlier rule', () => {
  const scene = database({ plan: onLevel(10), prepare: (formed) => setRoundTrip(formed, 400) });
  const scale = (replicas) =>
    accepted(scene.call(1, 'PATCH', '/apis/apps/v1/namespaces/default/statefulsets/db', { spec: { replicas } }), 200);
  scale(0);
  scene.until('the unmount', () => scene.record().attachment === null, 120_000);
  for (const n of [1, 2, 3]) upgrade(scene, n);
  scene.until('the next level', () => supports(scene.state(), 'kernel-round-trip'), 60_000);
  scale(1);
  scene.until('the mount', () => scene.record().attachment?.report?.state === 'mounted', 120_000);
  assert.equal([choiceOf(scene).enabled, scene.record().hadNoWriteThrough], [false, true]);
});

test('a setting of "never" leaves nothing behind once it is removed', () => {
  const scene = database({ prepare: (formed) => setRoundTrip(formed, 400) });
  for (const setting of ['never', null]) {
    annotate(scene, setting);
    remount(scene);
    assert.is(choiceOf(scene).enabled, setting === null);
  }
});

test.run();
