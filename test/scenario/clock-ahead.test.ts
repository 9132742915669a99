// Seed 23: a leader whose clock is ahead places pods; under the next leader a machine dies, and what was
// there has to be replaced in seconds all the same, not once the clocks have caught up.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from './world.ts';

test('pods that a leader of the future has placed are evicted in time', () => {
  const scene = createScene(calmPlan(23, 5));
  scene.form();
  const leader = scene.leader();
  assert.ok(leader);
  scene.strike({ kind: 'clock-jump', peer: leader.number, skewMs: 40 * 60_000, forMs: 3_600_000 });
  accepted(scene.call(leader.number, 'POST', deploymentsPath, deployment('web', 10)), 201);
  scene.settle();
  scene.strike({ kind: 'crash', peers: [leader.number], forMs: 3_000 });
  scene.until('another one leads', () => (scene.leader()?.number ?? leader.number) !== leader.number, 10_000);
  const dead = scene.world.machines.find(({ number, name }) => number !== scene.leader()?.number
    && number !== leader.number && scene.pods().some((pod) => pod.spec.nodeName === name));
  assert.ok(dead);
  scene.strike({ kind: 'power', peers: [dead.number], forMs: 3_600_000 });
  const replaced = (): boolean =>
    scene.pods().filter((pod) => isReady(pod) && pod.spec.nodeName !== dead.name).length === 10;
  scene.until('ten pods are ready elsewhere', replaced, 60_000);
});

test('a toleration does not start over when the clock reaches the time at which such a leader bound the pod', () => {
  const scene = createScene(calmPlan(23, 3));
  scene.form();
  const { number, name } = scene.leader();
  scene.strike({ kind: 'clock-jump', peer: number, skewMs: 100_000, forMs: 3_600_000 });
  const spec = {
    nodeSelector: { 'kubernetes.io/hostname': name }, containers: [{ name: 'app', image: 'shoal/app:1' }],
    tolerations: [{ key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 120 }],
  };
  accepted(scene.call(number, 'POST', '/api/v1/namespaces/default/pods', { metadata: { name: 'p' }, spec }), 201);
  scene.settle();
  scene.strike({ kind: 'power', peers: [number], forMs: 3_600_000 });
  const tookMs = scene.until('an eviction', () => scene.pods()[0].metadata.deletionTimestamp !== undefined, 140_000);
  assert.ok(tookMs >= 120_000, `evicted after ${tookMs} ms`);
});

test.run();
