// What nodes do when pod traffic fails between peers that are all alive.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { resources } from '../../../cluster/objects/objects.ts';
import { list } from '../../../cluster/state/query.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath } from '../world.ts';

const all = 'peer-1,peer-2,peer-3',
  namedWithinMs = 15_000;

function webCluster(seed, { peers = 3, replicas = peers } = {}) {
  const scene = createScene(calmPlan(seed, peers));
  scene.form();
  const spec = { selector: { app: 'web' }, ports: [{ port: 80 }] };
  const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' }, spec };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/services', service), 201);
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', replicas)), 201);
  scene.settle();
  scene.pass(3_000);
  const machine = (n) => scene.world.machines[n - 1],
    peer = (n) => machine(n).life.peer;
  const nodes = (n = 1) => list(peer(n).state(), resources.nodes);
  return {
    scene,
    peer,
    nodes,
    block: scene.world.paths.block,
    targets: (n) =>
      machine(n)
        .traffic.routes()
        .find(({ name }) => name === 'default/web:80')
        .backends.map(({ node }) => node)
        .sort()
        .join(),
    problems: (n) =>
      peer(n)
        .status()
        .problems.filter(({ reason }) => reason === 'BrokenPath')
        .map(({ message }) => message),
    condition: (n, type = 'PodNetworkHealthy') => nodes()[n - 1].status.conditions.find((each) => each.type === type),
    tainted: () =>
      nodes()
        .filter(({ spec: { taints = [] } }) => taints.length > 0)
        .map(({ metadata }) => metadata.name),
    pods: () =>
      list(peer(1).state(), resources.pods).map(({ metadata, spec: { nodeName } }) => `${metadata.name} ${nodeName}`),
  };
}

test('two nodes that lose their link skip each other, and every peer names the pair', () => {
  for (const [a, b, third] of [
    [2, 3, 1],
    [1, 2, 3],
  ]) {
    const { scene, targets, problems } = webCluster(a);
    scene.strike({ kind: 'partition', a: [a], b: [b], direction: 'both', forMs: 25_000 });
    const pair = new RegExp(`peer-${a} .* peer-${b}|peer-${b} .* peer-${a}`);
    scene.until('the pair to be named', () => [1, 2, 3].every((n) => pair.test(problems(n).join())), namedWithinMs);
    scene.pass(2_000);
    assert.not.match(targets(a), `peer-${b}`);
    assert.not.match(targets(b), `peer-${a}`);
    assert.is(targets(third), all);
    const { podNetwork } = scene.world.machines[a - 1];
    assert.equal(
      podNetwork
        .plan()
        .nodes.filter(({ unreachable }) => unreachable)
        .map(({ name }) => name),
      [`peer-${b}`],
    );
    assert.is(problems(third).length, 1);
    scene.pass(25_000);
    scene.settle();
    assert.equal([1, 2, 3].flatMap(problems), []);
  }
});

test('a node that nobody reaches is skipped and gets no pods until its firewall is fixed', () => {
  const { scene, block, targets, problems, condition, tainted, pods } = webCluster(3);
  const lift = block({ node: 'peer-3' });
  scene.until('a taint', () => tainted().join() === 'peer-3', namedWithinMs);
  assert.equal([targets(1), targets(2)], ['peer-1,peer-2', 'peer-1,peer-2']);
  scene.until('peer-3 to be NotReady', () => condition(3, 'Ready').status === 'False', 3_000);
  assert.match(condition(3, 'Ready').message, 'the pod network is broken');
  assert.is(condition(1).message, "can't reach the pods of peer-3");
  assert.is(condition(3).message, 'is reached by no other node; forwards no pod traffic to peer-1, peer-2');
  for (const n of [1, 2, 3])
    assert.match(problems(n).join(), /^No other node reaches the pods of peer-3. Its host drops forwarded/);
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('more', 6)), 201);
  scene.pass(3_000);
  assert.equal(pods().filter((pod) => /^more.* peer-[12]$/.test(pod)).length, 6);
  scene.until('its replica to move', () => !pods().some((pod) => pod.endsWith('peer-3')), 90_000);
  scene.pass(25_000);
  assert.is(condition(3, 'Ready').status, 'False', 'it stays out of service without pods to prove the fault');
  lift();
  scene.until('recovery', () => tainted().length === 0 && problems(1).length === 0, namedWithinMs);
  assert.is(condition(3, 'NetworkUnavailable').status, 'False');
});

