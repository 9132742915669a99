// Two servers and a witness keep a database going, and the world's checks fail a test that loses a synced write.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { goodLink } from '../../../sim/world/ports/network/conditions.ts';
import { accepted, configMap, configMapsPath, deployment, deploymentsPath, isReady } from '../world.ts';
import { cluster, database } from './replicated.ts';

const plan = { witnessPeer: 3 };
const statusOf = (scene, peer) => scene.call(peer, 'GET', '/shoal/v1/status').object;
const messageOf = (scene, peer, wanted) =>
  statusOf(scene, peer).problems.find(({ reason }) => reason === wanted)?.message;
const votersOf = (scene) =>
  scene
    .leader()
    ?.life.peer.log()
    .members.filter(({ voter }) => voter)
    .map(({ name }) => name)
    .join();

test('a volume waits for the server that alone has its latest writes, and the status names it', () => {
  const scene = database({ plan, node: 1 });
  const { world } = scene;
  scene.healthy();
  assert.equal([scene.inSync(), scene.record().requiredCopies], [['peer-1', 'peer-2'], 1]);
  const { survival, problems } = statusOf(scene, 1);
  const reasons = problems.map(({ reason }) => reason);
  assert.equal([survival.verdict, survival.caveats.length, reasons], ['yes', 2, ['NoBackupSchedule']]);

  world.crash(1, true);
  scene.until('the other server', () => scene.record().attachment?.node === 'peer-2', 20_000);
  scene.writes();
  assert.match(messageOf(scene, 2, 'VolumeDegraded'), 'New writes are only on peer-2');

  // Only the witness has the current log now.
  world.crash(2, true);
  const acknowledged = scene.acknowledged();
  world.start(1);
  scene.until('a server to take over from the witness', () => scene.leader()?.number === 1, 10_000);
  scene.pass(40_000);
  assert.match(messageOf(scene, 1, 'VolumeUnavailable'), 'It waits for peer-2, which alone has its latest writes.');
  assert.equal([scene.inSync(), scene.acknowledged(), scene.pods().some(isReady)], [['peer-2'], acknowledged, false]);

  world.start(2);
  scene.writes(60_000);
  scene.healthy();
  assert.equal(
    [scene.inSync(), scene.files()],
    [
      ['peer-1', 'peer-2'],
      [1, 1, 0],
    ],
  );
});

test('a witness gets no daemon, refuses a pod that names it, and keeps its label', () => {
  const scene = cluster({ plan });
  const { spec } = deployment('agent', 1);
  const template = { ...spec.template, spec: { ...spec.template.spec, tolerations: [{ operator: 'Exists' }] } };
  const daemons = { metadata: { name: 'agent' }, spec: { selector: spec.selector, template } };
  accepted(scene.call(1, 'POST', '/apis/apps/v1/namespaces/default/daemonsets', daemons), 201);
  const pods = '/api/v1/namespaces/default/pods';
  accepted(
    scene.call(1, 'POST', pods, { metadata: { name: 'named' }, spec: { ...template.spec, nodeName: 'peer-3' } }),
    201,
  );
  const nodeSelector = { 'kubernetes.io/hostname': 'peer-3' };
  accepted(
    scene.call(1, 'POST', pods, { metadata: { name: 'selecting' }, spec: { ...template.spec, nodeSelector } }),
    201,
  );
  const pinned = deployment('pinned', 1);
  pinned.spec.template.spec.nodeName = 'peer-3';
  accepted(scene.call(1, 'POST', deploymentsPath, pinned), 201);
  scene.pass(5_000);
  assert.match(JSON.stringify(scene.call(1, 'GET', `${deploymentsPath}/pinned`).object.status), 'which is a witness');
  const [first, second, named, selecting, ...others] = scene.pods();
  assert.equal([[first.spec.nodeName, second.spec.nodeName].sort(), others], [['peer-1', 'peer-2'], []]);
  assert.equal([named.status.phase, named.status.reason], ['Failed', 'NodeIsWitness']);
  assert.match(selecting.status.conditions[0].message, '1 node(s) were witnesses');

  const label = (node, value) =>
    scene.call(1, 'PATCH', `/api/v1/nodes/${node}`, { metadata: { labels: { 'shoal.dev/witness': value } } });
  accepted(label('peer-3', null), 422);
  accepted(label('peer-2', 'true'), 422);
});

