// A replica on an unreachable node is replaced at once, and deleted only when it is no longer needed.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isActive } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { isReplaced } from '../../../../../cluster/objects/records/applications/outages.ts';
import { timingsConfigMap } from '../../../../../cluster/state/nodes/timings.ts';
import { createCluster, workload } from '../controllers/workload-world.ts';

/** One replica, six seconds after its node fell silent. */
function outage({ pod = {}, others = [] } = {}) {
  const cluster = createCluster(3);
  cluster.create(...others);
  cluster.create(workload('ReplicaSet', 'web', {}, pod));
  cluster.kubelet();
  const [{ metadata, spec }] = cluster.all('pods');
  const setNode = (status) => cluster.world.setLiveness(spec.nodeName.replace('peer', 'id'), status);
  setNode('dead');
  cluster.world.run(6_500);
  const active = () => cluster.all('pods').filter(isActive);
  const roleOf = (each) => (each.metadata.uid !== metadata.uid ? 'new' : isReplaced(each) ? 'replaced' : 'old');
  function setReady(role) {
    const { name } = active().find((each) => roleOf(each) === role).metadata;
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    const path = `/api/v1/namespaces/default/pods/${name}/status`;
    assert.is(cluster.request('PATCH', path, { status }, 'application/strategic-merge-patch+json'), '200');
  }
  return { ...cluster, node: spec.nodeName, setNode, setReady, roles: () => active().map(roleOf).sort() };
}

test('the old pod is deleted once its replacement is ready', () => {
  const cluster = outage();
  cluster.assertQuiet();
  assert.equal(cluster.roles(), ['new', 'replaced']);
  assert.is(cluster.get('rs', 'web').status.replicas, 1);
  cluster.setReady('new');
  assert.equal(cluster.roles(), ['new']);
});

test('the replacement is deleted once both the old pod and its node are ready', () => {
  const cluster = outage();
  cluster.setNode('alive');
  cluster.world.run(2_000);
  assert.equal(cluster.roles(), ['new', 'replaced']);
  cluster.setReady('replaced');
  assert.equal(cluster.roles(), ['old']);
  cluster.assertQuiet();
});

test('a replaced pod is kept no longer than Kubernetes would keep it', () => {
  const cluster = outage();
  cluster.world.run(340_000);
  assert.equal(cluster.roles(), ['new', 'replaced']);
  cluster.world.run(15_000);
  assert.equal(cluster.roles(), ['new']);
});

test('scaling down and giving up the node delete a replaced pod', () => {
  const scaled = outage();
  scaled.patch('rs', 'web', { spec: { replicas: 0 } });
  assert.equal(scaled.roles(), []);
  const off = outage();
  off.patch('nodes', off.node, {
    spec: { taints: [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }] },
  });
  assert.equal(off.roles(), ['new']);
});

test('a replaced pod gives way to its replacement under a full quota', () => {
  const quota = { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'one' }, spec: { hard: { pods: '1' } } };
  const cluster = outage({ others: [quota] });
  assert.equal(cluster.roles(), ['replaced']);
  cluster.world.run(130_000);
  assert.is(cluster.terminating().length, 1);
});

test("own tolerations and Kubernetes' timings delete the pod outright", () => {
  const key = 'node.kubernetes.io/unreachable';
  const tolerations = [{ key, operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 5 }];
  assert.equal(outage({ pod: { tolerations } }).roles(), ['new']);
  const data = { tolerationSeconds: '300' };
  const patient = outage({ others: [{ apiVersion: 'v1', kind: 'ConfigMap', metadata: timingsConfigMap, data }] });
  assert.equal(patient.roles(), ['old']);
  patient.world.run(295_000);
  assert.equal(patient.roles(), ['new']);
});

test.run();
