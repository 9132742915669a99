// A database on a replicated volume while nodes, stores and disks fail.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { database, sets } from './replicated.ts';
import { accepted } from '../world.ts';

const all = ['peer-1', 'peer-2', 'peer-3'];
const cut = (node, forMs) => ({
  kind: 'partition',
  a: [node],
  b: [1, 2, 3].filter((other) => other !== node),
  direction: 'both',
  forMs,
});
const power = (peers, forMs) => ({ kind: 'power', peers, forMs });

for (const [what, node, fault] of [
  ['is cut off', 1, cut(1, 30_000)],
  ['loses power', 2, power([2], 30_000)],
]) {
  test(`the database moves when its node ${what}, and the old copy rejoins`, () => {
    const scene = database({ node });
    scene.strike(fault);
    scene.until('a new primary', () => scene.inSync().length === 2, 10_000);
    assert.is(scene.record().attachment.node, `peer-${node}`, 'the copies are ready before the lease has run out');
    scene.until(
      'a new mount',
      () =>
        scene.record().attachment?.node !== `peer-${node}` && scene.record().attachment?.report?.state === 'mounted',
      12_000,
    );
    scene.writes(10_000);
    assert.is(scene.health(), 'Degraded');
    scene.healthy();
    scene.writes();
    assert.equal(scene.inSync(), all);
  });
}

test('the loss and return of a replica only pause the pod', () => {
  const scene = database(),
    before = scene.running();
  scene.strike(cut(3, 20_000));
  scene.writes(15_000);
  assert.equal(scene.inSync(), ['peer-1', 'peer-2']);
  scene.until('a resync', () => scene.record().copies.some(({ role }) => role === 'learner'), 40_000);
  assert.type(
    scene.record().copies.find(({ role }) => role === 'learner').session.resync,
    'number',
    'it copies only what changed',
  );
  scene.healthy();
  assert.equal(scene.running(), before);
});

test('a restarted peer adopts the daemons without a new epoch', () => {
  const scene = database(),
    before = [scene.running(), scene.record().attachment.id];
  scene.world.replication.writeUntil(0);
  scene.pass(8_000);
  const { epoch } = scene.record();
  scene.strike({ kind: 'roll', order: [2], everyMs: 40_000, forMs: 25_000 });
  scene.pass(35_000);
  assert.equal([scene.running(), scene.record().attachment.id, scene.record().epoch], [...before, epoch]);
});

test('the database moves when its peer stops and stays away', () => {
  const scene = database();
  scene.world.replication.writeUntil(0);
  scene.strike({ kind: 'roll', order: [2], everyMs: 400_000, forMs: 200_000 });
  scene.until(
    'a new mount',
    () => scene.record().attachment?.node !== 'peer-2' && scene.record().attachment?.report?.state === 'mounted',
    100_000,
  );
});

test('a killed store or writer is replaced under a new epoch, and the pod runs on', () => {
  const scene = database(),
    before = scene.running();
  for (const [peer, harm] of [
    [3, 'store'],
    [2, 'store'],
    [2, 'writer'],
    [1, 'paused'],
  ]) {
    const { epoch } = scene.record();
    scene.strike({ kind: 'storage', peer, harm, forMs: 12_000 });
    scene.writes(15_000);
    assert.ok(scene.record().epoch > epoch);
    scene.healthy();
    scene.writes();
  }
  assert.equal(scene.running(), before);
});

for (const [peer, harm] of [
  [2, 'front'],
  [2, 'reset-all'],
]) {
  test(`after the fault "${harm}" the volume is mounted again and the container restarts`, () => {
    const scene = database(),
      [before] = scene.running();
    scene.strike({ kind: 'storage', peer, harm, forMs: 10_000 });
    scene.writes();
    assert.equal(
      [scene.running().includes(before), scene.pods()[0].status.containerStatuses[0].restartCount],
      [false, 1],
    );
    scene.healthy();
  });
}