test('no commit waits for a slow witness, even when the leader changes', () => {
  const scene = cluster({ plan });
  scene.strike({ kind: 'slow-disk', peer: 3, conditions: { syncMsMin: 200, syncMsMax: 200 }, forMs: 60_000 });
  scene.world.retire(1);
  scene.until('the other server to lead', () => scene.leader()?.number === 2, 2_000);
  scene.until('the first server', () => scene.world.machine(1).life?.peer.phase() === 'running', 10_000);
  scene.pass(1_000);
  const startMs = scene.nowMs();
  for (let count = 0; count < 10; count++) accepted(scene.call(2, 'POST', configMapsPath, configMap(`c${count}`)), 201);
  assert.ok(scene.nowMs() - startMs < 1_000, 'ten commits took as long as five writes of the witness');
});

test('no address moves when a witness returns with its suspicions', () => {
  const scene = cluster({ plan });
  const { lan } = scene.world;
  const settings = '/api/v1/namespaces/kube-system/configmaps/shoal-network';
  accepted(scene.call(1, 'PATCH', settings, { data: { virtualIP: '10.0.199.1' } }), 200);
  scene.pass(6_000);
  const held = () => ['peer-1', 'peer-2'].map((name) => lan.heldBy(name).length);
  const before = held();
  const links = [1, 2].flatMap((server) => [
    [server, 3],
    [3, server],
  ]);
  const conditions = { ...goodLink, delayMsMin: 30, delayMsMax: 30 };
  scene.strike({ kind: 'links', links, conditions, forMs: 60_000 });
  for (const fault of [
    { kind: 'clog', links, forMs: 12_000 },
    { kind: 'partition', a: [3], b: [1, 2], direction: 'both', forMs: 4_000 },
  ]) {
    scene.strike(fault);
    for (let ms = 0; ms < fault.forMs + 10_000; ms += 10) {
      scene.pass(10);
      assert.equal(held(), before, `${ms} ms after the ${fault.kind} began`);
    }
  }
  assert.equal([statusOf(scene, 3).problems, statusOf(scene, 3).probesPaths], [[], false]);
});

test('servers vote before a witness, which stands in for one that is lost', () => {
  const scene = cluster({ peers: 4, plan: { witnessPeer: 2 } });
  scene.until('the servers', () => votersOf(scene) === 'peer-1,peer-3,peer-4', 10_000);
  scene.world.crash(4);
  scene.until('the witness', () => votersOf(scene) === 'peer-1,peer-2,peer-3', 60_000);
  scene.world.start(4);
  scene.until('the servers again', () => votersOf(scene) === 'peer-1,peer-3,peer-4', 30_000);
});

test('when a server is replaced, the other votes alone meanwhile, and the volume keeps its minimum', () => {
  const scene = database({ plan, node: 2 });
  scene.healthy();
  scene.strike({ kind: 'replace', peer: 1, name: 'other', forMs: 30_000 });
  scene.until('one voter', () => votersOf(scene) === 'peer-2', 30_000);
  const refusal = scene.call(3, 'POST', '/shoal/v1/leave', { name: 'peer-2', force: true });
  assert.match(refusal.object.message, 'it is the last server');
  scene.until('the new server', () => scene.inSync().length === 2 && votersOf(scene)?.split(',').length === 3, 90_000);
  scene.writes();
  assert.equal([scene.health(), scene.record().requiredCopies], ['Healthy', 1]);
});

test('a volume needs two copies if its class says so, or if a third server is only cordoned', () => {
  const prepare = (scene) => {
    const strict = {
      metadata: { name: 'strict' },
      provisioner: 'replicated.shoal.dev',
      parameters: { minCopies: '2' },
    };
    const body = { ...strict, volumeBindingMode: 'WaitForFirstConsumer' };
    accepted(scene.call(1, 'POST', '/apis/storage.k8s.io/v1/storageclasses', body), 201);
  };
  const strict = database({ plan, prepare, className: 'strict' });
  strict.healthy();
  assert.is(strict.record().requiredCopies, 2);
  assert.equal(
    statusOf(strict, 1).survival.exceptions.map(({ isChosen }) => isChosen),
    [true, true],
  );

  const cordon = (scene) =>
    accepted(scene.call(1, 'PATCH', '/api/v1/nodes/peer-3', { spec: { unschedulable: true } }), 200);
  const three = database({ prepare: cordon });
  assert.equal([three.record().wantedCopies, three.record().requiredCopies], [3, 2]);
});

test.run();
