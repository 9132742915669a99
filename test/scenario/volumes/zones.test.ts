// Tests that a replicated volume's copies are moved to separate zones if they share one.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted } from '../world.ts';
import { database } from './replicated.ts';

test("a volume's copy moves from a shared zone to an unused zone, and three copies stay in sync throughout", () => {
  const scene = database({ peers: 4 });
  scene.healthy();
  const [crowded, other] = scene.inSync().filter((node) => node !== 'peer-2');
  const unused = ['peer-1', 'peer-3', 'peer-4'].find((node) => !scene.inSync().includes(node));
  for (const [node, zone] of Object.entries({ 'peer-2': 'a', [crowded]: 'a', [other]: 'b', [unused]: 'c' })) {
    const { object } = scene.call(1, 'GET', `/api/v1/nodes/${node}`);
    object.metadata.labels['topology.kubernetes.io/zone'] = zone;
    accepted(scene.call(1, 'PUT', `/api/v1/nodes/${node}`, object), 200);
  }
  scene.pass(290_000);
  assert.not.ok(scene.record().copies.some(({ node }) => node === unused));
  const isWarned = () =>
    scene
      .call(1, 'GET', '/shoal/v1/status')
      .object.survival.zones.exceptions.some(({ subject }) => subject.startsWith('claim/'));
  assert.ok(isWarned());

  const hasMoved = () => {
    assert.ok(scene.inSync().length >= 3 && scene.record().copies.length <= 4);
    return scene.record().copies.every(({ node }) => node !== crowded);
  };
  scene.until('the copy has moved', hasMoved, 60_000);
  assert.equal(scene.inSync(), ['peer-2', other, unused].sort());
  scene.writes();
  assert.not.ok(isWarned());
});

test.run();
