// Workers join, run pods, move between members, and run on alone.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from './world.ts';

test('workers join and run pods', () => {
  const scene = createScene(calmPlan(1, 5, { workers: 2, setup: { authority: 'fresh', etcFiles: true } }));
  scene.form();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 10)), 201);
  scene.pass(1_000);
  scene.settle();
  assert.ok(scene.pods().some((pod) => isReady(pod) && pod.spec.nodeName === 'peer-5'));
});

test.run();
