// Cluster DNS on a peer that has lost its quorum.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { wrongDnsAnswer } from '../../../sim/world/check/network/dns.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath } from '../world.ts';

test('an isolated peer answers with the endpoints that it can still reach', () => {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 3)), 201);
  const spec = { clusterIP: 'None', selector: { app: 'web' }, ports: [{ port: 80 }] };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/services', { metadata: { name: 'web' }, spec }), 201);
  scene.settle();
  scene.pass(3_000);

  const machine = scene.world.machine(3);
  function resolve() {
    let addresses = null;
    machine.life.dns.query({ name: 'web.default.svc.cluster.local', type: 'A' }, ({ records }) => {
      addresses = records.map(({ data }) => data);
    });
    return addresses;
  }
  const local = scene.pods().find((pod) => pod.spec.nodeName === machine.name).status.podIP;
  assert.equal(
    resolve().toSorted(),
    scene
      .pods()
      .map((pod) => pod.status.podIP)
      .toSorted(),
  );
  assert.is(new Set(Array.from({ length: 30 }, () => resolve()[0])).size, 3, 'each address comes first at times');

  scene.strike({ kind: 'partition', a: [3], b: [1, 2], direction: 'both', forMs: 600_000 });
  scene.until('the other nodes are considered dead', () => resolve().length === 1, 120_000);
  assert.equal(resolve(), [local]);

  const judge = (code, records) => wrongDnsAnswer(machine.life.peer.state(), machine.name, 'web', { code, records });
  assert.is(judge('NOERROR', [{ data: local }]), null);
  assert.match(judge('NOERROR', [{ data: '192.0.2.1' }]), 'nor a ready endpoint');
  assert.is(judge('NXDOMAIN', []), 'NXDOMAIN; expected NOERROR');
});

test.run();
