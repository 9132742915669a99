// The DaemonSet controller: which nodes get a pod, and rolling updates.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isReady } from '../../../../../cluster/objects/conditions.ts';
import { isActive } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { addNode, endPod } from '../leader-world.ts';
import { createCluster, withImage, workload } from './workload-world.ts';

const nodesOf = (cluster) =>
  cluster
    .all('pods')
    .filter(isActive)
    .map((pod) => pod.spec.nodeName)
    .sort();

function running(nodes, spec, pod) {
  const cluster = createCluster(nodes);
  cluster.create(workload('DaemonSet', 'agent', spec, pod));
  cluster.kubelet();
  return cluster;
}

test('follows nodes and their labels', () => {
  const cluster = running(2, {}, { nodeSelector: { disk: 'ssd' } });
  assert.equal(nodesOf(cluster), []);
  addNode(cluster.world, 3, { labels: 'disk:ssd' });
  cluster.patch('nodes', 'peer-1', { metadata: { labels: { disk: 'ssd' } }, spec: { unschedulable: true } });
  assert.equal(nodesOf(cluster), ['peer-1', 'peer-3']);
  cluster.patch('nodes', 'peer-3', { metadata: { labels: { disk: null } } });
  assert.equal(nodesOf(cluster), ['peer-1']);
  cluster.assertQuiet();
});

test('pods outlast an outage and a NoSchedule taint, but not a NoExecute taint', () => {
  const cluster = running(4);
  cluster.world.setLiveness('id-1', 'dead');
  cluster.patch('nodes', 'peer-2', { spec: { taints: [{ key: 'a', effect: 'NoSchedule' }] } });
  cluster.patch('nodes', 'peer-3', { spec: { taints: [{ key: 'a', effect: 'NoExecute' }] } });
  cluster.kubelet();
  cluster.world.run(600_000);
  assert.equal(nodesOf(cluster), ['peer-1', 'peer-2', 'peer-4']);
  assert.equal(cluster.get('ds', 'agent').status, {
    desiredNumberScheduled: 1,
    currentNumberScheduled: 1,
    updatedNumberScheduled: 1,
    numberReady: 1,
    numberAvailable: 1,
    numberMisscheduled: 2,
    observedGeneration: 1,
  });
});

for (const [updateStrategy, expected] of [
  [{}, { fewestReady: 4, mostActive: 5, updated: 5 }],
  [{ rollingUpdate: { maxUnavailable: '30%' } }, { fewestReady: 3, mostActive: 5, updated: 5 }],
  [{ rollingUpdate: { maxUnavailable: 0, maxSurge: 2 } }, { fewestReady: 5, mostActive: 7, updated: 5 }],
  [{ type: 'OnDelete' }, { fewestReady: 5, mostActive: 5, updated: 0 }],
]) {
  test(`an update stays within ${JSON.stringify(updateStrategy)}`, () => {
    const cluster = running(5, { updateStrategy });
    let fewestReady = 5,
      mostActive = 5;
    cluster.world.listen(() => {
      const active = cluster.all('pods').filter(isActive);
      fewestReady = Math.min(fewestReady, active.filter(isReady).length);
      mostActive = Math.max(mostActive, active.length);
    });
    cluster.patch('ds', 'agent', withImage('app:2'));
    cluster.kubelet(12);
    const updated = cluster.get('ds', 'agent').status.updatedNumberScheduled ?? 0;
    assert.equal({ fewestReady, mostActive, updated }, expected);
    assert.is(cluster.all('pods').length, 5);
    cluster.assertQuiet();
  });
}

for (const updateStrategy of [{}, { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }]) {
  for (const [trouble, liveness] of [
    ['dead', ['dead']],
    ['not ready', ['alive', false, 'broken']],
  ]) {
    test(`a node that is ${trouble} doesn't hold up ${JSON.stringify(updateStrategy)}, whatever the pods tolerate`, () => {
      const cluster = running(3, { updateStrategy }, { tolerations: [{ operator: 'Exists' }] });
      const images = () =>
        cluster
          .all('pods')
          .map(({ spec }) => `${spec.nodeName} ${spec.containers[0].image}`)
          .sort();
      cluster.world.setLiveness('id-1', ...liveness);
      cluster.world.run(30_000);
      cluster.patch('ds', 'agent', withImage('app:2'));
      cluster.kubelet(6);
      assert.equal(images(), ['peer-1 app:1', 'peer-2 app:2', 'peer-3 app:2']);
      cluster.world.setLiveness('id-1', 'alive');
      cluster.kubelet(6);
      assert.equal(images(), ['peer-1 app:2', 'peer-2 app:2', 'peer-3 app:2']);
    });
  }
}

for (const kind of ['DaemonSet', 'StatefulSet', 'Deployment']) {
  test(`a ${kind} backs off when its node rejects every pod`, () => {
    const cluster = createCluster(1);
    cluster.create(workload(kind, 'big', {}, { nodeName: 'peer-1' }));
    const attempts = [];
    while (cluster.world.nowMs() < 60_000) {
      for (const { metadata } of cluster.all('pods').filter(isActive)) {
        attempts.push(new Date(metadata.creationTimestamp).getUTCSeconds());
        endPod(cluster.world, metadata.name, 'Failed');
      }
      cluster.world.run(100);
    }
    assert.equal(attempts, kind === 'Deployment' ? [0, 1, 3, 7, 15, 31] : [0, 1, 2, 4, 8, 16, 32]);
  });
}

test.run();
