// A database on a replicated volume whose disks are rolled back or damaged. The world's checks fail a scenario as soon
// as a synced write is lost, or damage overwrites a good copy.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { coldBlock } from '../../../sim/world/ports/replicated/store.ts';
import { database } from './replicated.ts';
import { accepted } from '../world.ts';

const engineOf = (scene, peer) => scene.world.machines[peer - 1].engine;
const fileOf = (scene, peer) => [...engineOf(scene, peer).files.values()][0];
const primaryOf = (scene) => Number(scene.record().primary.at(-1));
const othersOf = (peer) => [1, 2, 3].filter((other) => other !== peer);
const coldBlocks = (scene) => [1, 2, 3].map((peer) => fileOf(scene, peer).blocks[coldBlock]);
const power = (peers, forMs) => ({ kind: 'power', peers, forMs });

function damage(scene, peer, value = -1) {
  const file = fileOf(scene, peer);
  file.blocks[coldBlock] = file.durable[coldBlock] = value;
}

function compare(scene) {
  const volume = scene.record().metadata.name;
  accepted(scene.call(1, 'POST', '/shoal/v1/volumes/compare', { volume }), 200);
  scene.until('the comparison', () => scene.record().comparison.state === 'done', 20_000);
}

/** Waits for a checkpoint, after which the format's writes are no longer recent. */
function settled(options) {
  const scene = database(options);
  scene.healthy();
  compare(scene);
  return scene;
}

for (const [what, count] of [
  ["the primary's copy", 1],
  ['two copies', 2],
]) {
  test(`a rollback of ${what} on a quiet volume is noticed, and loses nothing`, () => {
    const scene = settled(),
      primary = primaryOf(scene);
    const victims = [primary, ...othersOf(primary)].slice(0, count);
    const changes = () =>
      engineOf(scene, primary).stores.get(scene.record().metadata.name).marks.get(`c${scene.record().mark}`)?.size;
    const synced = (file) => file.durable.join();
    let checkpoint, snapshots;
    // Looks for a synced write that is too small to cause a checkpoint.
    do {
      while (scene.record().phase !== 'open' || changes() !== 0) scene.pass(5);
      ({ checkpoint } = scene.record());
      snapshots = victims.map((peer) => structuredClone(fileOf(scene, peer)));
      const hasSynced = () =>
        changes() > 0 &&
        synced(fileOf(scene, primary)) !== snapshots[0].blocks.join() &&
        synced(fileOf(scene, primary)) !== synced(snapshots[0]);
      while (!hasSynced() && changes() < 4) scene.pass(1);
    } while (!(changes() < 4));
    scene.world.replication.writeUntil(0);
    scene.pass(5_000);
    assert.is(scene.record().checkpoint, checkpoint, 'the log knows nothing of these writes');
    scene.strike(power([1, 2, 3], 2_000));
    scene.pass(500);
    victims.forEach((peer, at) => Object.assign(fileOf(scene, peer), snapshots[at], { isRolledBack: true }));
    scene.world.replication.writeUntil(Infinity);
    scene.writes(60_000);
    scene.healthy();
    assert.equal(
      scene
        .events()
        .match(/(?<=CopyRolledBack: The copy on node peer-)\d/g)
        .map(Number)
        .sort(),
      victims.toSorted(),
    );
  });
}

for (const peer of [1, 2, 3]) {
  test(`after a power cut the majority repairs copy ${peer} before the volume is mounted`, () => {
    const scene = settled();
    damage(scene, peer);
    scene.strike(power([1, 2, 3], 2_000));
    scene.until('the vote', () => scene.record().phase === 'comparing', 30_000);
    assert.is(scene.health(), 'Blocked');
    scene.until('its end', () => scene.record().phase === 'open', 30_000);
    assert.equal(coldBlocks(scene), [1, 1, 1]);
    scene.writes();
  });
}

test('two copies that differ wait for the third', () => {
  const scene = settled(),
    primary = primaryOf(scene);
  const [early, late] = othersOf(primary);
  damage(scene, primary);
  scene.strike(power([primary, early], 2_000));
  scene.strike(power([late], 30_000));
  scene.writes(90_000);
  assert.equal(coldBlocks(scene), [1, 1, 1]);
  assert.not.match(scene.events(), 'CopyOverruled');
});

test('if the third stays away the primary wins, and the owner is told where the rest is', () => {
  const scene = settled(),
    primary = primaryOf(scene);
  const [early, late] = othersOf(primary);
  damage(scene, early);
  scene.strike(power([primary, early], 2_000));
  scene.strike(power([late], 200_000));
  scene.writes(90_000);
  scene.pass(2_000);
  assert.match(scene.events(), /CopyOverruled: .* without a majority .* saved there in \/saved/);
});

