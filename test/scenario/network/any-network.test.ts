// Which way pod traffic takes under the backends `adaptive` and `wireguard`, and who votes when members are behind NAT.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { networkConfigPath } from '../../../cluster/objects/network/network-config.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { list } from '../../../cluster/state/query.ts';
import { accepted, calmPlan, createScene } from '../world.ts';

function clusterOn(backend, seed, peers = 3, change = {}) {
  const scene = createScene(calmPlan(seed, peers, change)),
    { paths, machines } = scene.world;
  scene.form();
  const setBackend = (value) => scene.call(1, 'PATCH', networkConfigPath, { data: { backend: value } });
  accepted(setBackend(backend), 200);
  const names = machines.map(({ name }) => name),
    pairs = names.flatMap((a) => names.filter((b) => b !== a).map((b) => [a, b]));
  const state = () => scene.leader().life.peer.state();
  /** Such as `2=1=3`: `=` is a tunnel, and `-` a direct route. */
  function way(a, b) {
    const legs = paths.route(`peer-${a}`, `peer-${b}`)?.legs ?? [];
    return `${a}${legs.map(({ to, isEncrypted }) => `${isEncrypted ? '=' : '-'}${to.slice(5)}`).join('')}`;
  }
  const cluster = {
    scene,
    paths,
    pairs,
    way,
    setBackend,
    state,
    voters: () =>
      scene
        .leader()
        ?.life.peer.log()
        .members.filter(({ voter }) => voter)
        .map(({ name }) => name.slice(5))
        .sort()
        .join(),
    problems: (n = 1) => machines[n - 1].life.peer.status().problems.map(({ reason }) => reason),
    awaitMesh: (ms) => scene.until('every path to work', () => pairs.every(([a, b]) => paths.carries(a, b)), ms),
    awaitWay: (a, b, expected, ms) => scene.until(`the way ${expected}`, () => way(a, b) === expected, ms),
    nodeVersions: () => list(state(), resources.nodes).map(({ metadata }) => metadata.resourceVersion),
  };
  scene.pass(4_000);
  cluster.awaitMesh(5_000);
  return cluster;
}

test('a LAN is routed directly, falls back on WireGuard where that fails, and returns', () => {
  const { scene, paths, way, awaitMesh, awaitWay, problems, nodeVersions } = clusterOn('adaptive', 1);
  assert.equal([way(1, 2), way(2, 3)], ['1-2', '2-3']);
  const lift = paths.block({ node: 'peer-3', drops: 'direct' });
  awaitMesh(12_000);
  assert.equal([way(1, 2), way(1, 3), way(2, 3)], ['1-2', '1=3', '2=3']);
  scene.pass(10_000);
  const before = nodeVersions();
  scene.pass(60_000);
  assert.equal(nodeVersions(), before, 'a detour that works is left alone');
  assert.equal(problems(), []);
  lift();
  awaitWay(2, 3, '2-3', 12_000);
  awaitWay(1, 3, '1-3', 12_000);
});

test("two nodes that can't reach each other go through a third, and step back down", () => {
  const { scene, paths, awaitMesh, awaitWay, way, problems } = clusterOn('adaptive', 2);
  const lift = paths.block({ node: 'peer-2', other: 'peer-3' });
  awaitMesh(30_000);
  assert.is(way(2, 3), '2=1=3');
  scene.pass(5_000);
  assert.equal(problems(), []);
  lift();
  awaitWay(2, 3, '2-3', 60_000);
  awaitWay(1, 2, '1-2', 2_000);
});

test('the MTU follows a narrow path down and up again', () => {
  const { scene, paths, awaitMesh } = clusterOn('wireguard', 3),
    mtu = (to) => paths.route('peer-1', to).mtu;
  const lift = paths.block({ node: 'peer-1', other: 'peer-2', drops: 'large' });
  awaitMesh(8_000);
  assert.equal([mtu('peer-2'), mtu('peer-3')], [1_350, 1_440]);
  lift();
  scene.until('the full MTU', () => mtu('peer-2') === 1_440, 25_000);
});

test('in a large cloud, each node lists one detour for all others', () => {
  const { scene, paths, awaitMesh, state } = clusterOn('adaptive', 4, 11);
  for (const { name } of scene.world.machines) paths.block({ node: name, drops: 'direct' });
  awaitMesh(40_000);
  const lists = list(state(), resources.nodes).map(
    ({ metadata }) => JSON.parse(metadata.annotations['shoal.dev/wireguard']).detours ?? [],
  );
  assert.ok(lists.every(({ length }) => length <= 9));
  assert.ok(lists.flat().some(({ node }) => node === '*'));
});

test('wireguard stays on through failing paths, a typing error and the loss of the settings', () => {
  const { scene, paths, pairs, setBackend, awaitMesh } = clusterOn('wireguard', 5);
  const staysEncrypted = (ms) => {
    for (let passed = 0; passed < ms; passed += 20) {
      scene.pass(20);
      assert.ok(pairs.every(([a, b]) => paths.route(a, b)?.legs.every(({ isEncrypted }) => isEncrypted) !== false));
    }
  };
  assert.equal([setBackend('wiregaurd').status, setBackend(null).status], [403, 403]);
  const lift = paths.block({ node: 'peer-2', other: 'peer-3' });
  accepted(scene.call(1, 'DELETE', networkConfigPath), 200);
  staysEncrypted(25_000);
  lift();
  staysEncrypted(5_000);
  awaitMesh(1_000);
});

test('behind two NATs, a member and a worker relay through the reachable member, which alone votes', () => {
  const { scene, paths, way, awaitMesh, voters, problems, setBackend } = clusterOn('adaptive', 6, 4, { workers: 1 });
  const leader = scene.leader().number,
    open = leader === 1 ? 2 : 1,
    [a, b] = [1, 2, 3].filter((n) => n !== open);
  for (const n of [a, b, 4]) paths.setNat(`peer-${n}`, `203.0.113.${n}`);
  scene.until('one voter', () => voters() === String(open), 20_000);
  awaitMesh(5_000);
  assert.equal([way(a, b), way(4, a), way(open, a)], [`${a}=${open}=${b}`, `4=${open}=${a}`, `${open}=${a}`]);
  scene.pass(5_000);
  assert.equal(problems(open), ['TooFewVoters']);
  accepted(setBackend('auto'), 200);
  scene.pass(1_000);
  assert.ok(problems(open).includes('PodNetwork'));
  for (const n of [a, b, 4]) paths.setNat(`peer-${n}`, null);
  scene.until('three voters', () => voters() === '1,2,3', 45_000);
});

test('votes move to the reachable members, and another relay takes over from one that dies', () => {
  const { scene, paths, way, awaitMesh, voters } = clusterOn('adaptive', 7, 5);
  for (const n of [1, 2]) paths.setNat(`peer-${n}`, `203.0.113.${n}`);
  scene.until('the reachable members to vote', () => voters() === '3,4,5', 30_000);
  awaitMesh(5_000);
  const relay = Number(way(1, 2)[2]);
  scene.strike({ kind: 'power', peers: [relay], forMs: 120_000 });
  scene.until('another relay', () => paths.carries('peer-1', 'peer-2') && Number(way(1, 2)[2]) !== relay, 30_000);
});

test.run();
