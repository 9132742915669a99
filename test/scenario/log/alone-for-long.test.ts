// A voter that starts while nobody can speak to it knocks, after a while, at the doors that it knows, to ask
// whether it is a member yet. It may be the very door that it once joined through: it still asks, and does
// not join again, which would cost it its vote. Found by `converges`, seed 4615: of five voters three were
// left, and the vote was one of these.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { decodeMembers, isRefusal } from '../../../cluster/wire.ts';
import { calmPlan, createScene } from '../world.ts';

// Whether the leader is heard before the door is a matter of milliseconds: one seed in eight brings it out.
test('who asks at the door that it once joined through keeps its vote', () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const scene = createScene(calmPlan(seed, 3)), { world } = scene, { id } = world.machine(3);
    scene.form();
    const formed = world.checker.history.applied();
    scene.strike({ kind: 'partition', a: [3], b: [1, 2], direction: 'both', forMs: 45_000 });
    scene.strike({ kind: 'crash', peers: [3], forMs: 1_000 });
    scene.pass(60_000);
    scene.settle();
    const { snapshot, entries } = world.machine(1).disk.synced;
    assert.ok(snapshot.index <= formed, 'all that was written since is there');
    for (const { kind, index, data } of entries) {
      if (kind !== 'config' || index <= formed) continue;
      const members = decodeMembers(data);
      const votes = !isRefusal(members) && members.find((member) => member.id === id)?.voter === true;
      assert.ok(votes, `seed ${seed}: it votes at ${index}`);
    }
  }
});

test.run();
