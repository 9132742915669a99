// The StatefulSet controller: ordering, updates, history and claims.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { statefulSet } from '../../../../../cluster/api/resources/apps.ts';
import { endPod } from '../leader-world.ts';
import { barePod, claimSpec, createCluster, withImage, workload } from './workload-world.ts';

const db = (spec) => workload('StatefulSet', 'db', { replicas: 3, serviceName: 'peers', ...spec });
const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claimSpec() }];
const images = (cluster) => cluster.all('pods').map((pod) => pod.spec.containers[0].image);

function running(spec) {
  const cluster = createCluster();
  cluster.create(db(spec));
  cluster.kubelet(12);
  return cluster;
}

test('creates pods in order, each once its predecessor is available', () => {
  const cluster = createCluster();
  cluster.create(db({ minReadySeconds: 10, ordinals: { start: 9 } }));
  cluster.kubelet(3);
  assert.equal(cluster.names('pods'), ['db-9']);
  cluster.world.run(10_000);
  assert.equal(cluster.names('pods'), ['db-10', 'db-9']);
  const { metadata, spec } = cluster.get('pods', 'db-10');
  assert.equal([spec.hostname, spec.subdomain], ['db-10', 'peers']);
  assert.equal(metadata.labels, {
    app: 'db',
    'apps.kubernetes.io/pod-index': '10',
    'statefulset.kubernetes.io/pod-name': 'db-10',
    'controller-revision-hash': cluster.names('controllerrevisions')[0],
  });
});

test('scales down from the highest ordinal, one pod at a time unless Parallel', () => {
  for (const [podManagementPolicy, first] of [
    ['OrderedReady', ['db-10']],
    ['Parallel', ['db-10', 'db-9']],
  ]) {
    const cluster = running({ replicas: 11, podManagementPolicy });
    cluster.patch('sts', 'db', { spec: { replicas: 9 } });
    assert.equal(cluster.terminating(), first);
    cluster.kubelet(2);
    assert.is(cluster.get('sts', 'db').status.replicas, 9);
    cluster.assertQuiet();
  }
});

test('a partition keeps lower ordinals on the old template, even when they are recreated', () => {
  const cluster = running({ updateStrategy: { rollingUpdate: { partition: 1 } } });
  cluster.patch('sts', 'db', withImage('app:2'));
  assert.equal(cluster.terminating(), ['db-2']);
  cluster.kubelet();
  assert.equal(cluster.terminating(), [], 'waits for the new db-2');
  cluster.world.lead();
  cluster.remove('pods', 'db-0');
  cluster.kubelet(6);
  assert.equal(images(cluster), ['app:1', 'app:2', 'app:2']);
  cluster.patch('sts', 'db', { spec: { updateStrategy: { rollingUpdate: { partition: 0 } } } });
  cluster.kubelet(2);
  const { status } = cluster.get('sts', 'db');
  assert.equal([status.currentRevision, status.currentReplicas], [status.updateRevision, 3]);
  cluster.assertQuiet();
});

test('maxUnavailable updates several pods at once, and OnDelete none', () => {
  const cases = [
    [{ rollingUpdate: { maxUnavailable: '70%' } }, ['db-1', 'db-2']],
    [{ type: 'OnDelete' }, []],
  ];
  for (const [updateStrategy, deleted] of cases) {
    const cluster = running({ podManagementPolicy: 'Parallel', updateStrategy });
    cluster.patch('sts', 'db', withImage('app:2'));
    assert.equal(cluster.terminating(), deleted);
  }
});

test('a rollback renumbers the old revision, and old history is pruned', () => {
  const cluster = running({ replicas: 1, revisionHistoryLimit: 1 });
  for (const image of ['app:2', 'app:3', 'app:2']) {
    cluster.patch('sts', 'db', withImage(image));
    cluster.kubelet(2);
  }
  const history = cluster
    .all('controllerrevisions')
    .map(({ revision, data }) => `${revision} ${data.spec.template.spec.containers[0].image}`);
  assert.equal(history.sort(), ['3 app:3', '4 app:2']);
});

