// The HorizontalPodAutoscaler: its arithmetic, scaling behavior and metric sources.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { recommendFromPods } from '../../../../../actors/leader/controllers/autoscaler/replicas.ts';
import { createCluster, workload } from './workload-world.ts';

test('recommends by the ratio to the target, and cautiously when pods are silent or starting', () => {
  for (const [values, expected] of [
    [[100, 100, 100], 6],
    [[55, 55], 2],
    [[45, 45], 2],
    [[56, 56], 3],
    [[10, 10, 10, 10], 1],
    [[10, 10, 10, null], 3],
    [[60, null], 2],
    [[200, 'starting'], 4],
    [[60, 'starting', 'starting'], 3],
  ]) {
    const samples = values.map((value) => ({
      request: 100,
      starting: value === 'starting',
      value: value === 'starting' ? 900 : value,
    }));
    const scaled = { autoscaler: { spec: {} }, replicas: values.length };
    assert.is(recommendFromPods(scaled, { averageUtilization: 50 }, samples).replicas, expected, values.join());
  }
});

const queue = {
  type: 'External',
  external: { metric: { name: 'queue' }, target: { type: 'AverageValue', averageValue: '10' } },
};

/** Two replicas and an adapter that answers every metric request with `adapter.body()`. */
function autoscaled(spec, body) {
  const cluster = createCluster(1),
    adapter = { body, status: 200, needsMs: 0, paths: new Set() };
  cluster.world.outbound = ({ addresses: [address], request: { path, timeoutMs } }) => {
    const answer = { ok: true, status: 200, headers: {}, body: new TextEncoder().encode(adapter.body(cluster)) };
    if (!path.includes('/namespaces/')) return answer;
    adapter.paths.add(path.split('/namespaces/')[1]);
    if (timeoutMs < adapter.needsMs) return { ok: false, failure: { reason: 'timeout', address, detail: '' } };
    return { ...answer, status: adapter.status };
  };
  cluster.create(
    workload('Deployment', 'web', { replicas: 2 }),
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'adapter' },
      spec: { type: 'ExternalName', externalName: 'adapter.invalid' },
    },
    ...['custom.metrics.k8s.io', 'external.metrics.k8s.io'].map((group) => ({
      apiVersion: 'apiregistration.k8s.io/v1',
      kind: 'APIService',
      metadata: { name: `v1beta1.${group}` },
      spec: { group, version: 'v1beta1', service: { namespace: 'default', name: 'adapter' } },
    })),
  );
  cluster.kubelet();
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  cluster.create({
    apiVersion: 'autoscaling/v2',
    kind: 'HorizontalPodAutoscaler',
    metadata: { name: 'web' },
    spec: { scaleTargetRef, maxReplicas: 20, metrics: [queue], ...spec },
  });
  function replicasAfter(seconds) {
    cluster.world.run(seconds * 1_000);
    return cluster.get('deployments', 'web').spec.replicas;
  }
  return { cluster, adapter, replicasAfter };
}

const values =
  (...all) =>
  () =>
    JSON.stringify({ items: all.map((value) => ({ value })) });

test('scales up in steps to the maximum, and down only after five quiet minutes, even under a new leader', () => {
  const { cluster, adapter, replicasAfter } = autoscaled({}, values('200', '100'));
  assert.equal([0, 15, 15].map(replicasAfter), [6, 12, 20]);
  adapter.body = values('25');
  cluster.world.lead();
  assert.equal([290, 15].map(replicasAfter), [20, 3]);
});

test('finds its target by group and kind, in any version and in lower case', () => {
  for (const [apiVersion, kind, replicas] of [
    ['apps/v1beta2', 'Deployment', 5],
    ['apps/v1', 'deployment', 5],
    ['extensions/v1beta1', 'Deployment', 2],
    ['v1', 'Deployment', 2],
  ]) {
    const { replicasAfter } = autoscaled({ scaleTargetRef: { apiVersion, kind, name: 'web' } }, values('50'));
    assert.is(replicasAfter(0), replicas, `${apiVersion} ${kind}`);
  }
});

