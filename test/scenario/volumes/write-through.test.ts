// The choices of write-through and of data journaling. The world's checks fail a scenario if a file system without
// barriers loses a write.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { accepted } from '../world.ts';
import { claims, database, podPath } from './replicated.ts';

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

test("a flush may take 6 ms longer than the kernel's round trip", () => {
  const scene = database({ prepare: (formed) => setRoundTrip(formed, 400) });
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

test('a setting of "never" leaves nothing behind once it is removed', () => {
  const scene = database({ prepare: (formed) => setRoundTrip(formed, 400) });
  for (const setting of ['never', null]) {
    annotate(scene, setting);
    remount(scene);
    assert.is(choiceOf(scene).enabled, setting === null);
  }
});

test.run();
