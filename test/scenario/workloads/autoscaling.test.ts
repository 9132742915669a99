// An autoscaler scales a ReplicationController by the CPU use that the peers measure.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';

const controllers = '/api/v1/namespaces/default/replicationcontrollers';
const autoscalers = '/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers';

test('scales up under load, and down when the target is raised', () => {
  const scene = createScene(calmPlan(1, 3));
  const env = [{ name: 'SIM_CPU_MILLI', value: '100' }];
  const containers = [{ name: 'app', image: 'shoal/app:1', env, resources: { requests: { cpu: '100m' } } }];
  const metadata = { name: 'web' },
    template = { metadata: { labels: { app: 'web' } }, spec: { containers } };
  const scaleTargetRef = { apiVersion: 'v1', kind: 'ReplicationController', name: 'web' };
  scene.form();
  accepted(scene.call(1, 'POST', controllers, { metadata, spec: { template } }), 201);
  accepted(scene.call(1, 'POST', autoscalers, { metadata, spec: { scaleTargetRef, maxReplicas: 4 } }), 201);
  scene.until('four replicas', () => scene.pods().filter(isReady).length === 4, 180_000);
  assert.ok(
    Math.abs(scene.call(2, 'GET', `${autoscalers}/web`).object.status.currentCPUUtilizationPercentage - 100) <= 1,
  );
  accepted(scene.call(1, 'PATCH', `${autoscalers}/web`, { spec: { targetCPUUtilizationPercentage: 500 } }), 200);
  scene.until('one replica', () => scene.pods().length === 1, 400_000);
  scene.settle();
});

test.run();
