// A restored state under the controllers: workloads and nodes come back as they were.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRegistration } from '../../../../actors/agents/kubelet/registration.ts';
import { stateOf } from '../../../../cluster/state/state.ts';
import { restoredState } from '../../../../runtime/admin/backup/restored-state.ts';
import { describeBackup } from '../../../../runtime/cli/backup/backup.ts';
import {
  barePod,
  claimSpec,
  createCluster,
  withImage,
  workload,
} from '../../actors/leader/controllers/workload-world.ts';
import { setReady } from '../../actors/leader/leader-world.ts';

/** A peer registers its Node, as at its first start. */
function join(cluster, name) {
  const { services } = cluster.world,
    id = `new-${name}`;
  cluster.world.run(5_000);
  cluster.world.setLiveness(id, 'alive');
  const registration = createRegistration({ ...services, self: { ...services.self, id, name } });
  registration.start();
  // Longer than the scheduler's back-off.
  cluster.world.run(12_000);
  registration.stop();
  cluster.kubelet(3);
}

function restore(old, firstNode) {
  const cluster = createCluster(0, stateOf(restoredState(old.world.state, [], firstNode)));
  join(cluster, firstNode);
  return cluster;
}

const verify = ({ world }) => describeBackup('file', { createdAt: new Date(0), state: world.state });
const running = (cluster) =>
  cluster
    .all('pods')
    .filter(({ status }) => status.phase === 'Running')
    .map(({ spec }) => `${spec.nodeName} ${spec.containers[0].image}`)
    .sort();

test('pods that admission would refuse today run again', () => {
  const old = createCluster(1);
  old.create({ apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name: 'old' }, value: 5 });
  old.create(
    workload('Deployment', 'web', {}, { priorityClassName: 'old' }),
    workload('DaemonSet', 'agent'),
    workload('StatefulSet', 'db'),
  );
  old.kubelet();
  old.remove('priorityclasses', 'old');
  old.create({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'own' },
    webhooks: [
      {
        name: 'own.example.com',
        clientConfig: { service: { namespace: 'default', name: 'web' } },
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
        rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['*'], resources: ['pods'] }],
      },
    ],
  });
  for (const name of ['peer-1', 'renamed']) assert.equal(running(restore(old, name)), Array(3).fill(`${name} app:1`));
});

for (const [kind, spec] of [
  ['StatefulSet', { replicas: 3 }],
  ['StatefulSet', { replicas: 3, podManagementPolicy: 'Parallel' }],
  ['Deployment', { replicas: 3 }],
]) {
  test(`a ${kind} with ${JSON.stringify(spec)} whose update had halted keeps its old pods`, () => {
    const old = createCluster(1);
    old.create(workload(kind, 'db', spec));
    old.kubelet(4);
    old.patch(`${kind.toLowerCase()}s`, 'db', {
      spec: { template: { spec: { ...withImage('broken').spec.template.spec, nodeSelector: { no: 'node' } } } },
    });
    old.kubelet(3);
    assert.is(running(old).length, kind === 'Deployment' ? 3 : 2);
    assert.equal(running(restore(old, 'peer-1')), running(old));
  });
}

test("a DaemonSet's update stays halted while the node with the broken pod is missing, and a new template ends that", () => {
  const old = createCluster(3);
  old.create(workload('DaemonSet', 'agent'));
  old.kubelet();
  old.patch('ds', 'agent', withImage('broken'));
  old.kubelet();
  setReady(
    old.world,
    old.all('pods').find(({ spec }) => spec.containers[0].image === 'broken'),
    false,
  );
  old.world.lead().stop();
  const healthy = old
    .all('pods')
    .find(({ spec, metadata }) => spec.containers[0].image === 'app:1' && !metadata.deletionTimestamp).spec.nodeName;
  const cluster = restore(old, healthy);
  assert.equal(running(cluster), [`${healthy} app:1`]);
  cluster.patch('ds', 'agent', withImage('app:2'));
  cluster.kubelet(2);
  assert.equal(running(cluster), [`${healthy} app:2`]);
});

test('a node that returns gets its labels and taints back, once, and its pods', () => {
  const old = createCluster(2),
    taints = [{ key: 'dedicated', value: 'db', effect: 'NoSchedule' }];
  old.patch('nodes', 'peer-2', { metadata: { labels: { role: 'db' } } });
  old.create(
    workload('StatefulSet', 'db', {}, { nodeSelector: { role: 'db' } }),
    workload('Deployment', 'pinned', {}, { nodeName: 'peer-2' }),
  );
  old.kubelet();
  old.patch('nodes', 'peer-2', { spec: { taints, unschedulable: true } });
  assert.match(verify(old), /NODE +LABELS +TAINTS\n *peer-2 +role=db +dedicated=db:NoSchedule/);

  // Through a second backup, taken before the node has returned.
  const cluster = restore(restore(old, 'peer-1'), 'peer-1');
  assert.equal(running(cluster), []);
  join(cluster, 'peer-2');
  assert.equal(
    [cluster.get('nodes', 'peer-2').metadata.labels.role, cluster.get('nodes', 'peer-2').spec.taints],
    ['db', taints],
  );
  assert.equal(running(cluster), ['peer-2 app:1', 'peer-2 app:1']);
  cluster.remove('nodes', 'peer-2');
  join(cluster, 'peer-2');
  assert.is(cluster.get('nodes', 'peer-2').metadata.labels.role, undefined);
});

test('replicas start on the first node, and spread as the others join', () => {
  const old = createCluster(3);
  old.create(workload('Deployment', 'web', { replicas: 6 }));
  old.kubelet();
  const cluster = restore(old, 'a');
  assert.equal(running(cluster), Array(6).fill('a app:1'));
  for (const name of ['b', 'c']) {
    join(cluster, name);
    cluster.kubelet(24);
  }
  assert.equal(
    running(cluster)
      .map((text) => text[0])
      .join(''),
    'aabbcc',
  );
  cluster.assertQuiet();
});

test("a deleted claim that a pod still uses, and what a Node owned, are kept; verify names what can't start", () => {
  const old = createCluster(1),
    { uid } = old.get('nodes', 'peer-1').metadata;
  old.create(
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec: claimSpec() },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'owned', ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name: 'peer-1', uid }] },
    },
    barePod('db', {
      volumes: [
        { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
        { name: 'a', configMap: { name: 'gone' } },
        { name: 'b', secret: { secretName: 'spare', optional: true } },
      ],
    }),
  );
  old.kubelet(4);
  old.remove('persistentvolumeclaims', 'data');
  assert.match(verify(old), /default\/db +ConfigMap gone\n.*being deleted.*\n *CLAIM\n *default\/data$/);
  const cluster = restore(old, 'peer-1');
  assert.equal(
    [running(cluster), cluster.get('persistentvolumeclaims', 'data').status.phase],
    [['peer-1 app:1'], 'Bound'],
  );
  assert.ok(cluster.get('secrets', 'owned'));
});

test.run();
