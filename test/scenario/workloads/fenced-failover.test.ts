// A StatefulSet with fenced failover, on a node that is cut off, killed or paused while its containers live on.
// The one-pod-per-ordinal check fails a scenario as soon as a pod starts while its predecessor runs.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { alwaysFencedAnnotation, fenceAnnotation } from '../../../cluster/objects/records/nodes/fencing.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { list } from '../../../cluster/state/query.ts';
import { driftPpmMax } from '../../../sim/world/ports/clock.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';

const sets = '/apis/apps/v1/namespaces/default/statefulsets',
  podPath = '/api/v1/namespaces/default/pods/db-0';
const forMs = 60_000;

function statefulSet(node, { seconds = '15', finalizers, terminationGracePeriodSeconds, ...spec } = {}) {
  const labels = { app: 'db' };
  const preference = {
    matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [`peer-${node}`] }],
  };
  const template = {
    metadata: { labels, finalizers, annotations: { [fenceAnnotation]: seconds } },
    spec: {
      affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } },
      containers: [{ name: 'db', image: 'shoal/db:1' }],
      terminationGracePeriodSeconds,
    },
  };
  return { metadata: { name: 'db' }, spec: { selector: { matchLabels: labels }, template, ...spec } };
}

/** Peer 1 leads. */
function begin(node, options, prepare = () => {}) {
  const scene = createScene(calmPlan(node, 3));
  prepare(scene.world.machine(node));
  scene.form();
  accepted(scene.call(1, 'POST', sets, statefulSet(node, options)), 201);
  scene.pass(4_000);
  const [
    {
      metadata: { uid },
      spec,
    },
  ] = scene.pods();
  assert.is(spec.nodeName, `peer-${node}`);
  const { containers, history } = scene.world.checker;
  return {
    ...scene,
    uid,
    running: () => containers.live().map(({ container }) => container.id),
    leases: () => list(history.state, resources.leases),
    replaced: (ms = 40_000) =>
      scene.until('a replacement', () => scene.pods().some((pod) => pod.metadata.uid !== uid && isReady(pod)), ms),
  };
}

const othersOf = (node) => [1, 2, 3].filter((other) => other !== node);
const faults = {
  'cut off': (node) => ({ kind: 'partition', a: [node], b: othersOf(node), direction: 'both', forMs }),
  killed: (node) => ({ kind: 'crash', peers: [node], forMs }),
  paused: (peer) => ({ kind: 'pause', peer, forMs }),
};

for (const [what, fault] of Object.entries(faults)) {
  for (const [role, node] of [
    ['the leader', 1],
    ['a follower', 2],
  ]) {
    test(`the pod moves when its peer, ${role}, is ${what}`, () => {
      const scene = begin(node);
      scene.strike({ ...fault(node), forMs: 30_000 });
      scene.pass(10_000);
      assert.is(scene.running().length, 1, 'it runs until the lease expires');
      scene.replaced(20_000);
      scene.pass(10_000);
      scene.settle();
      assert.equal([scene.running().length, scene.leases().length], [1, 1]);
    });
  }
}

test('a new leader does not start the wait again', () => {
  const scene = begin(1);
  scene.strike(faults['cut off'](1));
  scene.until('the failover', () => scene.pods()[0]?.metadata.uid !== scene.uid, 22_100);
});

test('there is no overlap between the slowest node clock and the fastest leader clock', () => {
  const scene = begin(2, { seconds: '30' });
  scene.strike({ kind: 'clock-rate', peer: 1, driftPpm: driftPpmMax, forMs });
  scene.strike({ kind: 'clock-rate', peer: 2, driftPpm: -driftPpmMax, forMs });
  scene.pass(8_000);
  scene.strike({ kind: 'clock-jump', peer: 1, skewMs: 3_600_000, forMs });
  scene.strike(faults.killed(2));
  scene.replaced();
});

test('deleting a pod that has no grace period still waits for its lease', () => {
  const scene = begin(2, { terminationGracePeriodSeconds: 0 });
  scene.strike(faults['cut off'](2));
  accepted(scene.call(1, 'DELETE', podPath), 200);
  scene.pass(10_000);
  assert.is(scene.pods()[0].metadata.uid, scene.uid);
  scene.replaced();
});

