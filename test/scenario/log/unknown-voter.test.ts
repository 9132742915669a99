// The disk of the second machine was full when a third joined. Both were given a vote, though the second had
// not stored that there was a third: members hear nobody whom they don't know, so when the first was lost for
// good the two that were left, two of three voters, never spoke to each other. Found by `converges`, seed 103
// of 3 peers × 2 minutes.
//
// What always holds: whoever gets a vote knows everybody who was let in.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';

const founder = 1, full = 2, newcomer = 3;

test('who has no room to learn of a newcomer gets no vote beside it', () => {
  const scene = createScene(calmPlan(11, 3));
  const { world } = scene;
  const voters = (): readonly string[] => scene.leader()?.life?.peer.log().voters ?? [];
  world.start(founder);
  scene.until('a leader', () => scene.leader() !== null, 10_000);
  world.start(full);
  scene.pass(5_000);
  scene.strike({ kind: 'full-disk', peer: full, forMs: 30_000, roomBytes: 100 });
  world.start(newcomer);
  scene.pass(10_000);
  for (let n = 0; n < 20; n += 1) {
    accepted(scene.call(founder, 'POST', configMapsPath, configMap(`c-${n}`)), 201);
  }
  scene.pass(10_000);
  assert.is(voters().length, 1, 'the founder votes alone for as long');
  scene.settle();
  assert.is(voters().length, 3);
  world.crash(founder);
  scene.until('a leader of the two that are left', () => scene.leader() !== null, 10_000);
});

test.run();
