// The first three members start to vote. They once did so one by one, and only when their heartbeats happened to
// reach the leader. A cluster that lost both of its two voters in between stayed down with two of three members up.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';
import type { Scene } from '../world.ts';

const peerOf = (scene: Scene, number: number) => scene.world.machine(number).life?.peer;
const votersAt = (scene: Scene, number: number): number => peerOf(scene, number)?.log().voters.length ?? 0;

/** The second member is running by the time that the third one joins. */
function growToThree(seed: number): Scene {
  const scene = createScene(calmPlan(seed, 3, { disks: { syncMsMin: 20, syncMsMax: 30 } }));
  for (const number of [1, 2, 3]) {
    scene.world.start(number);
    scene.until(`peer-${number} runs`, () => peerOf(scene, number)?.phase() === 'running', 10_000);
  }
  return scene;
}

test('any two of three members restore writes, wherever the promotion was interrupted', () => {
  for (const afterMs of [0, 30, 60]) {
    for (const lost of [2, 3]) {
      const scene = growToThree(1),
        survivor = 5 - lost;
      scene.until('a promotion begins', () => votersAt(scene, 1) > 1, 10_000);
      scene.pass(afterMs);
      scene.world.crash(1);
      scene.world.crash(lost);
      scene.pass(1_000);
      scene.world.start(1);
      scene.until(`a leader without peer-${lost}, lost after ${afterMs} ms`, () => scene.leader() !== null, 10_000);
      scene.pass(2_500);
      accepted(scene.call(survivor, 'POST', configMapsPath, configMap('after')), 201);
    }
  }
});

test('three members vote as soon as the third has caught up', () => {
  for (const seed of [1, 2, 3]) {
    const scene = growToThree(seed);
    scene.until('three voters', () => [1, 2, 3].every((number) => votersAt(scene, number) === 3), 500);
    scene.until('it survives a failure', () => peerOf(scene, 1)?.status().survives === 1, 500);
    assert.is(peerOf(scene, 1)?.log().term, 2);
  }
});

test.run();
