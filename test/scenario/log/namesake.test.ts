// A machine that dies while it is let in becomes a member that never speaks. Another machine under its name
// is refused, and told to have that member taken out: done so, it comes in. Whoever looks after the simulated
// cluster once did not read the refusal (`converges`, seed 167 of 5 peers × 10 minutes).

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PeerId } from '../../../cluster/ids.ts';
import { calmPlan, createScene } from '../world.ts';

test('a newcomer whose name belongs to one that died at the door comes in', () => {
  let letInDead = 0;
  for (let afterMs = 5; afterMs <= 100; afterMs += 5) {
    const scene = createScene(calmPlan(1, 4)), { world } = scene;
    const members = (): readonly PeerId[] =>
      scene.leader()?.life?.peer.log().members.map(({ id }) => id) ?? [];
    for (const number of [1, 2, 3]) world.start(number);
    scene.until('three are one cluster', () => members().length === 3, 20_000);
    scene.pass(5_000);
    world.start(4);
    scene.pass(afterMs);
    const before = world.machine(4);
    scene.strike({ kind: 'replace', peer: 4, name: 'same', forMs: 1 });
    scene.until('another takes its place', () => world.machine(4) !== before, 30_000);
    scene.pass(1_000);
    if (members().includes(before.id)) letInDead += 1;
    scene.until('it is a member', () => members().includes(world.machine(4).id), 60_000);
    assert.not(members().includes(before.id));
    scene.settle();
  }
  assert.ok(letInDead > 0, 'nobody died at the right moment');
});

test.run();
