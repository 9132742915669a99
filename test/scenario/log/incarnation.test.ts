// A peer that is told of its death says at once that it lives, under a higher incarnation, before its disk
// knows of it. If it then crashes, its next run must be newer than all it has said, or its beats count as old
// ones for as long as the run before had lasted.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { wipe } from '../../../sim/world/losing.ts';
import { calmPlan, createScene } from '../world.ts';

// A crash keeps a part of what was not synced, drawn from the seed: in some of these, nothing.
for (const seed of [21, 22, 23, 24]) {
  test(`seed ${seed}: who refutes its death and crashes at once comes back newer than it ever said`, () => {
    const scene = createScene(calmPlan(seed, 3)), { world } = scene, { id } = world.machine(3);
    const believed = (status: string): boolean => {
      const about = world.trace.notes().filter(({ peer, area, what, fields }) =>
        peer === 'peer-1' && area === 'gossip' && what === 'liveness' && fields['peer'] === id);
      return about.at(-1)?.fields['status'] === status;
    };
    scene.form();
    scene.strike({ kind: 'partition', a: [3], b: [1, 2], direction: 'both', forMs: 15_000 });
    scene.until('peer 3 is taken for dead', () => believed('dead'), 14_000);
    scene.strike({
      kind: 'slow-disk', peer: 3, conditions: { syncMsMin: 20_000, syncMsMax: 20_000 }, forMs: 60_000,
    });
    scene.until('peer 3 refutes its death', () => believed('alive'), 60_000);
    scene.strike({ kind: 'crash', peers: [3], forMs: 1_000 });
    // No run may speak under an incarnation of an earlier one: the oracle `incarnation-grows`.
    scene.pass(100_000);
    scene.settle();
    assert.is(world.violation(), null);
  });
}

// Found by `incarnation-grows`, seed 4494: it is told which incarnation it had before, far above the one that
// its clock gave it, and its disk fails before it has kept that.
test('who lost its disk, and whose clock is behind, outdoes its old number once that is kept', () => {
  for (let afterMs = 0; afterMs <= 1_500; afterMs += 100) {
    const scene = createScene(calmPlan(25, 3)), { world } = scene;
    scene.form();
    scene.strike({ kind: 'clock-jump', peer: 3, skewMs: -300_000, forMs: 60_000 });
    assert.ok(wipe(world, 3));
    const conditions = { syncMsMin: 1_000, syncMsMax: 1_000 };
    scene.strike({ kind: 'slow-disk', peer: 3, conditions, forMs: 60_000 });
    world.start(3);
    scene.until('it is a member', () => world.machine(3).life?.member === true, 20_000);
    scene.pass(afterMs);
    scene.strike({ kind: 'crash', peers: [3], forMs: 100 });
    scene.pass(70_000);
    scene.settle();
  }
});

test('a peer that restarts on a frozen disk says nothing until its incarnation is stored', () => {
  const scene = createScene(calmPlan(26, 3)), { world } = scene;
  scene.form();
  scene.strike({ kind: 'frozen-disk', peer: 3, forMs: 60_000 });
  scene.strike({ kind: 'crash', peers: [3], forMs: 15_000 });
  scene.pass(20_000);
  const { peer } = world.machine(3).life;
  // A closed connection makes a peer probe the other side.
  for (const other of [1, 2]) peer.deliver({ type: 'disconnected', peer: world.machine(other).id });
  scene.pass(15_000);
  assert.is(peer.phase(), 'recovering');
  assert.is(scene.leader().life.peer.status().members.find(({ name }) => name === 'peer-3').liveness, 'dead');
  scene.settle();
  assert.is(world.violation(), null);
});

test.run();
