// A voter was moved, told the leader its new address, and lost its disk before that was committed. It
// knocked at the leader's door; its proof was lost on the way. The leader took the change of address for
// what its guest was waiting for, and let it in, with the vote that it had before, though it had forgotten
// what it helped to commit. Found by `newcomers-learn`, seed 6032 of 5 peers × 10 minutes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { calmPlan, createScene } from '../world.ts';

test('a voter with a new address and an empty disk comes in as a learner', () => {
  let knocked = 0;
  for (let seed = 1; seed <= 12; seed += 1) {
    // The machine is gone before an answer could have come.
    const links = { ...calmPlan(seed, 3).links, delay: 'constant', delayMsMin: 30, delayMsMax: 30 } as const;
    let knocks = 0;
    const scene = createScene(calmPlan(seed, 3, { links }), {
      onEvent({ peer, event }) {
        if (event.type === 'join-message' && peer === scene.leader()?.name) knocks += 1;
      },
    });
    const { world } = scene;
    scene.form();
    const leader = scene.leader()?.number ?? 0;
    const [moved = 0, cut = 0] = [1, 2, 3].filter((number) => number !== leader);
    const machine = world.machine(moved);
    const isTold = (): boolean => world.machine(leader).life?.peer.log().members
      .some(({ id, addresses }) => id === machine.id && addresses.includes(machine.address)) === true;
    scene.strike({ kind: 'move', peer: moved, forMs: 50 });
    scene.until('it is back', () => machine.life !== null, 1_000);
    scene.strike({ kind: 'partition', a: [cut], b: [leader, moved], direction: 'both', forMs: 3_500 });
    scene.until('the leader is told of the new address', isTold, 10_000);
    knocks = 0;
    scene.strike({ kind: 'wipe', peer: moved, power: false, forMs: 20 });
    scene.pass(150);
    if (knocks === 1) {
      knocked += 1;
      scene.strike({ kind: 'partition', a: [moved], b: [leader], direction: 'a-to-b', forMs: 4_000 });
    }
    scene.settle();
  }
  assert.ok(knocked >= 3, `${knocked} of 12 knocked at the leader's door`);
});

test.run();
