// Values that validation accepts and that once broke a peer. test/extremes/ searches for more.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rfc3339 } from '../../cluster/objects/time.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from './world.ts';

const podsPath = '/api/v1/namespaces/default/pods';

function cluster() {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  return scene;
}

test('times outside the years 0 to 9999 are written as the nearest inside', () => {
  assert.is(rfc3339(1e15), '9999-12-31T23:59:59Z');
  assert.is(rfc3339(Infinity), '9999-12-31T23:59:59Z');
  assert.is(rfc3339(-1e19), '0000-01-01T00:00:00Z');
});

test('a pod with a grace period of 300,000 years keeps running, until a second deletion shortens it', () => {
  const scene = cluster();
  const slow = deployment('slow', 1);
  slow.spec.template.spec.terminationGracePeriodSeconds = 9_999_999_999_999;
  slow.spec.template.spec.containers[0].env = [{ name: 'SIM_IGNORE_TERM', value: '1' }];
  accepted(scene.call(1, 'POST', deploymentsPath, slow), 201);
  scene.until('the pod is ready', () => scene.pods().some(isReady), 10_000);
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/slow`, { spec: { replicas: 0 } }), 200);
  scene.pass(60_000);
  const [{ metadata, status }] = scene.pods();
  assert.is(metadata.deletionTimestamp, '9999-12-31T23:59:59Z');
  assert.is(metadata.deletionGracePeriodSeconds, 9_999_999_999_999);
  assert.is(status.phase, 'Running');

  const { object } = scene.call(1, 'DELETE', `${podsPath}/${metadata.name}`, { gracePeriodSeconds: 5 });
  assert.is(object.metadata.deletionTimestamp, rfc3339(scene.world.machine(1).life.clock.wallMs() + 5_000));
  scene.until('the pod is gone', () => scene.pods().length === 0, 10_000);
});

test.run();
