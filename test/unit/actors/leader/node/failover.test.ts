// When pods leave a failed node, and when replicas move back.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isActive } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { isReplaced, restartAnnotation } from '../../../../../cluster/objects/records/applications/outages.ts';
import { timingsConfigMap } from '../../../../../cluster/state/nodes/timings.ts';
import { barePod, createCluster, podSpec, workload } from '../controllers/workload-world.ts';

const outage = (tolerationSeconds) =>
  ['not-ready', 'unreachable'].map((name) => ({
    key: `node.kubernetes.io/${name}`,
    operator: 'Exists',
    effect: 'NoExecute',
    tolerationSeconds,
  }));
const timings = (data) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: timingsConfigMap, data });
const onFirst = { nodeName: 'peer-1' };
const replica = (name, pod) => workload('ReplicaSet', name, {}, { ...onFirst, ...pod });
const hostPath = (readOnly) => ({
  volumes: [{ name: 'v', hostPath: { path: '/srv' } }],
  containers: [{ name: 'app', image: 'app:1', volumeMounts: [{ name: 'v', mountPath: '/v', readOnly }] }],
});

function writtenBy(manager, name, annotations) {
  const managedFields = [{ manager, fieldsV1: { 'f:spec': { 'f:tolerations': {} } } }];
  return { ...barePod(name, { ...onFirst, tolerations: outage(5) }), metadata: { name, managedFields, annotations } };
}

const workloadOf = (podName) => podName.split('-')[0];
const workloadsWithDeletedPods = (cluster) => [...new Set(cluster.terminating().map(workloadOf))].sort();

/** Kills the nodes and returns, by workload name, after how many seconds its first pod was deleted or replaced. */
function evictionTimes(cluster, nodes = [1]) {
  const { world } = cluster,
    times = {};
  cluster.kubelet();
  world.run(1_000 - (world.nowMs() % 1_000));
  const startMs = world.nowMs();
  world.listen((changes) => {
    for (const { object } of changes) {
      if (object.kind !== 'Pod' || !(object.metadata.deletionTimestamp || isReplaced(object))) continue;
      times[workloadOf(object.metadata.name)] ??= Math.round((world.nowMs() - startMs) / 1_000);
    }
  });
  for (const n of nodes) world.setLiveness(`id-${n}`, 'dead');
  world.run(310_000);
  return times;
}

test('only replicas without data are evicted early', () => {
  const cluster = createCluster();
  const template = { metadata: { labels: { app: 'job' } }, spec: { ...podSpec(), ...onFirst, restartPolicy: 'Never' } };
  cluster.create(
    replica('web'),
    replica('scratch', { volumes: [{ name: 'v', emptyDir: {} }] }),
    replica('reader', hostPath(true)),
    replica('writer', hostPath(false)),
    replica('claim', { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }] }),
    replica('orphan'),
    barePod('bare', onFirst),
    workload('StatefulSet', 'db', {}, onFirst),
    { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'job' }, spec: { template } },
  );
  cluster.remove('rs', 'orphan', { orphan: true });
  assert.equal(evictionTimes(cluster), {
    web: 5,
    scratch: 5,
    reader: 5,
    writer: 300,
    claim: 300,
    orphan: 300,
    bare: 300,
    db: 300,
    job: 300,
  });
  assert.equal(workloadsWithDeletedPods(cluster), ['bare', 'claim', 'db', 'job', 'orphan', 'writer']);
});

test('the 5 s that earlier releases stored are extended, but not the 5 s that a user wrote', () => {
  const cluster = createCluster();
  const applied = (tolerations) => ({
    'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify({ spec: { tolerations } }),
  });
  cluster.create(
    barePod('stored', { ...onFirst, tolerations: outage(5) }),
    writtenBy('kubectl-client-side-apply', 'gpu', applied([{ key: 'gpu', operator: 'Exists' }])),
    writtenBy('kubectl-client-side-apply', 'applied', applied(outage(5))),
    writtenBy('kubectl-create', 'created'),
    workload('StatefulSet', 'db', {}, { ...onFirst, tolerations: outage(5) }),
  );
  assert.equal(evictionTimes(cluster), { stored: 300, gpu: 300, applied: 5, created: 5, db: 5 });
});

test('an announced stop extends default tolerations only', () => {
  const cluster = createCluster();
  cluster.create(
    replica('web'),
    ...[5, 300].map((seconds) => replica(`t${seconds}`, { tolerations: outage(seconds) })),
  );
  cluster.patch('nodes', 'peer-1', { metadata: { annotations: { [restartAnnotation]: 'stopped' } } });
  assert.equal(evictionTimes(cluster), { web: 120, t5: 5, t300: 300 });
  assert.equal(workloadsWithDeletedPods(cluster), ['t300', 't5']);
});

for (const [data, expected] of [
  [{}, [5, 5, 15, 15, 25]],
  [{ tolerationSeconds: '2', evictionIntervalSeconds: '0' }, [2, 2, 2, 2, 2]],
]) {
  test(`five of twelve nodes fail with the timings ${JSON.stringify(data)}`, () => {
    const cluster = createCluster(12),
      nodes = [1, 2, 3, 4, 5];
    const pinned = (n) => ({ nodeSelector: { 'kubernetes.io/hostname': `peer-${n}` } });
    cluster.create(timings(data), ...nodes.map((n) => workload('ReplicaSet', `app${n}`, {}, pinned(n))));
    assert.equal(Object.values(evictionTimes(cluster, nodes)), expected);
  });
}