test('a copy follows its node to a new address', () => {
  const scene = database(),
    hostOf = () => scene.record().copies.find(({ node }) => node === 'peer-3').report.store?.address.host,
    before = hostOf();
  scene.strike({ kind: 'move', peer: 3, forMs: 1_000 });
  scene.until('a new address', () => ![before, undefined].includes(hostOf()), 60_000);
  scene.writes();
  scene.healthy();
});

test('a copy that nobody writes to follows its node once a comparison has missed it', () => {
  const scene = database();
  const hostOf = () => scene.record().copies.find(({ node }) => node === 'peer-3').report.store?.address.host;
  accepted(scene.call(1, 'DELETE', `${sets}/db`), 200);
  scene.until('the unmount', () => scene.record().attachment === null, 30_000);
  scene.healthy();
  const before = hostOf();
  scene.strike({ kind: 'move', peer: 3, forMs: 1_000 });
  scene.pass(10_000);
  accepted(scene.call(1, 'POST', '/shoal/v1/volumes/compare', { volume: scene.record().metadata.name }), 200);
  scene.until('a new address', () => ![before, undefined].includes(hostOf()), 60_000);
  scene.healthy();
});

test('a copy whose disk fails is dropped', () => {
  const scene = database();
  scene.strike({ kind: 'storage', peer: 3, harm: 'bad-disk', forMs: 20_000 });
  scene.writes(15_000);
  assert.equal(scene.inSync(), ['peer-1', 'peer-2']);
  assert.match(scene.events(), 'CopyFailed: The copy on node peer-3 failed: it answered with an I/O error');
});

test('a power cut of all nodes loses no synced write', () => {
  const scene = database();
  scene.strike(power([1, 2, 3], 2_000));
  scene.writes(60_000);
  scene.healthy();
});

for (const phase of ['fencing', 'syncing', 'marking']) {
  test(`the new primary loses power while a promotion is ${phase}`, () => {
    const scene = database({ peers: 5, node: 5 });
    scene.strike(power([Number(scene.record().attachment.node.at(-1))], 25_000));
    scene.until(phase, () => scene.record().phase === phase, 15_000);
    scene.strike(power([Number(scene.record().primary.at(-1))], 15_000));
    scene.writes(60_000);
    scene.healthy(40_000);
  });
}

test('a copy that is being resynced is not promoted', () => {
  const scene = database({ peers: 3 });
  scene.strike(power([3], 15_000));
  scene.until('a resync', () => scene.record().copies.some(({ role }) => role === 'learner'), 40_000);
  for (const peer of [1, 2]) scene.strike({ kind: 'storage', peer, harm: 'paused', forMs: 20_000 });
  scene.pass(15_000);
  assert.equal([scene.inSync(), scene.record().primary === 'peer-3'], [['peer-1', 'peer-2'], false]);
  scene.writes(40_000);
  scene.healthy(60_000);
});

test('writes wait rather than go on with one copy', () => {
  const scene = database(),
    before = scene.running();
  for (const peer of [1, 3]) scene.strike({ kind: 'storage', peer, harm: 'isolated', forMs: 30_000 });
  scene.pass(1_000);
  const count = scene.acknowledged();
  scene.pass(25_000);
  assert.is(scene.acknowledged(), count);
  assert.match(scene.events(), 'WritesBlocked: Writes wait for 2 working copies');
  scene.writes(40_000);
  assert.equal(scene.running(), before);
});

test('a missing copy is rebuilt under another id, but missing data is never replaced', () => {
  const scene = database(),
    idOn3 = () => scene.record().copies.find(({ node }) => node === 'peer-3')?.id,
    before = idOn3();
  scene.strike({ kind: 'storage', peer: 3, harm: 'lost-copy', forMs: 1 });
  scene.writes();
  scene.healthy();
  assert.is.not(idOn3(), before);

  const hidden = scene.world.machines.map(({ engine }) => [engine, [...engine.files]]);
  for (const [engine] of hidden) {
    engine.powerOff();
    engine.files.clear();
  }
  scene.pass(30_000);
  assert.equal([scene.health(), scene.files(), scene.running()], ['Unavailable', [0, 0, 0], []]);
  for (const [engine, files] of hidden) for (const [path, file] of files) engine.files.set(path, file);
  scene.writes(60_000);
});

test.run();
