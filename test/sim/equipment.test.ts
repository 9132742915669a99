// The users of CSI, devices, pushed images and volume tasks get to their protocols' steps, and faults hit those.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runPlan } from '../../sim/swarm/run.ts';
import { checkPlan } from '../../sim/world/faults/check.ts';
import { drawPlan } from '../../sim/world/faults/plan.ts';

/** Plans that have ambushes, as they are read back from a file. */
function* ambushed(user) {
  for (let seed = 1; ; seed += 1) {
    const plan = drawPlan(seed, { peers: 3, minutes: 5, classes: ['ambush'], users: [user] });
    if (plan.faults.length >= 6 && plan.core === undefined) yield checkPlan(JSON.parse(JSON.stringify(plan)));
  }
}

for (const [user, expected] of Object.entries({
  attacher: ['disk-attached', 'disk-detaching', 'step-interrupted'],
  pusher: ['image-on-one-node', 'step-interrupted'],
  archivist: ['backup-uploading', 'swap-stopping', 'step-interrupted', 'backup-pruned', 'cluster-restored'],
  gadgeteer: ['no-node-fits'],
})) {
  test(`the ${user} reaches ${expected.join(', ')}`, () => {
    let missed = expected;
    for (const plan of ambushed(user).take(5)) {
      const { violation, marks, users } = runPlan(plan, { twin: false });
      assert.is(violation, null, `seed ${plan.seed}: ${JSON.stringify(violation)}`);
      assert.equal(users, [user], 'the users that ran');
      missed = missed.filter((mark) => marks[mark] === undefined);
      if (missed.length === 0) break;
    }
    assert.equal(missed, [], 'marks that were never reached');
  });
}

test.run();
