// Unusual owners: cycles, and adopted ReplicaSets with very large revisions.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ownerReference } from '../../cluster/objects/objects.ts';
import { remove } from './leader-world.ts';
import { barePod, createCluster, withImage, workload } from './workload-world.ts';

for (const [names, deleted] of [['abc', 'a'], ['abc', 'abc'], ['ab', 'b'], ['a', 'a']]) {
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

test('revisions count exactly beyond 2^53', () => {
  const cluster = createCluster(1), revision = 'deployment.kubernetes.io/revision';
  const metadata = { name: 'old', labels: { app: 'web' }, annotations: { [revision]: '3546343826724305832' } };
  cluster.create({ ...workload('ReplicaSet', 'web'), metadata }, workload('Deployment', 'web'));
  for (const [image, expected] of [['app:2', '3546343826724305833'], ['app:1', '3546343826724305834']]) {
    cluster.patch('deployments', 'web', withImage(image));
    assert.is(cluster.get('deployments', 'web').metadata.annotations[revision], expected);
  }
});

test.run();