test('the last endpoints are never skipped', () => {
  const { scene, block, targets, problems } = webCluster(4, { replicas: 1 });
  const node = targets(1),
    other = node === 'peer-1' ? 2 : 1;
  block({ node, other: `peer-${other}` });
  scene.until('the pair to be named', () => problems(other).length === 1, namedWithinMs);
  scene.pass(2_000);
  assert.is(targets(other), node);
});

test("DNS leaves out the endpoints that the node can't reach", () => {
  const { scene, block } = webCluster(9),
    spec = { clusterIP: 'None', selector: { app: 'web' }, ports: [{ port: 80 }] };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/services', { metadata: { name: 'each' }, spec }), 201);
  block({ node: 'peer-1', other: 'peer-2' });
  scene.pass(namedWithinMs);
  const counts = [];
  for (const { life } of scene.world.machines) {
    life.dns.query({ name: 'each.default.svc.cluster.local', type: 'A' }, ({ records }) => counts.push(records.length));
  }
  assert.equal(counts, [2, 2, 3]);
});

test("status names nodes that share an address or have one that others can't reach", () => {
  const scene = createScene(calmPlan(11, 4)),
    addresses = [undefined, scene.world.machines[0].hostIP, '127.0.1.1', '0.0.0.0'];
  for (const [at, machine] of scene.world.machines.entries()) machine.hostIP = addresses[at] ?? machine.hostIP;
  scene.form();
  const problems = scene.world.machines[0].life.peer.status().problems.filter(({ reason }) => reason === 'BadAddress');
  assert.equal(
    problems.map(({ message }) => message.split(',')[0]),
    ['peer-1 and peer-2 have the same address', 'peer-3 has the address 127.0.1.1', 'peer-4 has the address 0.0.0.0'],
  );
});

test('in a cluster that takes several rounds to probe, every node skips the broken one in time', () => {
  const { scene, block, targets, tainted } = webCluster(12, { peers: 12 }),
    others = [1, 2, 3, 4, 5, 6, 8, 9, 10, 11, 12];
  block({ node: 'peer-7' });
  scene.until('a taint', () => tainted().join() === 'peer-7', namedWithinMs);
  assert.equal(
    others.filter((n) => targets(n).includes('peer-7')),
    [],
  );
});

test('a firewall that drops only the probes skips and evicts nothing', () => {
  for (const nodes of [['peer-2'], ['peer-1', 'peer-2', 'peer-3']]) {
    const { scene, block, targets, problems, condition, tainted, pods } = webCluster(5),
      before = pods();
    for (const node of nodes) block({ node, drops: 'probes' });
    for (let second = 0; second < 45; second++) {
      scene.pass(1_000);
      assert.equal([targets(1), targets(2), targets(3), ...tainted()], [all, all, all]);
    }
    assert.equal([pods(), condition(2).status], [before, 'True']);
    assert.match(problems(1).join(), 'drops only the probes');
  }
});

test('when no pod traffic passes anywhere, every node stays in service', () => {
  const { scene, block, problems, tainted, pods } = webCluster(6),
    before = pods();
  for (const node of all.split(',')) block({ node });
  for (let step = 0; step < 180; step++) {
    scene.pass(250);
    assert.equal(tainted(), []);
  }
  assert.equal(pods(), before);
  assert.match(problems(1).join(), /^Pod traffic doesn't pass between most nodes/);
});

test('a path that loses large packets is skipped, and status gives the MTU to set', () => {
  const { scene, block, targets, problems, tainted } = webCluster(7);
  block({ node: 'peer-3', drops: 'large' });
  scene.pass(namedWithinMs);
  assert.equal([targets(1), targets(3), ...tainted()], ['peer-1,peer-2', all]);
  assert.match(problems(2)[0], 'peer-1 loses packets over 1350 bytes to peer-3. Set `mtu: "1350"`');
});

test('restarts and deaths of peers are not reported as broken paths', () => {
  const { scene, nodes } = webCluster(8);
  for (const fault of [
    { kind: 'crash', forMs: 500 },
    { kind: 'crash', forMs: 4_000 },
    { kind: 'power', forMs: 12_000 },
  ]) {
    scene.strike({ ...fault, peers: [3] });
    for (let step = 0; step < 40; step++) {
      scene.pass(500);
      const reasons = nodes().map(
        ({ status }) => status.conditions.find(({ type }) => type === 'PodNetworkHealthy').reason,
      );
      assert.equal(reasons, ['ProbesPass', 'ProbesPass', 'ProbesPass']);
    }
  }
});

test.run();
