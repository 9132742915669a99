// A cluster whose data is from below the assumed feature level raises that level before it takes a write.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assumedLevel, thisRelease } from '../../../cluster/release.ts';
import { levelIndexOf, storedLevelOf } from '../../../cluster/state/level.ts';
import { everything } from '../../../cluster/state/query.ts';
import { releases } from '../../../sim/world/upgrade.ts';
import { accepted, calmPlan, createScene } from '../world.ts';

const maps = '/api/v1/namespaces/default/configmaps';
const release010 = { version: '0.10.0', minLevel: 1, maxLevel: 10 };

/** Its members have a log at `level`. Those in `started` run this release, and the others are off. */
function storedCluster(level, peers, started) {
  const scene = createScene(calmPlan(1, peers, { formed: true }));
  for (const machine of scene.world.machines)
    Object.assign(machine, { foundingLevel: level, release: releases.current });
  for (const n of started) scene.world.start(n);
  const peer = (n) => scene.world.machine(n).life.peer;
  const hasNamespace = (n) => peer(n).state().objects.get('core/namespaces//default') !== undefined;
  const awaitWrites = () => scene.until("the leader's first writes", () => started.every(hasNamespace), 20_000);
  return { ...scene, peer, awaitWrites, level: (n) => storedLevelOf(peer(n).state()) };
}

for (const [level, peers] of [
  [1, 1],
  [1, 3],
  [10, 3],
]) {
  test(`${peers} members write nothing to data of level ${level} before the assumed level, and then go on`, () => {
    const all = Array.from({ length: peers }, (_, index) => index + 1);
    const scene = storedCluster(level, peers, all);
    scene.until('the assumed level', () => scene.level(1) === assumedLevel, 10_000);
    const openedAt = levelIndexOf(scene.peer(1).state());
    scene.awaitWrites();
    accepted(scene.call(1, 'POST', maps, { metadata: { name: 'a' } }), 201);
    const revisions = [...everything(scene.peer(1).state())].map(({ object }) =>
      Number(object.metadata.resourceVersion),
    );
    assert.ok(Math.min(...revisions) > openedAt);
    scene.until('the newest level', () => all.every((n) => scene.level(n) === thisRelease.maxLevel), 30_000);
  });
}

test('a dead member keeps no data closed, and stops if it returns with its old release', () => {
  const scene = storedCluster(10, 3, [1, 2]);
  scene.awaitWrites();
  accepted(scene.call(1, 'POST', maps, { metadata: { name: 'a' } }), 201);
  scene.pass(10_000);
  assert.is(scene.level(1), assumedLevel, 'the next level needs every member');

  const old = scene.world.machine(3);
  old.release = release010;
  scene.world.start(3);
  const { life } = old;
  scene.until('its stop', () => life.stopped !== null, 30_000);
  assert.match(life.stopped, 'too old: the cluster is at feature level 11, and it supports up to 10');
  // The world does what that message says.
  scene.until('the newest level', () => scene.level(1) === thisRelease.maxLevel, 60_000);
  accepted(scene.call(3, 'GET', `${maps}/a`), 200);
});

test.run();