test('nodes that have returned hold no places in a batch, however many pods were ranked', () => {
  const cluster = createCluster(8);
  const { world } = cluster;
  const critical = (n) => ({
    priorityClassName: 'system-cluster-critical',
    nodeSelector: { 'kubernetes.io/hostname': `peer-${n}` },
  });
  cluster.create(
    timings({ evictionIntervalSeconds: '120' }),
    workload('ReplicaSet', 'web', { replicas: 200 }),
    ...[2, 3].map((n) => workload('ReplicaSet', `critical${n}`, {}, critical(n))),
  );
  world.run(3_000);
  cluster.kubelet();
  world.run(1_000 - (world.nowMs() % 1_000));
  world.setLiveness('id-1', 'dead');
  world.run(3_000);
  for (const n of [2, 3]) world.setLiveness(`id-${n}`, 'dead');
  world.run(3_500);
  for (const n of [2, 3]) world.setLiveness(`id-${n}`, 'alive');
  world.run(2_000);
  const stranded = cluster.all('pods').filter((pod) => pod.spec.nodeName === 'peer-1' && isActive(pod));
  assert.equal(
    stranded.filter((pod) => !isReplaced(pod)),
    [],
  );
  assert.ok(cluster.events('TaintManagerEviction').length > 0);
});

test('no pods are created for a pinned node that is missing or would evict them', () => {
  const cluster = createCluster();
  cluster.patch('nodes', 'peer-1', { spec: { taints: [{ key: 'closed', effect: 'NoExecute' }] } });
  cluster.create(replica('tainted'), replica('missing', { nodeName: 'peer-9' }));
  assert.equal(cluster.events('SuccessfulCreate'), []);
  assert.match(cluster.events('FailedCreate').join(), /peer-9, which does not exist.*untolerated taint closed/);
  cluster.patch('nodes', 'peer-1', { spec: { taints: null } });
  cluster.world.run(2_000);
  assert.is(cluster.all('pods').length, 1);
});

test('the out-of-service taint lets a StatefulSet replace its pod', () => {
  const cluster = createCluster();
  cluster.create(workload('StatefulSet', 'db'));
  const node = cluster.get('pods', 'db-0').spec.nodeName;
  cluster.world.setLiveness(node.replace('peer', 'id'), 'dead');
  cluster.patch('nodes', node, {
    spec: { taints: [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }] },
  });
  assert.is.not(cluster.get('pods', 'db-0').spec.nodeName, node);
});

test('in an upgraded cluster, rebalancing is opt-in, respects disruption budgets, and moves one replica at a time until balanced', () => {
  const cluster = createCluster(),
    { world } = cluster;
  const spread = () =>
    [1, 2, 3].map(
      (n) => cluster.all('pods').filter((pod) => isActive(pod) && pod.spec.nodeName === `peer-${n}`).length,
    );
  cluster.create(workload('Deployment', 'web', { replicas: 6 }));
  evictionTimes(cluster);
  world.setLiveness('id-1', 'alive');
  cluster.kubelet(60);
  assert.equal(spread(), [0, 3, 3]);
  cluster.create(timings({ rebalanceIntervalSeconds: '2' }), {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'web' },
    spec: { minAvailable: 6, selector: { matchLabels: { app: 'web' } } },
  });
  cluster.kubelet(20);
  assert.equal(spread(), [0, 3, 3]);
  cluster.patch('pdb', 'web', { spec: { minAvailable: 1 } });
  world.run(30_000);
  assert.equal(spread(), [1, 3, 3]);
  cluster.kubelet(30);
  assert.equal(spread(), [2, 2, 2]);
  assert.is(cluster.events('Rebalanced').length, 2);
  cluster.assertQuiet();
});

test('a Node without a peer stays Ready while its Lease is renewed', () => {
  const cluster = createCluster(1),
    { world } = cluster;
  const ready = () => cluster.get('nodes', 'virtual').status.conditions[0].status;
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  cluster.create(
    { apiVersion: 'v1', kind: 'Node', metadata: { name: 'virtual' }, status },
    {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: { name: 'virtual', namespace: 'kube-node-lease' },
    },
  );
  for (let round = 0; round < 12; round++) {
    world.run(10_000);
    const renewTime = new Date(world.services.wallMs()).toISOString();
    cluster.patch('leases', 'virtual', { spec: { renewTime } }, 'kube-node-lease');
  }
  world.run(49_000);
  assert.is(ready(), 'True');
  world.run(1_000);
  assert.is(ready(), 'Unknown');
  cluster.patch('nodes', 'virtual', { status });
  assert.equal([ready(), cluster.get('nodes', 'virtual').spec.taints], ['True', undefined]);
});

test('a Node that lived by its Lease no longer needs it once a peer takes it over', () => {
  const cluster = createCluster(1);
  const { world } = cluster;
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  const metadata = { name: 'virtual', namespace: 'kube-node-lease' };
  cluster.create(
    { apiVersion: 'v1', kind: 'Node', metadata: { name: 'virtual' }, status },
    { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata },
  );
  const renewTime = new Date(world.services.wallMs()).toISOString();
  cluster.patch('leases', 'virtual', { spec: { renewTime } }, 'kube-node-lease');
  world.setLiveness('id-2', 'alive');
  cluster.patch('nodes', 'virtual', { metadata: { annotations: { 'shoal.dev/peer-id': 'id-2' } } });
  world.run(120_000);
  assert.is(cluster.get('nodes', 'virtual').status.conditions[0].status, 'True');
});

test.run();
