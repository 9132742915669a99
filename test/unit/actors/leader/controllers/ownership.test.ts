// Unusual owners: cycles, ReplicationControllers, and adopted ReplicaSets with very large revisions.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ownerReference } from '../../../../../cluster/objects/objects.ts';
import { remove } from '../leader-world.ts';
import { barePod, createCluster, withImage, workload } from './workload-world.ts';

for (const [names, deleted] of [
  ['abc', 'a'],
  ['abc', 'abc'],
  ['ab', 'b'],
  ['a', 'a'],
]) {
  test(`deleting ${deleted} in the foreground removes the whole cycle ${names}`, () => {
    const cluster = createCluster(1);
    cluster.create(...[...names].map((name) => barePod(name)));
    for (const [position, name] of [...names].entries()) {
      const ownerReferences = [ownerReference(cluster.get('pods', names.at(position - 1)))];
      cluster.patch('pods', name, { metadata: { ownerReferences } });
    }
    for (const name of deleted) remove(cluster.world, 'pods', name, { foreground: true });
    cluster.kubelet(5);
    assert.equal(cluster.names('pods'), []);
  });
}

test('an Event can be deleted in the foreground', () => {
  const cluster = createCluster(1);
  cluster.create({ apiVersion: 'v1', kind: 'Event', metadata: { name: 'note' }, involvedObject: {} });
  cluster.remove('events', 'note', { foreground: true });
  assert.is(cluster.get('events', 'note'), null);
});

test('revisions count exactly beyond 2^53', () => {
  const cluster = createCluster(1),
    revision = 'deployment.kubernetes.io/revision';
  const metadata = { name: 'old', labels: { app: 'web' }, annotations: { [revision]: '3546343826724305832' } };
  cluster.create({ ...workload('ReplicaSet', 'web'), metadata }, workload('Deployment', 'web'));
  for (const [image, expected] of [
    ['app:2', '3546343826724305833'],
    ['app:1', '3546343826724305834'],
  ]) {
    cluster.patch('deployments', 'web', withImage(image));
    assert.is(cluster.get('deployments', 'web').metadata.annotations[revision], expected);
  }
});

test('a ReplicationController adopts and releases pods by its plain selector', () => {
  const cluster = createCluster(1),
    {
      metadata,
      spec: { template },
    } = workload('ReplicaSet', 'web');
  const owners = () => cluster.all('pods').map((pod) => pod.metadata.ownerReferences?.[0].kind ?? 'none');
  const kind = 'ReplicationController';
  cluster.create(barePod('other'), { ...barePod(''), metadata: { name: 'stray', labels: { app: 'web' } } });
  cluster.create({ apiVersion: 'v1', kind, metadata, spec: { replicas: 2, template } });
  assert.equal(owners(), ['none', kind, kind]);
  cluster.patch('pods', 'stray', { metadata: { labels: null } });
  cluster.kubelet();
  assert.equal(owners(), ['none', 'none', kind, kind]);
  assert.is(cluster.get('rc', 'web').status.readyReplicas, 2);
  cluster.assertQuiet();
});

test.run();
