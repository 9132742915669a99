// A voter that has stored nothing for a long time, because it was away, still gets the snapshot that it needs.

import { test } from 'uvu';
import { accepted, calmPlan, createScene } from './world.ts';

test('a voter that returns after the log was compacted catches up', () => {
  const scene = createScene(calmPlan(5, 3, { logBounds: { logEntriesBeforeSnapshot: 20, logEntriesKept: 0 } }));
  scene.form();
  const leader = scene.leader().number, away = leader % 3 + 1;
  scene.strike({ kind: 'crash', peers: [away], forMs: 10_000 });
  for (let n = 0; n < 50; n += 1) {
    accepted(scene.call(leader, 'POST', '/api/v1/namespaces/default/configmaps', { metadata: { name: `map-${n}` } }), 201);
  }
  scene.pass(10_000);
  scene.settle(20_000);
});

test.run();