test('two autoscalers that spell one target differently both leave it alone', () => {
  const { cluster, adapter, replicasAfter } = autoscaled({}, values('20'));
  const scaleTargetRef = { apiVersion: 'apps/v1beta2', kind: 'deployment', name: 'web' };
  const spec = { scaleTargetRef, maxReplicas: 20, metrics: [queue] };
  cluster.create({ apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', metadata: { name: 'other' }, spec });
  adapter.body = values('50');
  assert.is(replicasAfter(60), 2);
});

test('follows the policies in spec.behavior', () => {
  const policies = [
    { type: 'Pods', value: 2, periodSeconds: 60 },
    { type: 'Percent', value: 50, periodSeconds: 60 },
  ];
  const behavior = {
    scaleUp: { selectPolicy: 'Min', policies },
    scaleDown: { stabilizationWindowSeconds: 0, policies },
  };
  const { adapter, replicasAfter } = autoscaled({ behavior }, values('70'));
  assert.equal([0, 45, 15, 60, 60].map(replicasAfter), [3, 3, 5, 7, 7]);
  adapter.body = values('0');
  assert.equal([15, 45, 15].map(replicasAfter), [3, 3, 1]);
});

test('reads Pods and Object metrics and follows the highest', () => {
  const metric = { name: 'hits?', selector: { matchLabels: { verb: 'GET' } } };
  const describedObject = { apiVersion: 'networking.k8s.io/v1beta1', kind: 'Ingress', name: 'main' };
  const { adapter, replicasAfter } = autoscaled(
    {
      metrics: [
        { type: 'Pods', pods: { metric, target: { type: 'AverageValue', averageValue: '400m' } } },
        { type: 'Object', object: { metric, describedObject, target: { type: 'Value', value: '1' } } },
      ],
    },
    (cluster) =>
      JSON.stringify({ items: cluster.names('pods').map((name) => ({ describedObject: { name }, value: '1' })) }),
  );
  assert.is(replicasAfter(0), 5);
  assert.equal(
    [...adapter.paths],
    [
      'default/pods/*/hits%3F?metricLabelSelector=verb%3DGET&labelSelector=app%3Dweb',
      'default/ingresses.networking.k8s.io/main/hits%3F?metricLabelSelector=verb%3DGET',
    ],
  );
});

test('the autoscaler scales on a metric even if the metrics adapter takes 20 s to respond', () => {
  const { adapter, replicasAfter } = autoscaled({}, values('20'));
  Object.assign(adapter, { needsMs: 20_000, body: values('50') });
  assert.is(replicasAfter(15), 5);
});

test("the autoscaler's failure event includes the metrics adapter's own error message", () => {
  const { cluster, adapter, replicasAfter } = autoscaled({}, values('20'));
  for (const [body, expected] of [
    [
      JSON.stringify({ kind: 'Status', message: 'connection to redis failed' }),
      'status 500: connection to redis failed',
    ],
    ['not JSON', 'an error on the server ("not JSON")'],
  ]) {
    Object.assign(adapter, { status: 500, body: () => body });
    assert.is(replicasAfter(15), 2);
    assert.match(cluster.events('FailedGetExternalMetric').join(), expected);
  }
});

test('an unreadable metric prevents scaling down, and says why', () => {
  const cpu = { type: 'Resource', resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: 50 } } };
  const { cluster, adapter, replicasAfter } = autoscaled({ metrics: [queue, cpu] }, values('0'));
  assert.is(replicasAfter(400), 2);
  assert.match(cluster.events('FailedGetResourceMetric').join(), 'missing request for cpu in container app');
  for (const body of [() => '{', () => 'null', values('90', 'many'), values({})]) {
    adapter.body = body;
    assert.is(replicasAfter(15), 2);
  }
  cluster.assertQuiet();
  adapter.body = values('40');
  assert.is(replicasAfter(15), 4);
});

test.run();
