// The image store, with an image that only the first host's Docker has.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busybox } from '../../docker.ts';
import { until } from '../cluster.ts';
import { patienceMs, shoalCommand } from '../host-cluster.ts';

export function imageTests(test) {
  test('a pushed image runs on another host, a new version sends one layer, and removing them frees the disks', async (cluster) => {
    const first = cluster.peer(1);
    const shoal = (...args) => first.ok([...shoalCommand, 'image', ...args, '--kubeconfig', first.kubeconfig]);
    async function pushVersion(text) {
      const container = await first.docker.createContainer({
        Image: busybox,
        Cmd: ['sh', '-c', `echo ${text} > /version`],
      });
      await container.start();
      await container.wait();
      await container.commit({ repo: 'pushed' });
      await container.remove();
      return shoal('push', 'pushed');
    }
    assert.match(await pushVersion('one'), /sent 2 of 2 layers[^]* to host-1, host-2, host-3$/);
    const output = await pushVersion('two');
    assert.match(output, 'sent 1 of 2 layers');

    const containers = [{ name: 'app', image: 'pushed', imagePullPolicy: 'Never', command: ['sleep', '600'] }];
    const spec = { nodeName: 'host-3', terminationGracePeriodSeconds: 0, containers };
    await first.apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pushed', labels: { app: 'pushed' } }, spec });
    const [pod] = await cluster.readyPods('app=pushed', 1);
    assert.is(await first.kubectl('exec', 'pushed', '--', 'cat', '/version'), 'two');
    assert.is(pod.status.containerStatuses[0].imageID, `docker.io/library/pushed@${/@(\S+)/.exec(output)[1]}`);

    assert.match(await shoal('remove', 'pushed').catch(String), 'pod default/pushed uses pushed:latest');
    await first.kubectl('delete', 'pod', 'pushed');
    const [, replaced] = /<none> +(\S+)/.exec(await shoal('list'));
    await shoal('remove', 'pushed', `pushed@${replaced}`);
    await until(
      'the blobs to be deleted',
      async () => cluster.peers.every(({ dir }) => readdirSync(join(dir, 'shoal/image-store')).length === 0),
      patienceMs,
    );
  });
}
