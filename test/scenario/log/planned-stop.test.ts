// Peers that are told to stop, as for an upgrade: a leader has another one lead first, so that nobody waits
// for an election as long as after a crash; where nobody could follow, nothing is waited for.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../../cluster/limits.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';

for (const seed of [1, 2, 3]) {
  test(`seed ${seed}: a leader that is told to stop is missed for less than an election takes`, () => {
    const scene = createScene(calmPlan(seed, 3));
    scene.form();
    const leader = scene.leader()?.number ?? 0, other = 1 + leader % 3;
    scene.world.retire(leader);
    assert.is.not(scene.world.machine(leader).life, null, 'it waits for the next one to lead');
    const tookMs = scene.until('it has stopped', () => scene.world.machine(leader).life === null, 1_000);
    assert.ok(tookMs < limits.electionTimeoutMsMin, `${tookMs} ms`);
    const writeMs = scene.nowMs();
    accepted(scene.call(other, 'POST', configMapsPath, configMap('soon')), 201);
    assert.ok(scene.nowMs() - writeMs < limits.electionTimeoutMsMin, `${scene.nowMs() - writeMs} ms`);
    scene.settle();
  });
}

test('all in turn, and all is as desired', () => {
  const scene = createScene(calmPlan(4, 5));
  scene.form();
  scene.strike({ kind: 'roll', order: [1, 2, 3, 4, 5], everyMs: 4_000, forMs: 20_000 });
  for (let n = 0; n < 20; n += 1) {
    scene.pass(1_000);
    const write = (peer: number) => scene.call(peer, 'POST', configMapsPath, configMap(`c-${n}`));
    accepted(write(1 + n % 5) ?? write(1 + (n + 2) % 5), 201);
  }
  scene.settle();
});

test('all at once, or alone: nobody waits for a follower that will not be', () => {
  for (const peers of [1, 3]) {
    const scene = createScene(calmPlan(5, peers));
    scene.form();
    for (const { number } of scene.world.machines) scene.world.retire(number);
    const tookMs = scene.until('all have stopped',
      () => scene.world.machines.every(({ life }) => life === null), limits.handOverMs);
    assert.ok(tookMs < 100, `${tookMs} ms`);
  }
});

test.run();