test('a revision with malformed data is not used as a template', () => {
  for (const data of [7, { spec: { template: { spec: { containers: 'x' } } } }, { spec: { template: null } }]) {
    const cluster = running({ replicas: 1, updateStrategy: { rollingUpdate: { partition: 1 } } });
    cluster.patch('controllerrevisions', cluster.names('controllerrevisions')[0], { data });
    cluster.remove('pods', 'db-0');
    cluster.kubelet(2);
    assert.equal(images(cluster), ['app:1']);
    assert.is(cluster.get('sts', 'db').status.collisionCount, 1);
  }
});

test('a failed pod is recreated, but a pod on a silent node only once the node is removed', () => {
  const cluster = running({ replicas: 1 });
  const pod = () => cluster.get('pods', 'db-0');
  endPod(cluster.world, 'db-0', 'Failed');
  cluster.kubelet(2);
  assert.is(pod().status.phase, 'Running');
  const {
    metadata: { uid },
    spec: { nodeName },
  } = pod();
  cluster.world.setLiveness(nodeName.replace('peer', 'id'), 'dead');
  cluster.world.run(600_000);
  assert.is(pod().metadata.uid, uid);
  cluster.remove('nodes', nodeName);
  assert.is.not(pod().metadata.uid, uid);
});

test('a recreated set adopts its orphaned pods without restarting them', () => {
  const cluster = running();
  const uids = () => cluster.all('pods').map(({ metadata }) => metadata.uid);
  const before = uids();
  cluster.remove('sts', 'db', { orphan: true });
  cluster.create(db());
  cluster.kubelet(2);
  assert.equal(uids(), before);
  assert.is(cluster.get('sts', 'db').status.updatedReplicas, 3);
});

test('reports a pod name that is taken', () => {
  const cluster = createCluster();
  cluster.create(barePod('db-0'), db());
  assert.equal(cluster.events('FailedCreate'), [
    'create Pod db-0 in StatefulSet db failed error: pods "db-0" already exists',
  ]);
});

for (const [whenScaled, whenDeleted, afterScaling, afterDeletion] of [
  ['Retain', 'Retain', 2, 2],
  ['Delete', 'Retain', 1, 1],
  ['Retain', 'Delete', 2, 0],
  ['Delete', 'Delete', 1, 0],
]) {
  test(`claims follow whenScaled: ${whenScaled}, whenDeleted: ${whenDeleted}`, () => {
    const persistentVolumeClaimRetentionPolicy = { whenScaled, whenDeleted };
    const cluster = running({ replicas: 2, volumeClaimTemplates, persistentVolumeClaimRetentionPolicy });
    const { uid } = cluster.get('pvc', 'data-db-1').metadata;
    cluster.remove('pods', 'db-1');
    cluster.kubelet(2);
    assert.is(cluster.get('pvc', 'data-db-1').metadata.uid, uid);
    assert.is(cluster.get('pods', 'db-1').spec.volumes[0].persistentVolumeClaim.claimName, 'data-db-1');
    cluster.patch('sts', 'db', { spec: { replicas: 1 } });
    cluster.kubelet(2);
    assert.is(cluster.all('pvc').length, afterScaling);
    cluster.remove('sts', 'db');
    cluster.kubelet(2);
    assert.is(cluster.all('pvc').length, afterDeletion);
  });
}

test('switching to Retain also saves the claims of scaled-down pods', () => {
  const cluster = running({ volumeClaimTemplates, persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } });
  cluster.patch('sts', 'db', { spec: { replicas: 0 } });
  cluster.kubelet(3);
  cluster.patch('sts', 'db', { spec: { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Retain' } } });
  cluster.remove('sts', 'db');
  assert.is(cluster.all('pvc').length, 3);
});

test('a strategy that gives only its type gets no partition', () => {
  const defaulted = (updateStrategy) => statefulSet.defaults(db({ updateStrategy })).spec.updateStrategy;
  const full = { type: 'RollingUpdate', rollingUpdate: { partition: 0 } };
  assert.equal(defaulted({ type: 'RollingUpdate' }), { type: 'RollingUpdate' });
  assert.equal(defaulted({ type: 'RollingUpdate', rollingUpdate: {} }), full);
  assert.equal(defaulted(undefined), full);
});

test.run();
