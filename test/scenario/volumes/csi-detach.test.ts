// A CSI volume leaves a node only once that node has unstaged it, or an operator has said that the node is off. A
// driver that hangs holds up its own pods and no others.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { csiCluster, driver, storageApi } from './csi.ts';
import { accepted, isReady } from '../world.ts';

function withDatabase(options) {
  const scene = csiCluster(options);
  scene.claim('data');
  scene.run('old', 2, 'data');
  scene.ready('old');
  scene.calls();
  return scene;
}

function replace(scene) {
  scene.remove('old', true);
  scene.run('new', 3, 'data');
}

function expectHeld(scene, ms) {
  scene.pass(ms);
  assert.equal(scene.attachedTo(), ['peer-2']);
  assert.is(scene.pod('new').status.phase, 'Pending');
}

function powerOff(scene) {
  scene.csi.node('peer-2').powerOff();
  scene.strike({ kind: 'power', peers: [2], forMs: 3_600_000 });
}

test('a volume is held for a node that is cut off, however long, and moves once that node has unstaged it', () => {
  const scene = withDatabase();
  scene.strike({ kind: 'partition', a: [2], b: [1, 3], direction: 'both', forMs: 420_000 });
  scene.pass(5_000);
  replace(scene);
  // Longer than the six minutes after which Kubernetes detaches by force.
  expectHeld(scene, 400_000);
  assert.match(
    scene.events(),
    /new FailedAttachVolume: Multi-Attach error .*`kubectl taint node peer-2 node.kubernetes.io\/out-of-service/,
  );
  scene.ready('new', 60_000);
  assert.equal(scene.calls(), [
    'peer-2 unmount published',
    'peer-2 unmount staged',
    'peer-3 mount staged',
    'peer-3 mount published',
  ]);
  assert.equal(scene.attachedTo(), ['peer-3']);
});

test('the out-of-service taint frees the volume of a node that is off', () => {
  const scene = withDatabase();
  powerOff(scene);
  replace(scene);
  expectHeld(scene, 60_000);
  const {
    spec: { taints },
  } = scene.call('GET', '/api/v1/nodes/peer-2').object;
  scene.patch('/api/v1/nodes/peer-2', {
    spec: { taints: [...taints, { key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }] },
  });
  scene.ready('new');
  assert.is(scene.call('GET', '/api/v1/nodes/peer-2').object.status.volumesAttached, undefined);
});

for (const workers of [0, 2])
  test(`deleting the Node of a ${workers ? 'worker' : 'member'} does not free its volume, and leaving does`, () => {
    const scene = withDatabase({ workers });
    powerOff(scene);
    scene.pass(10_000);
    accepted(scene.call('DELETE', '/api/v1/nodes/peer-2'), 200);
    scene.run('new', 3, 'data');
    expectHeld(scene, 30_000);
    assert.match(scene.events(), 'run `shoal leave peer-2`');
    scene.world.machine(2).leaves = true;
    accepted(scene.call('POST', '/shoal/v1/leave', { name: 'peer-2' }), 202);
    scene.ready('new', 20_000);
  });

test('a Node that is created again keeps its volume until the peer has unstaged it', () => {
  const scene = withDatabase();
  scene.csi.node('peer-2').behave(driver, 'refuses');
  accepted(scene.call('DELETE', '/api/v1/nodes/peer-2'), 200);
  scene.run('new', 3, 'data');
  scene.strike({ kind: 'crash', peers: [2], forMs: 1_000 });
  expectHeld(scene, 30_000);
  assert.is(scene.call('GET', '/api/v1/nodes/peer-2').status, 200);
  scene.csi.node('peer-2').behave(driver, 'works');
  scene.ready('new', 60_000);
});

test('a hung driver keeps its own pods waiting and its volumes attached, and no other pod waits', () => {
  const scene = withDatabase(),
    node = scene.csi.node('peer-2'),
    other = 'files.example.com';
  scene.create(`${storageApi}/csidrivers`, { metadata: { name: other }, spec: { attachRequired: false } });
  node.register({ name: other });
  node.behave(driver, 'hangs');
  scene.claim('stuck');
  scene.claim('share', { source: { driver: other } });
  scene.run('stuck', 2, 'stuck');
  scene.remove('old');
  scene.run('new', 3, 'data');
  scene.pass(20_000);
  assert.match(
    scene.events(),
    `stuck FailedMount: MountVolume.SetUp failed for volume "data" : the CSI driver ${driver} has not responded`,
  );

  for (const [name, volume] of [
    ['plain', { emptyDir: {} }],
    ['shared', 'share'],
  ]) {
    scene.run(name, 2, volume);
    scene.ready(name, 3_000);
    scene.remove(name);
    scene.gone(name, 3_000);
  }
  scene.pass(130_000);
  assert.ok(scene.pod('old').metadata.deletionTimestamp);
  assert.match(scene.events(), /old FailedUnmount: .*DeadlineExceeded/);
  assert.equal(scene.attachedTo(), ['peer-2', 'peer-2']);

  node.behave(driver, 'works');
  scene.ready('new', 150_000);
  scene.ready('stuck', 30_000);
  assert.is(scene.pod('old'), undefined);
});

test('a mount outlives the peer and the driver, and a container restarts without either driver or quorum', () => {
  const scene = withDatabase(),
    node = scene.csi.node('peer-2');
  node.unregister(driver);
  scene.pass(3_000);
  scene.strike({ kind: 'crash', peers: [2], forMs: 1_000 });
  scene.strike({ kind: 'partition', a: [2], b: [1, 3], direction: 'both', forMs: 40_000 });
  scene.pass(20_000);
  const running = () => scene.world.checker.containers.live().map(({ container }) => container.id),
    [before] = running();
  scene.strike({ kind: 'containers', peer: 2, oneIn: 1, how: 'exit', forMs: 0 });
  scene.until('a new container', () => running().length === 1 && running()[0] !== before, 15_000);
  scene.pass(10_000);
  scene.ready('old', 40_000);
  assert.equal(scene.calls(), []);

  scene.remove('old');
  scene.pass(10_000);
  assert.ok(scene.pod('old'));
  node.register({ name: driver });
  scene.until('no attachment', () => scene.attachedTo().length === 0, 2_000);
  assert.equal(node.mounts(), []);
});

test('after a power cut the volume is staged and published again before the pod starts', () => {
  const scene = withDatabase();
  scene.csi.node('peer-2').powerOff();
  scene.strike({ kind: 'power', peers: [2], forMs: 2_000 });
  scene.until(
    'a restart',
    () => scene.pod('old').status.containerStatuses[0].restartCount === 1 && isReady(scene.pod('old')),
    60_000,
  );
  assert.equal(scene.calls(), ['peer-2 mount staged', 'peer-2 mount published']);
});

test('a pod that was deleted by force while the peer was down is unpublished when it returns', () => {
  const scene = withDatabase();
  scene.strike({ kind: 'crash', peers: [2], forMs: 5_000 });
  replace(scene);
  scene.ready('new', 60_000);
  assert.equal(scene.csi.node('peer-2').mounts(), []);
});

test.run();
