// After an upgrade of Shoal, the first `up` must not restart a project's pods or lose its rollback target.

import { chmodSync, chownSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busybox } from '../../docker.ts';
import { until } from '../../e2e/cluster.ts';
import { projectFolder } from '../../e2e/compose/desk.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import { runTrial } from '../runner/trial.ts';

const running = (program) => ({ build: '.', command: ['sh', '-c', `trap exit TERM; busybox ${program} & wait`] });
const fileOf = (version) => ({
  services: {
    db: {
      ...running('httpd -f -p 5432'),
      volumes: ['data:/data'],
      healthcheck: { test: 'true', start_interval: '1s', start_period: '5s' },
      mem_limit: '64m',
      memswap_limit: '128m',
      pids_limit: 100,
      oom_score_adj: 100,
      cpu_shares: 512,
    },
    web: {
      ...running('httpd -f -p 8000'),
      ports: ['0.0.0.0:8000:8000'],
      'x-shoal': { domain: 'shop.example.com' },
      environment: { VERSION: version },
      secrets: [{ source: 'key', uid: '33', mode: 0o400 }],
      depends_on: { db: { condition: 'service_healthy', restart: true } },
    },
    worker: { ...running('sleep 86400'), volumes: ['./key:/key:ro'], links: ['db'] },
  },
  volumes: { data: {} },
  secrets: { key: { file: './key' } },
});

export async function upgradeProject(previous: readonly string[]): Promise<void> {
  const cluster = await startHostCluster({ lans: [0], shoal: previous, inMemory: true });
  await runTrial({ cluster }, async () => {
    const node = cluster.peer(1);
    const old = projectFolder(node, node.kubeconfig, 'shop', previous);
    const { shoal, dir, write } = projectFolder(node, node.kubeconfig, 'shop');
    const containers = async () => (await node.docker.listContainers()).map(({ Id }) => Id).sort();

    write({ Dockerfile: `FROM ${busybox}\nENV BUILT=yes\n`, key: 'private' });
    chownSync(join(dir, 'key'), 1000, 1000);
    chmodSync(join(dir, 'key'), 0o600);
    for (const version of [1, 2]) {
      write({ 'compose.yaml': fileOf(version) });
      await old.shoal.ok('up');
    }
    const before = await containers();
    async function expectNoChange(when) {
      const output = await shoal.ok('up');
      assert.is(output.match(/ is unchanged/g)?.length, 3, output);
      assert.equal(await containers(), before);
      assert.match(await shoal.ok('up', '--rollback', '--dry-run'), 'web restarts');
      console.log(`${when}: all ${before.length} containers stayed, and a rollback still leads to the first version`);
    }

    await expectNoChange('the new command on the old node');
    await node.stop();
    await node.start([...shoalCommand, 'start']);
    const finish = [...shoalCommand, 'upgrade', 'finish', '--kubeconfig', node.kubeconfig];
    console.log(await until('the new feature level', () => node.ok(finish), patienceMs));
    await expectNoChange('after the upgrade');
    assert.is((await old.shoal.ok('up')).match(/ is unchanged/g)?.length, 3);
    assert.match((await old.shoal.run(['down', '-v'])).stderr, 'shop is protected');
    console.log('the old command still deploys, and asks for consent');

    await shoal.ok('up', '--force-recreate', '--no-deps', 'worker');
    assert.is(await shoal.ok('exec', '-T', 'worker', 'busybox', 'stat', '-c', '%a %u:%g', '/key'), '400 1000:1000');
    console.log('--force-recreate gave the private file its mode and owner');
  });
}
