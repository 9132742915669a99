// A throw in the holder of a lease or of a floating address, or in its whole agent, costs no pod and no address.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { list } from '../../../cluster/state/query.ts';
import { database } from '../volumes/replicated.ts';
import { accepted, calmPlan, createScene } from '../world.ts';

/** A unit's name and key are joined by a space, so `agents/fencing default` leaves the agent itself alone. */
const throws = (scene, unit, forMs, onPeer) => scene.strike({ kind: 'throws', unit, oneIn: 1, forMs, onPeer });
const leaseSeconds = (scene) => list(scene.state(), 'coordination.k8s.io/leases')[0].spec.leaseDurationSeconds;

test('a database outlives its holder, its fencing agent and its kubelet, also while the engine is down', () => {
  const scene = database();
  const before = scene.running();
  for (const unit of ['agents/fencing default', 'agents/fencing']) {
    scene.strike({ kind: 'runtime-down', peer: 2, containers: 'live', forMs: 11_000 });
    throws(scene, unit, 2_000);
    scene.pass(14_000);
    assert.equal(scene.running(), before, unit);
  }
  throws(scene, 'agents/kubelet', 10_000, 2);
  scene.pass(25_000);
  assert.equal(scene.running(), before, 'the kubelet');
  scene.writes();
});

test('a holder that fails as its peer stops still lengthens the lease', () => {
  const scene = database();
  const before = scene.running();
  throws(scene, 'agents/fencing default', 500);
  scene.strike({ kind: 'roll', order: [2], everyMs: 60_000, forMs: 60_000 });
  scene.pass(25_000);
  assert.is(leaseSeconds(scene), 60);
  assert.equal(scene.running(), before);
});

const [first, second] = ['10.0.200.10', '10.0.200.11'];

function withAddresses() {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  const data = { loadBalancerRange: `${first}-${second}` };
  accepted(scene.call(1, 'PATCH', '/api/v1/namespaces/kube-system/configmaps/shoal-network', { data }), 200);
  for (const name of ['first', 'second']) {
    const service = { metadata: { name }, spec: { type: 'LoadBalancer', ports: [{ port: 80 }] } };
    accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/services', service), 201);
  }
  const { lan, machines } = scene.world;
  const holders = (ip) => machines.filter(({ name }) => lan.heldBy(name).includes(ip)).map(({ number }) => number);
  scene.until('both addresses', () => holders(first).length === 1 && holders(second).length === 1, 20_000);
  /** Fails as soon as nobody answers for an address. */
  function watch(ms) {
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      scene.pass(50);
      for (const ip of [first, second]) assert.ok(holders(ip).length > 0, `nobody has ${ip} after ${passedMs} ms`);
    }
  }
  return { scene, holders, watch };
}

test('an address whose actor keeps failing moves to another node, and the other stays', () => {
  const { scene, holders, watch } = withAddresses();
  const [failing] = holders(first);
  const others = holders(second);
  throws(scene, `agents/floating-ip ${first}`, 20_000, failing);
  watch(10_000);
  assert.not.ok(holders(first).includes(failing), 'the failing node has let go');
  assert.equal(holders(second), others);
});

test('an agent that is rebuilt keeps its addresses', () => {
  const { scene, holders, watch } = withAddresses();
  const before = holders(first);
  scene.pass(8_000);
  // The agent hears of the change, and throws.
  throws(scene, 'agents/floating-ip', 150, before[0]);
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/kube-system/configmaps', { metadata: { name: 'a' } }), 201);
  watch(10_000);
  const { problems } = scene.world.machines[0].life.peer.status();
  assert.match(JSON.stringify(problems), 'agents/floating-ip');
  assert.equal(holders(first), before);
});

test.run();
