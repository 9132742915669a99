// Peers ask a member that accepts connections but stays silent whether they still belong to its cluster, and drop its
// messages while they wait. A member that has lost its log can't answer, so asking without a pause would shut it out.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { calmPlan, createScene } from '../world.ts';

test('a wiped member that is slow to rejoin catches up', () => {
  const scene = createScene(calmPlan(2, 3));
  scene.form();
  scene.pass(5_000);
  const wiped = scene.world.machines.find((each) => each !== scene.leader());
  scene.strike({ kind: 'wipe', peer: wiped.number, containers: 'die', forMs: 15_000 });
  scene.pass(14_000);
  scene.strike({
    kind: 'slow-disk',
    peer: wiped.number,
    conditions: { syncMsMin: 6_000, syncMsMax: 6_000 },
    forMs: 2_000,
  });
  // Enough for its start, one slow sync and one unanswered question.
  scene.pass(13_000);
  assert.is(wiped.life.peer.phase(), 'running');
});

test.run();