test('a start that reaches the engine after the failover fails', () => {
  const scene = begin(2),
    { host } = scene.world.machine(2);
  host.exit(scene.running()[0], 1);
  const created = () => host.inspect().containers.find(({ state }) => state === 'created');
  scene.until('the next container', () => created() !== undefined, 5_000);
  const { id } = created();
  scene.pass(20);
  scene.strike(faults.killed(2));
  scene.replaced();
  const events = [];
  host.attach(({ type }) => events.push(type)).call('late', { call: 'start-container', id });
  scene.pass(1_000);
  assert.ok(events.includes('runtime-failed'));
});

test('a peer that restarts within the lease keeps its container', () => {
  const scene = begin(1),
    before = scene.running();
  scene.strike({ ...faults.killed(1), forMs: 6_000 });
  scene.pass(30_000);
  assert.equal(scene.running(), before);
});

test('without a quorum the pod stops, stays down across a restart, and then resumes in place', () => {
  const scene = begin(2);
  scene.strike({ kind: 'crash', peers: othersOf(2), forMs: 45_000 });
  scene.pass(16_000);
  assert.equal(scene.running(), []);
  scene.strike({ ...faults.killed(2), forMs: 1_000 });
  scene.pass(28_000);
  assert.equal(scene.running(), []);
  scene.settle();
  assert.equal([scene.pods()[0].metadata.uid, scene.running().length], [scene.uid, 1]);
});

test('a pod on a local volume has no lease and keeps running', () => {
  const claim = {
    storageClassName: 'local',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
  };
  const scene = begin(2, { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }] });
  const [before] = scene.running();
  scene.strike(faults['cut off'](2));
  scene.pass(30_000);
  assert.equal([scene.running(), scene.leases(), scene.pods()[0].metadata.uid], [[before], [], scene.uid]);
});

const withoutWatchdog = ({ watchdog }) => {
  watchdog.open = () => undefined;
};

test('a pod whose node never took a lease does not start, and moves when the node fails', () => {
  const scene = begin(2, {}, withoutWatchdog);
  scene.pass(4_000);
  assert.match(scene.pods()[0].status.containerStatuses[0].state.waiting.message, 'this node has no watchdog');
  scene.strike(faults.killed(2));
  scene.replaced();
});

test('a pod that an older release may be running without a lease is not failed over', () => {
  const scene = begin(2, {}, withoutWatchdog);
  accepted(scene.call(1, 'PATCH', podPath, { metadata: { annotations: { [alwaysFencedAnnotation]: null } } }), 200);
  scene.strike(faults.killed(2));
  scene.pass(35_000);
  assert.equal([scene.leases(), scene.pods()[0].metadata.uid], [[], scene.uid]);
});

test('deleting the Node does not cut the lease short', () => {
  const scene = begin(2);
  scene.strike(faults.killed(2));
  accepted(scene.call(1, 'DELETE', '/api/v1/nodes/peer-2'), 200);
  scene.replaced();
  assert.is(scene.running().length, 1);
});

test('a pod that a finalizer holds is marked as failed, and does not start again', () => {
  const scene = begin(2, { finalizers: ['example.com/hold'] });
  scene.strike({ ...faults.paused(2), forMs: 25_000 });
  scene.pass(35_000);
  assert.equal([scene.pods()[0].status.phase, scene.running(), scene.leases()], ['Failed', [], []]);
  accepted(scene.call(1, 'PATCH', podPath, { metadata: { finalizers: null } }), 200);
  scene.replaced();
});

test('the API rejects a wrong or misplaced annotation', () => {
  const scene = begin(2),
    metadata = { annotations: { [fenceAnnotation]: '20' } };
  const messageOf = (...request) => scene.call(1, ...request).object.message;
  for (const seconds of ['', 'true', '15s', '9', '3601', '1e2', '-15']) {
    assert.match(messageOf('PATCH', `${sets}/db`, statefulSet(2, { seconds })), 'seconds from 10 to 3600');
  }
  assert.match(messageOf('PATCH', podPath, { metadata }), 'is immutable');
  assert.match(messageOf('PATCH', `${sets}/db`, { metadata }), 'only be set in the pod template');
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 0)), 201);
  assert.match(messageOf('PATCH', `${deploymentsPath}/web`, { spec: { template: { metadata } } }), 'of a StatefulSet');
});

test.run();
