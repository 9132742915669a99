// Seed 6: a machine's clock is set forward while a container ends again and again. When it ended is then read
// from a clock that has gone on without it, so every wait seems to be over: it must wait all the same.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene } from '../world.ts';

test('a container that ends at once waits longer and longer, whatever the clock shows', () => {
  const scene = createScene(calmPlan(6, 1));
  scene.form();
  scene.strike({ kind: 'clock-jump', peer: 1, skewMs: 10 * 60_000, forMs: 3_600_000 });
  const env = [{ name: 'SIM_EXIT_AFTER_MS', value: '200' }, { name: 'SIM_EXIT_CODE', value: '1' }];
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/pods', {
    apiVersion: 'v1', kind: 'Pod', metadata: { name: 'loop' },
    spec: { containers: [{ name: 'app', image: 'shoal/app:1', env }] },
  }), 201);
  scene.pass(60_000);
  const restarts = scene.pods()[0]?.status?.containerStatuses?.[0]?.restartCount ?? 0;
  // At once, after 10 s, after 20 s more.
  assert.is(restarts, 3);
});

test.run();
