// Upgrades, reboots and power cuts destroy no pod that can't be replaced.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';

/** Three peers, each with one replica and one bare pod. */
function busyCluster() {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 3)), 201);
  for (const { name, number } of scene.world.machines) {
    const spec = { nodeName: name, containers: [{ name: 'app', image: 'shoal/app:1' }] };
    accepted(
      scene.call(1, 'POST', '/api/v1/namespaces/default/pods', { metadata: { name: `bare-${number}` }, spec }),
      201,
    );
  }
  scene.settle();
  const original = scene.pods().map(({ metadata }) => metadata.name);
  const pod = (name) => scene.pods().find(({ metadata }) => metadata.name === name && !metadata.deletionTimestamp);
  const evicted = () => original.filter((name) => pod(name) === undefined).map((name) => name.split('-')[0]);
  return { scene, pod, evicted };
}

function stopCleanly(scene, peer, forMs) {
  scene.world.retire(peer);
  scene.until('the peer stops', () => scene.world.machine(peer).life === null, 3_000);
  scene.strike({ kind: 'crash', peers: [peer], forMs });
}

for (const fault of [
  { kind: 'pause', peer: 2, forMs: 15_000 },
  { kind: 'power', peers: [2], forMs: 20_000 },
]) {
  test(`an unannounced ${fault.kind} fault moves the replica and keeps the bare pod`, () => {
    const { scene, evicted } = busyCluster();
    scene.strike(fault);
    scene.pass(fault.forMs);
    scene.settle();
    assert.equal(evicted(), ['web']);
  });
}

for (const peer of [1, 2]) {
  test(`a clean stop of peer ${peer} evicts nothing, and a later crash fails over at full speed`, () => {
    const { scene, pod, evicted } = busyCluster();
    stopCleanly(scene, peer, 90_000);
    scene.pass(30_000);
    assert.ok(isReady(pod(`bare-${peer}`)), 'a pod without other replicas keeps serving');
    assert.is(scene.pods().filter(isReady).length, 5);
    scene.pass(40_000);
    assert.not.ok(isReady(pod(`bare-${peer}`)));
    scene.settle();
    scene.pass(2_000);
    assert.equal(evicted(), []);
    scene.strike({ kind: 'power', peers: [peer], forMs: 60_000 });
    scene.until('the replica is evicted', () => evicted().length === 1, 15_000);
  });
}

for (const late of [
  { kind: 'power', peers: [3] },
  { kind: 'runtime-down', peer: 3 },
]) {
  test(`after a power cut, a ${late.kind} fault that lasts a minute longer evicts nothing`, () => {
    const { scene, evicted } = busyCluster();
    scene.strike({ kind: 'power', peers: [1, 2, 3], forMs: 10_000 });
    scene.strike({ ...late, forMs: 70_000 });
    scene.pass(70_000);
    scene.settle();
    assert.equal(evicted(), []);
  });
}

test('time while the whole cluster is off does not count against the node that stopped first', () => {
  const { scene, evicted } = busyCluster();
  stopCleanly(scene, 3, 2_000_000);
  scene.pass(20_000);
  scene.strike({ kind: 'power', peers: [1, 2], forMs: 1_000_000 });
  scene.pass(1_100_000);
  assert.equal(evicted(), []);
  scene.pass(40_000);
  assert.equal(evicted(), ['bare', 'web']);
});

test.run();
