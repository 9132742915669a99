// The whole leader replaces the pods of a third of its nodes, with a log that commits only so many operations a second.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { reconcileSlices } from '../../../../../actors/leader/controllers/endpoints/endpointslice.ts';
import { reconcileReplicaSet } from '../../../../../actors/leader/controllers/replicaset.ts';
import { failoverLimits } from '../../../../../cluster/limits/failover.ts';
import { isReady } from '../../../../../cluster/objects/conditions.ts';
import { deleteOp, keyOf, resources } from '../../../../../cluster/objects/objects.ts';
import { isReplaced } from '../../../../../cluster/objects/records/applications/outages.ts';
import { alwaysFencedAnnotation, fenceAnnotation } from '../../../../../cluster/objects/records/nodes/fencing.ts';
import { thisRelease } from '../../../../../cluster/release.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import { contentsOf, createState, stateOf } from '../../../../../cluster/state/state.ts';
import { addNode, createAll, createWorld, setReady } from '../leader-world.ts';

const lostNodes = ['peer-5', 'peer-6'];
const { evictionBurst } = failoverLimits;

function application(name, replicas, { annotations, priorityClassName } = {}) {
  const labels = { app: name };
  const containers = [{ name: 'main', image: `example/${name}:1` }];
  const template = { metadata: { labels, annotations }, spec: { containers, priorityClassName } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec };
}

/** Evictions of equal urgency go by name, so the names that begin with z would come last. */
const objects = [
  ...Array.from({ length: 15 }, (_, at) => application(`app-${at}`, 60)),
  application('z-urgent', 6, { priorityClassName: 'system-cluster-critical' }),
  application('z-fenced', 6, { annotations: { [fenceAnnotation]: '15', [alwaysFencedAnnotation]: 'true' } }),
  ...['app-0', 'z-fenced'].map((name) => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name },
    spec: { selector: { app: name }, ports: [{ port: 80 }] },
  })),
];

/** Its kubelets start a pod a second after it is bound, if `starts` says so. All pods are on the nodes that will be lost. */
function runningCluster(starts) {
  const world = createWorld(stateOf({ ...contentsOf(createState()), level: thisRelease.maxLevel }));
  function kubelet(key) {
    const pod = get(world.state, key);
    if (pod === null || world.services.liveness(pod.spec.nodeName.replace('peer', 'id')).status !== 'alive') return;
    if (pod.metadata.deletionTimestamp !== undefined) world.write([deleteOp(resources.pods, pod)]);
    else if (pod.status.phase === 'Pending' && starts()) setReady(world, pod, true);
  }
  world.listen((changes) => {
    for (const { key, object } of changes) {
      if (object.kind === 'Pod' && object.spec.nodeName) world.services.clock.setTimeout(() => kubelet(key), 1_000);
    }
  });
  for (const number of [5, 6]) addNode(world, number, { pods: '500' });
  world.lead();
  world.run(500);
  assert.is(createAll(world, objects), '');
  world.run(3_000);
  for (const number of [1, 2, 3, 4]) addNode(world, number, { pods: '500' });
  return world;
}

function throttle({ services }, opsPerSecond) {
  const { submit } = services;
  let freeAtMs = 0;
  services.submit = (ops, fence, done) => {
    freeAtMs = Math.max(freeAtMs, services.nowMs()) + (1_000 * ops.length) / opsPerSecond;
    services.clock.setTimeout(() => submit(ops, fence, done), freeAtMs - services.nowMs());
  };
}

function loseThird({ opsPerSecond, replacementsStart = true }) {
  let starts = true;
  const world = runningCluster(() => starts);
  starts = replacementsStart;
  const lost = list(world.state, resources.pods).filter(({ spec }) => lostNodes.includes(spec.nodeName));
  const isEvicted = (pod) => isReplaced(pod) || pod.metadata.deletionTimestamp !== undefined;
  const story = [];
  const tell = (what, { metadata }) => story.push({ what, app: metadata.labels.app, atMs: world.nowMs() });
  let atFirstEviction;
  world.listen((changes) => {
    for (const { object, previous } of changes) {
      if (object.kind !== 'Pod' || previous === null) continue;
      if (isEvicted(object) && !isEvicted(previous)) tell('evicted', object);
      if (isReady(object) && !isReady(previous)) tell('ready', object);
      if (story.length > 0) atFirstEviction ??= stateOf(contentsOf(world.state));
    }
  });
  throttle(world, opsPerSecond);
  world.lead();
  world.run(2_000);
  for (const node of lostNodes) world.setLiveness(node.replace('peer', 'id'), 'dead');
  world.run(45_000);
  return { lost: lost.length, story, evictions: story.filter(({ what }) => what === 'evicted'), atFirstEviction };
}

let slow;
const inBacklog = () => (slow ??= loseThird({ opsPerSecond: 200 }));

test('in a backlog, replacements finish before more pods are evicted, until all are back', () => {
  const { lost, story } = inBacklog();
  let underWay = 0;
  let most = 0;
  for (const { what } of story) {
    underWay += what === 'evicted' ? 1 : -1;
    most = Math.max(most, underWay);
  }
  assert.equal([story.length, underWay], [2 * lost, 0]);
  assert.ok(most < 1.5 * evictionBurst && lost > 3 * evictionBurst, `${most} of ${lost} were under way at once`);
});

test('fenced pods, high priorities and last replicas do not wait for the backlog', () => {
  const { lost, evictions } = inBacklog();
  const early = evictions.slice(0, lost / 2).map(({ app }) => app);
  for (const app of ['z-fenced', 'z-urgent']) assert.is(early.filter((each) => each === app).length, 6, app);
  assert.is(new Set(early).size, 17, 'each application has lost all of its replicas, and gets one back early');
});

test('the ReplicaSet and the Service of fenced pods never rest', () => {
  const { atFirstEviction: state } = inBacklog();
  const context = { nowWallMs: 0, newUid: () => 'uid', suffix: () => 'abcde', refusal: null };
  const rests = (app) =>
    [
      [resources.replicaSets, reconcileReplicaSet],
      [resources.services, reconcileSlices],
    ].map(([resource, reconcile]) => {
      const object = list(state, resource).find(({ metadata }) => metadata.name.startsWith(app));
      return reconcile(state, keyOf(resource, object), context).isPaced;
    });
  assert.equal(
    [rests('app-0'), rests('z-fenced')],
    [
      [true, true],
      [false, false],
    ],
  );
});

test('replacements that never get ready hold no eviction back', () => {
  const { lost, story, evictions } = loseThird({ opsPerSecond: 100_000, replacementsStart: false });
  assert.equal([evictions.length, story.length], [lost, lost]);
  assert.ok(evictions.at(-1).atMs - evictions[0].atMs < 5_000);
});

test.run();
