// A learner loses its disk just as a voter is sought, and comes back with a clock that is behind: its words
// are older than those of its former run. Its very answer once earned it a vote, for what it had held before
// (`votes-are-earned`, seed 403 of 5 peers × 10 minutes).

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { calmPlan, createScene } from '../world.ts';

test('a learner that lost its disk votes once it has the log again', () => {
  for (let afterMs = 0; afterMs <= 4_000; afterMs += 100) {
    const scene = createScene(calmPlan(1, 4)), { machines } = scene.world;
    scene.form();
    const votes = (id: unknown): boolean =>
      scene.leader()?.life?.peer.log().members.find((each) => each.id === id)?.voter === true;
    const learner = machines.find(({ id }) => !votes(id));
    const voter = machines.find((each) => votes(each.id) && each !== scene.leader());
    assert.ok(learner !== undefined && voter !== undefined);
    scene.strike({ kind: 'clock-jump', peer: learner.number, skewMs: -300_000, forMs: 3_600_000 });
    scene.strike({ kind: 'crash', peers: [voter.number], forMs: 3_600_000 });
    scene.pass(afterMs);
    scene.strike({ kind: 'wipe', peer: learner.number, power: false, forMs: 50 });
    scene.until('it votes', () => votes(learner.id), 60_000);
  }
});

test.run();
