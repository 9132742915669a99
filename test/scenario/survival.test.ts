// What depends on a node, when the status says "survives", and what `shoal leave` refuses.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { workloadsOf } from '../../actors/member/serving/dashboard/workloads.ts';
import { statusFor } from '../../actors/member/serving/routes/cluster/observers.ts';
import { describeRedundancy } from '../../runtime/cli/redundancy.ts';
import { claims, claimSpec, cluster, database, sets, workload } from './volumes/replicated.ts';
import { accepted, deployment, deploymentsPath, isReady } from './world.ts';
import { dependenciesOf } from '../../actors/member/dependencies/dependencies.ts';
import { storage, volumeKey } from '../../cluster/objects/kinds/storage.ts';
import { place } from '../../cluster/state/indexes.ts';
import { list } from '../../cluster/state/query.ts';
import { operatorDatabase } from './operator-database.ts';
import { contentsOf } from '../../cluster/state/state.ts';

const statusOf = (scene) => scene.call(1, 'GET', '/shoal/v1/status').object;
const alarms = (scene) =>
  statusOf(scene).problems.flatMap(({ reason, subject }) =>
    reason === 'NoBackupSchedule' ? [] : `${reason} ${subject}`,
  );
const dependingOn = (scene, node) =>
  scene.call(1, 'GET', `/shoal/v1/dependencies/${node}`).object.items.map(({ kind, subject }) => `${kind} ${subject}`);
const leave = (scene, name, consent) => scene.call(1, 'POST', '/shoal/v1/leave', { name, ...consent });

function run(scene, path, object) {
  const ready = () => scene.pods().filter(isReady).length;
  const goal = ready() + (object.spec.replicas ?? 1);
  accepted(scene.call(1, 'POST', path, object), 201);
  scene.until('its pods are ready', () => ready() === goal, 30_000);
  scene.pass(2_000);
}

function withLocalClaim(storageClassName) {
  const scene = cluster();
  // Without a class, it stays local only if it can't be replicated.
  for (const { engine } of scene.world.machines) engine.diskBytes = 2 ** 30;
  const claim = { metadata: { name: 'data' }, spec: { ...claimSpec(), storageClassName } };
  accepted(scene.call(1, 'POST', claims, claim), 201);
  const spec = workload(2, [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }]);
  run(scene, deploymentsPath, { metadata: { name: 'db' }, spec });
  return scene;
}

test('a claim that is local by default is an exception and an alarm, until its owner accepts that', () => {
  const scene = withLocalClaim();
  const status = statusOf(scene);
  assert.equal([status.survives, status.survival.verdict], [1, 'no']);
  assert.match(
    describeRedundancy(status),
    /only copy on peer-2, because the disks had no room for its copies. .*`shoal volume move data -n default`/,
  );
  assert.not.match(describeRedundancy(status), 'survives');
  assert.equal(alarms(scene), ['SinglePointOfFailure claim/default/data']);
  assert.equal([dependingOn(scene, 'peer-2'), dependingOn(scene, 'peer-3')], [['local-data claim/default/data'], []]);
  const { survival } = statusFor(scene.state(), { name: 'ada', groups: [] }, status);
  assert.equal([survival.verdict, survival.exceptions, survival.omitted], ['no', [], 1]);

  const annotations = { 'shoal.dev/single-copy': 'true' };
  accepted(scene.call(1, 'PATCH', `${claims}/data`, { metadata: { annotations } }), 200);
  assert.equal(alarms(scene), []);
  assert.match(describeRedundancy(statusOf(scene)), 'By choice: The claim default/data');
});

test('a node, alive or dead, leaves with the only copy of a claim only when forced', () => {
  const scene = withLocalClaim('local');
  assert.equal(alarms(scene), []);
  assert.match(leave(scene, 'peer-2').object.message, 'cannot leave: it holds the only copy of claim default/data');
  scene.world.crash(2, true);
  scene.pass(15_000);
  accepted(leave(scene, 'peer-2'), 409);
  const { message } = leave(scene, 'peer-2', { force: true }).object;
  assert.is(message, 'peer-2 leaves the cluster with the only copy of claim default/data');
});

test('a host path that is in use, and a volume that waits for a new claim, are only copies too', () => {
  const scene = withLocalClaim('local');
  const [volume] = list(scene.state(), storage.volumes);
  function subjectsWith(spec) {
    const state = { ...contentsOf(scene.state()) };
    place(state, volumeKey(volume.metadata.name), { ...volume, spec });
    return dependenciesOf({ state, members: [] }, 'peer-2').map(({ kind, subject }) => `${kind} ${subject}`);
  }
  const { claimRef, ...unbound } = volume.spec;
  assert.equal(subjectsWith({ claimRef, hostPath: { path: '/srv' } }), ['local-data claim/default/data']);
  assert.equal(subjectsWith(unbound), [`local-data volume/${volume.metadata.name}`]);
});

