// Where each node sends a Service's traffic while peers restart, lose their quorum or lose power.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deployment, deploymentsPath } from '../world.ts';

function webCluster(seed) {
  const scene = createScene(calmPlan(seed, 3));
  scene.form();
  const spec = { selector: { app: 'web' }, ports: [{ port: 80 }] };
  const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' }, spec };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/services', service), 201);
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 3)), 201);
  scene.settle();
  const backends = (peer, name) =>
    scene.world.machines[peer - 1].traffic.routes().find((route) => route.name === name)?.backends ?? [];
  const targets = (peer) =>
    backends(peer, 'default/web:80')
      .map(({ node }) => node)
      .sort()
      .join();
  assert.is(targets(2), 'peer-1,peer-2,peer-3');
  return { scene, backends, targets };
}

test('both sides of a partition stop sending to the other, with or without a quorum', () => {
  for (const seed of [1, 2, 3]) {
    const { scene, backends, targets } = webCluster(seed);
    scene.strike({ kind: 'partition', a: [1], b: [2, 3], direction: 'both', forMs: 30_000 });
    scene.until('the majority to avoid peer-1', () => [2, 3].every((n) => targets(n) === 'peer-2,peer-3'), 3_100);
    scene.until('peer-1 to use its own pod', () => targets(1) === 'peer-1', 6_000);
    assert.equal(
      backends(1, 'default/kubernetes:https').map(({ ip }) => ip),
      [scene.world.machines[0].hostIP],
    );
    scene.pass(30_000);
    scene.settle();
  }
});

test('a restarting peer never withdraws its routes', () => {
  const { scene, targets } = webCluster(4);
  scene.strike({ kind: 'crash', peers: [2], forMs: 500 });
  scene.strike({ kind: 'partition', a: [2], b: [1, 3], direction: 'both', forMs: 20_000 });
  for (let step = 0; step < 1_500; step++) {
    scene.pass(10);
    assert.match(targets(2), 'peer-2');
    assert.is(scene.world.machines[1].podNetwork.plan().nodes.length, 3);
  }
});

test('after a power failure, a node restores its subnet and routes without a quorum', () => {
  const { scene, targets } = webCluster(5);
  const { podNetwork } = scene.world.machines[1],
    { subnet } = podNetwork.plan().self;
  scene.pass(10_000);
  scene.strike({ kind: 'power', peers: [1, 3], forMs: 600_000 });
  scene.strike({ kind: 'power', peers: [2], forMs: 1_000 });
  scene.pass(100);
  assert.is(targets(2), '');
  scene.until('routes to its own pod', () => targets(2) === 'peer-2', 30_000);
  assert.equal(podNetwork.plan().self.subnet, subnet);
});

test.run();