test('a comparison repairs the odd copy without evicting it or restarting the pod', () => {
  const scene = settled(),
    before = scene.running(),
    primary = primaryOf(scene);
  damage(scene, primary);
  compare(scene);
  assert.equal(scene.record().comparison.verdict.outvoted, [`peer-${primary}`]);
  assert.is(scene.health(), 'Degraded');
  scene.healthy();
  scene.writes();
  assert.equal(coldBlocks(scene), [1, 1, 1]);
  assert.equal(scene.running(), before);
  assert.match(scene.events(), `CopyRepaired: The copy on node peer-${primary}`);
  assert.not.match(scene.events(), 'CopyOutOfSync');
});

test('without a majority or a matching hash a comparison overwrites nothing, and no backup is taken', () => {
  const scene = settled();
  damage(scene, 1, -1);
  damage(scene, 2, -2);
  damage(scene, 3, -3);
  compare(scene);
  scene.until('a dispute', () => scene.record().copies.every(({ suspect }) => suspect === 'disputed'), 20_000);
  scene.writes();
  assert.equal(coldBlocks(scene), [-1, -2, -3]);
  assert.is(scene.health(), 'Degraded');
  const repository = { location: 's3:example.com/backups', password: 'secret' };
  const request = { action: 'backup', claim: 'default/data-db-0', repository, pauseMsMax: 0 };
  accepted(scene.call(1, 'POST', '/shoal/v1/volumes/tasks', request), 409);
});

test('damage that strikes between a comparison and its rebuild is not copied, and is repaired', () => {
  const scene = settled();
  const primary = primaryOf(scene);
  const [learner] = othersOf(primary);
  const { id } = scene.record().comparison;
  scene.strike(power([learner], 10_000));
  scene.pass(1_000);
  damage(scene, learner, 0);
  scene.until('the next comparison', () => scene.record().comparison.id !== id, 60_000);
  for (let ms = 0; ms < 20_000 && scene.record().comparison.state !== 'done'; ms++) scene.pass(1);
  assert.is(scene.record().comparison.state, 'done');
  damage(scene, primary);
  scene.until('the repair', () => coldBlocks(scene).every((value) => value === 1), 120_000);
  scene.healthy();
  scene.writes();
  assert.match(scene.events(), `CopySuspect: The copy on node peer-${primary}`);
  assert.match(scene.events(), 'differs from the other copies or its hashes');
});

test("a copy that returns from a reboot is not overwritten with the primary's damage", () => {
  const scene = settled(),
    primary = primaryOf(scene);
  damage(scene, primary);
  scene.strike(power([othersOf(primary)[0]], 10_000));
  scene.pass(15_000);
  scene.healthy();
  assert.equal(coldBlocks(scene).toSpliced(primary - 1, 1), [1, 1]);
  compare(scene);
  scene.until('the repair', () => coldBlocks(scene).every((value) => value === 1), 60_000);
  scene.healthy();
});

test("a pod's own copy is not read while it is suspect, and is read again once it is repaired", () => {
  const scene = settled();
  const running = scene.running();
  const own = Number(scene.record().attachment.node.at(-1));
  const reader = () => engineOf(scene, own).statusOf(scene.record().metadata.name).writer?.reader;
  const suspicion = () => scene.record().copies.find(({ node }) => node === `peer-${own}`).suspect;
  // A failed disk hands the primary's role to another copy.
  engineOf(scene, own).faults['bad-disk'] += 1;
  scene.until('another primary', () => primaryOf(scene) !== own && scene.record().phase === 'open', 30_000);
  engineOf(scene, own).faults['bad-disk'] -= 1;
  scene.healthy(120_000);
  scene.writes();
  assert.is(reader(), `peer-${own}`);

  // The third copy has its say, and is then lost.
  const [third] = othersOf(own).filter((peer) => peer !== primaryOf(scene));
  damage(scene, own);
  accepted(scene.call(1, 'POST', '/shoal/v1/volumes/compare', { volume: scene.record().metadata.name }), 200);
  for (let ms = 0; ms < 20_000 && suspicion() === null; ms++) scene.pass(1);
  scene.strike(power([third], 30_000));
  scene.pass(200);
  assert.is(suspicion(), 'damaged');
  assert.is.not(reader(), `peer-${own}`);
  scene.writes();

  scene.healthy(120_000);
  scene.writes();
  assert.equal([reader(), coldBlocks(scene)], [`peer-${own}`, [1, 1, 1]]);
  assert.equal(scene.running(), running);
});

test('a restart of the pod copies nothing', () => {
  const scene = settled(),
    { epoch } = scene.record();
  accepted(scene.call(1, 'DELETE', '/api/v1/namespaces/default/pods/db-0'), 200);
  scene.until('a new epoch', () => scene.record().epoch > epoch, 20_000);
  assert.equal(
    scene.record().copies.map(({ session }) => session.resync),
    ['none', 'none', 'none'],
  );
  scene.writes();
});

test.run();