test("files outside claims are named, and keep a node from leaving unless they are a guess or the system's", () => {
  const scene = cluster();
  const pinned = { nodeSelector: { 'kubernetes.io/hostname': 'peer-2' } };
  const cases = [
    ['media', { hostPath: { path: '/mnt/photos' } }, 'local-data'],
    ['stopped', { hostPath: { path: '/mnt/photos' } }, 'local-data', 0, pinned],
    ['postgres', { emptyDir: {} }, 'local-data'],
    ['uploads', { emptyDir: {} }, 'pod'],
    ['cache', { emptyDir: {} }],
    ['clock', { hostPath: { path: '/etc/localtime' } }],
  ];
  for (const [name, source, kind, replicas = 1, placement] of cases) {
    const { metadata, spec } = deployment(name, replicas, 1);
    Object.assign(spec.template.spec, placement, { volumes: [{ name, ...source }] });
    Object.assign(spec.template.spec.containers[0], { image: `${name}:1`, volumeMounts: [{ name, mountPath: '/x' }] });
    run(scene, deploymentsPath, { metadata, spec });
    const { exceptions } = statusOf(scene).survival;
    assert.equal([exceptions.map((each) => each.kind), alarms(scene)], [kind ? [kind] : [], []], name);
    if (kind === 'local-data')
      assert.match(
        leave(scene, exceptions[0].node).object.message,
        `cannot leave: Deployment default/${name} keeps files`,
      );
    const annotations = { 'shoal.dev/local-data': 'disposable' };
    accepted(scene.call(1, 'PATCH', `${deploymentsPath}/${name}`, { metadata: { annotations } }), 200);
  }
});

test('a replicated database survives on three nodes, and on two the way out is to lower its minimum', () => {
  const scene = database();
  scene.healthy();
  scene.pass(2_000);
  assert.is(describeRedundancy(statusOf(scene)), 'The cluster survives the failure of any one node.');
  scene.world.crash(3, true);
  scene.pass(15_000);
  assert.equal(dependingOn(scene, 'peer-1'), ['min-copies claim/default/data-db-0', 'vote cluster']);
  accepted(leave(scene, 'peer-3'), 202);
  scene.pass(5_000);
  assert.match(leave(scene, 'peer-2').object.message, /--lower-min-copies or `kubectl annotate .*min-copies=1`/);
});

test('pods that fit nowhere else are an alarm, and pods that stay by their own definition are only listed', () => {
  const scene = cluster();
  const cpu = scene.call(1, 'GET', '/api/v1/nodes/peer-1').object.status.allocatable.cpu;
  const milli = cpu.endsWith('m') ? parseInt(cpu) : cpu * 1000;
  run(scene, deploymentsPath, deployment('large', 1, milli * 0.6));
  assert.is(statusOf(scene).survival.verdict, 'yes');
  run(scene, deploymentsPath, deployment('pair', 2, milli * 0.6));
  assert.match(statusOf(scene).problems[0].message, /fits on no other node .*2 Insufficient cpu/);

  const cases = {
    tied: [{ nodeSelector: { 'kubernetes.io/hostname': 'peer-1' } }, 'is tied'],
    named: [{ nodeName: 'peer-1' }, 'is tied'],
    patient: [{ tolerations: [{ operator: 'Exists' }] }, 'tolerates an unreachable node'],
    unfenced: [{}, 'known to have stopped', sets],
  };
  for (const [name, [more, why, path = deploymentsPath]] of Object.entries(cases)) {
    const { metadata, spec } = deployment(name, 1, 1);
    Object.assign(spec.template.spec, more);
    run(scene, path, { metadata, spec });
    assert.match(statusOf(scene).survival.exceptions.find(({ subject }) => subject.endsWith(name)).message, why);
  }
  assert.equal(alarms(scene), ['SinglePointOfFailure deployment/default/large']);

  const annotations = { 'shoal.dev/needs-replicas': 'majority' };
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/pair`, { metadata: { annotations } }), 200);
  scene.pass(1_000);
  assert.is(alarms(scene).filter((alarm) => alarm.endsWith('/pair')).length, 1);
});

test("an operator's database on local claims is not reported as a problem, and counts as surviving a node failure once needs-replicas is set", () => {
  const scene = cluster();
  const database = operatorDatabase(scene);
  database.untilReady(3);
  scene.pass(2_000);
  const { exceptions } = statusOf(scene).survival;
  assert.equal([alarms(scene), exceptions.map(({ isChosen }) => isChosen)], [[], [true, true, true]]);

  const annotations = { 'shoal.dev/needs-replicas': 'majority' };
  accepted(scene.call(1, 'PATCH', database.path, { metadata: { annotations } }), 200);
  assert.is(statusOf(scene).survival.verdict, 'yes');
  assert.match(leave(scene, 'peer-2').object.message, 'it holds the only copy of claim default/orders-2');

  database.remove(3);
  assert.equal([statusOf(scene).survival.verdict, alarms(scene)], ['no', []]);
});

test("an operator's database is reported as down if too few of its pods are ready, but not if it has no pods", () => {
  const scene = cluster();
  const database = operatorDatabase(scene, { needs: '2' });
  const outages = () => alarms(scene).filter((alarm) => alarm.endsWith('database/default/orders'));
  function replace(replica, options) {
    database.remove(replica);
    database.create(replica, options);
  }
  database.untilReady(3);
  replace(1, { isBroken: true });
  replace(2, { isBroken: true });
  assert.equal(outages(), []);
  scene.pass(61_000);
  assert.equal(outages(), ['TooFewReadyPods database/default/orders']);
  const [shown] = workloadsOf(scene.state(), 'default', () => true).applications;
  assert.equal([shown.id, shown.needed], ['default/Database/orders', 2]);

  database.remove(3);
  assert.equal(outages(), ['NoReadyPod database/default/orders']);
  database.remove(2);
  database.remove(1);
  assert.equal(outages(), []);
});

test.run();
