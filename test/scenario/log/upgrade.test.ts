// Feature levels through upgrades, rollbacks and joins.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { setUpgradeMode } from '../../../actors/member/serving/routes/cluster/upgrade.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { releases } from '../../../sim/world/upgrade.ts';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';
import { encodeMessage } from '../../../cluster/wire.ts';

/** Three peers on the previous release, and a fourth machine that is off. */
function oldCluster() {
  // Scenes don't inject the plan's faults. This one only selects the release to start on.
  const faults = [{ kind: 'upgrade', atMs: 0, forMs: 1, order: [1], everyMs: 1, to: 'current' }];
  const scene = createScene(calmPlan(1, 4, { faults })),
    { world } = scene;
  const status = () => world.machine(1).life.peer.status();
  for (const n of [1, 2, 3]) world.start(n);
  scene.until('three voters', () => scene.leader()?.life.peer.log().voters.length === 3, 60_000);
  function restart(n, release) {
    world.crash(n);
    world.machine(n).release = release;
    world.start(n);
    return world.machine(n).life;
  }
  return {
    ...scene,
    status,
    install(release, ...peers) {
      for (const n of peers) {
        restart(n, release);
        scene.until(
          `peer ${n} reports its release`,
          () => {
            const { version, liveness } = status().members[n - 1] ?? {};
            return (
              version === release.version && liveness === 'alive' && world.machine(n).life.peer.phase() === 'running'
            );
          },
          60_000,
        );
      }
    },
    refusal(n, release) {
      const life = restart(n, release);
      scene.until('it stops', () => life.stopped !== null, 60_000);
      return life.stopped;
    },
    level: (n = 1) => levelOf(world.machine(n).life.peer.state()),
    mode: (mode) => scene.call(1, 'POST', '/shoal/v1/upgrade', { mode }),
  };
}

function heldCluster() {
  const cluster = oldCluster();
  cluster.install(releases.current, 1);
  accepted(cluster.mode('hold'), 200);
  cluster.install(releases.current, 2, 3);
  return cluster;
}

test('the level waits for the operator, for a member that rolled back, and for one that is down', () => {
  const { install, level, mode, pass, status, until, world } = heldCluster();
  pass(5_000);
  assert.equal(status().upgrade, { level: 11, nextLevel: 12, mode: 'hold', waitingFor: [] });
  install(releases.previous, 3);
  assert.equal(
    status().members.map(({ version }) => version),
    ['0.12.0', '0.12.0', '0.11.0'],
  );
  assert.match(mode('now').object.message, "feature level 12 can't turn on: peer-3 runs 0.11.0");
  accepted(mode('soon'), 400);
  install(releases.current, 3);
  world.crash(2);
  accepted(mode('auto'), 200);
  pass(10_000);
  assert.equal(status().upgrade.waitingFor, [{ name: 'peer-2', reason: 'is unreachable' }]);
  world.start(2);
  until('level 12 everywhere', () => [1, 2, 3].every((n) => level(n) === 12), 20_000);
});

test('a release that does not fit is refused when it joins, opens its directory or connects', () => {
  const { install, level, mode, pass, refusal, status, until, world } = heldCluster();
  const putBack = world.machine(3).disk.backUp();
  accepted(mode('now'), 200);
  until('level 12', () => level() === 12, 5_000);
  pass(2_000);
  const tooOld = 'too old: the cluster is at feature level 12, and it supports up to 11';
  assert.match(refusal(4, releases.previous), tooOld);
  assert.match(refusal(4, { version: '0.13.0', minLevel: 13, maxLevel: 14 }), 'too new');
  assert.is(status().members.length, 3);
  assert.match(refusal(2, releases.previous), tooOld);
  install(releases.current, 2);
  world.crash(3);
  assert.ok(putBack());
  world.checker.restored(world.machine(3).id);
  assert.match(refusal(3, releases.previous), tooOld);
});

test('an old peer that was checked just before the level turned on is not admitted after it', () => {
  const { leader, level, mode, pass, status, until, world } = heldCluster();
  const asOf = status().applied,
    { id, name } = world.machine(4);
  accepted(mode('now'), 200);
  until('level 12', () => level() === 12, 5_000);
  const from = world.machines.find((machine) => machine !== leader()).id;
  function membersAfterAdmit(checkedAt) {
    const frame = encodeMessage({ kind: 'admit', member: { id, name, addresses: [], voter: false }, asOf: checkedAt });
    leader().life.peer.deliver({ type: 'message', from, frame });
    pass(2_000);
    return status().members.length;
  }
  assert.is(membersAfterAdmit(asOf), 3);
  assert.is(membersAfterAdmit(status().applied), 4);
});

test('a volume that was kept below level 12 becomes deleted data as soon as the level rises', () => {
  const { call, mode, pass, until } = heldCluster();
  const claims = '/api/v1/namespaces/default/persistentvolumeclaims';
  const pods = '/api/v1/namespaces/default/pods';
  const metadata = { name: 'data', annotations: { 'shoal.dev/keep-volume': 'true' } };
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  accepted(call(1, 'POST', claims, { metadata, spec }), 201);
  const containers = [{ name: 'db', image: 'shoal/db:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }];
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  accepted(call(1, 'POST', pods, { metadata: { name: 'db' }, spec: { containers, volumes } }), 201);
  until('the pod', () => (pass(500), isReady(call(1, 'GET', `${pods}/db`).object)), 30_000);
  accepted(call(1, 'DELETE', `${pods}/db`), 200);
  accepted(call(1, 'DELETE', `${claims}/data`), 200);
  const hoursLeft = () => (pass(500), call(1, 'GET', '/shoal/v1/volumes').object.deleted[0]?.hoursLeft);
  const volumeCount = () => call(1, 'GET', '/api/v1/persistentvolumes').object.items.length;
  until('a volume that is kept for a day', () => hoursLeft() === 24, 60_000);
  pass(2_000);
  assert.is(volumeCount(), 1);
  accepted(mode('now'), 200);
  until('data that is kept for a week, without its volume', () => hoursLeft() === 168 && volumeCount() === 0, 10_000);
});

test('finishing an upgrade does not report success while every Node still names the previous release', () => {
  const { world, status } = oldCluster();
  const hooks = { fresh: (next) => next(true), status };
  const answers = [];
  for (const release of [releases.previous, releases.current]) {
    const core = { state: world.machine(1).life.peer.state(), config: { release } };
    setUpgradeMode(core, hooks, 'now', (answer) => answers.push(answer.status));
  }
  assert.equal(answers, [200, 409]);
});

test.run();
