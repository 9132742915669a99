// Where the Ingress controller is served as the virtual IP and the load balancer range come and go.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { get } from '../../../cluster/state/query.ts';
import { ingressCluster } from './ingress.ts';
import { accepted } from '../world.ts';

const virtualIP = '10.0.199.1',
  loadBalancerRange = '10.0.200.1-10.0.200.4',
  nodes = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];

function cluster(peers) {
  const { scene, call, enable } = ingressCluster(peers);
  const routeOn = (number) =>
    scene.world
      .machine(number)
      .traffic.routes()
      .find(({ name }) => name.endsWith('traefik:websecure'));
  return {
    scene,
    call,
    enable,
    routeOn,
    served: () => routeOn(1).externalAddresses?.map(({ ip }) => ip) ?? [],
    /** Returns the addresses that were served all along. */
    configure(data) {
      accepted(call('PATCH', '/api/v1/namespaces/kube-system/configmaps/shoal-network', { data }), 200);
      let kept = [virtualIP, ...nodes];
      for (let step = 0; step < 160; step++) {
        kept = kept.filter((ip) => routeOn(1)?.externalAddresses?.some((address) => address.ip === ip));
        scene.pass(50);
      }
      return kept;
    },
  };
}

test('the virtual IP serves Ingresses, and a range that is added takes no address away', () => {
  const { call, enable, configure, served } = cluster();
  enable();
  assert.equal([configure({ virtualIP }), served()], [nodes, [virtualIP, ...nodes]]);
  assert.equal(configure({ loadBalancerRange }), [virtualIP, ...nodes]);
  assert.equal(served(), [virtualIP, '10.0.200.1', ...nodes]);
  const { items } = call('GET', '/api/v1/namespaces/shoal-ingress/events').object;
  assert.equal(
    items.filter(({ type }) => type === 'Warning').map(({ message }) => message),
    [],
  );
  configure({ loadBalancerRange: null, virtualIP: '10.0.200.2' });
  assert.equal(served(), nodes, "the printer's address is not served");
});

test("the virtual IP serves a compose project's published ports, if any node can pass them on", () => {
  const { call, configure } = cluster();
  const path = '/api/v1/namespaces/default/services';
  const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy' };
  for (const [metadata, port, externalTrafficPolicy] of [
    [{ name: 'git', labels }, 2222, 'Cluster'],
    [{ name: 'local', labels }, 2223, 'Local'],
    [{ name: 'manual' }, 2224, 'Cluster'],
  ]) {
    const spec = { type: 'LoadBalancer', ports: [{ port }], externalTrafficPolicy };
    accepted(call('POST', path, { apiVersion: 'v1', kind: 'Service', metadata, spec }), 201);
  }
  const addressesOf = (name) => call('GET', `${path}/${name}`).object.status.loadBalancer.ingress.map(({ ip }) => ip);
  configure({ virtualIP });
  assert.equal(['git', 'local', 'manual'].map(addressesOf), [[virtualIP, ...nodes], nodes, nodes]);
  configure({ virtualIP: null });
  assert.equal(addressesOf('git'), nodes);
});

test('a cluster that had a range first does not open the ports on its nodes', () => {
  const { enable, configure, served } = cluster();
  configure({ virtualIP, loadBalancerRange });
  enable();
  assert.equal(served(), [virtualIP, '10.0.200.1']);
});

test("a node without a proxy sends clients to the others'", () => {
  const { scene, call, enable, routeOn } = cluster();
  const taints = [{ key: 'dedicated', effect: 'NoSchedule' }];
  accepted(call('PATCH', '/api/v1/nodes/peer-1', { spec: { taints } }), 200);
  enable();
  scene.pass(2_000);
  assert.equal([routeOn(1).local, routeOn(1).backends.length, routeOn(2).local.external], [undefined, 2, true]);
});

for (const [peers, awayMs] of [
  [1, 0],
  [3, 0],
  [3, 15_000],
]) {
  test(`one of ${peers} nodes keeps its ports open when its peer returns after ${awayMs} ms`, () => {
    const { scene, enable, routeOn } = cluster(peers);
    enable();
    scene.world.crash(1);
    scene.pass(awayMs);
    // A busy engine takes a while to list its containers, and the node is NotReady until then.
    scene.strike({ kind: 'hung-engine', peer: 1, forMs: 5_000 });
    scene.world.start(1);
    scene.until('the first routes', () => routeOn(1) !== undefined, 30_000);
    let wasNotReady = false;
    for (let step = 0; step < 2_000; step++) {
      assert.ok(routeOn(1).externalAddresses?.some(({ ip }) => ip === nodes[0]));
      wasNotReady ||= !isReadyNode(get(scene.world.checker.history.state, 'core/nodes//peer-1'));
      scene.pass(10);
    }
    assert.ok(wasNotReady);
  });
}

test('a node that is excluded from load balancers closes their ports, and opens them again', () => {
  const { scene, call, enable, served } = cluster();
  enable();
  for (const [value, expected] of [
    ['', nodes.slice(1)],
    [null, nodes],
  ]) {
    const labels = { 'node.kubernetes.io/exclude-from-external-load-balancers': value };
    accepted(call('PATCH', '/api/v1/nodes/peer-1', { metadata: { labels } }), 200);
    scene.pass(3_000);
    assert.equal(served(), expected);
  }
});

test.run();
