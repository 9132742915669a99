// Backups of a compose project on one real host: its restored copy, and a restore in place that has lost its image.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { until } from './cluster.ts';
import { needingCompose, projectFolder } from './compose/desk.ts';
import { patienceMs, shoalCommand, startHostCluster } from './host-cluster.ts';

const withCompose = needingCompose(test);
let cluster;
let saving;
test.after(() => cluster?.close());

async function savedProject() {
  cluster = await startHostCluster({ lans: [0] });
  const host = cluster.peer(1);
  const { shoal: compose, dir, write } = projectFolder(host, host.kubeconfig, 'shop');
  const shoal = (...args) => host.ok([...shoalCommand, ...args, '--kubeconfig', host.kubeconfig]);
  const backup = [join(host.dir, 'night.backup'), '--key-file', join(dir, 'key')];
  write({ 'image/Dockerfile': `FROM ${busybox}\nENV BUILT=yes\n`, key: 'a throwaway passphrase' });
  for (const VERSION of ['1', '2']) {
    const command = ['sh', '-c', 'trap exit TERM; busybox httpd -f -p 8000 & wait'];
    const app = {
      build: 'image',
      command,
      restart: 'always',
      environment: { VERSION },
      ports: ['8080:8000'],
      volumes: ['data:/data'],
    };
    write({ 'compose.yaml': { services: { app }, volumes: { data: {} } } });
    await compose.ok('up', '-d');
  }
  await compose.ok('exec', '-T', 'app', 'sh', '-c', 'echo saved >/data/row');
  await shoal('backup', ...backup, '--repository', join(host.dir, 'repository'));
  await compose.ok('exec', '-T', 'app', 'sh', '-c', 'echo later >/data/row');
  const seenBy = (project) =>
    compose.ok('-p', project, 'exec', '-T', 'app', 'sh', '-c', 'echo $VERSION $(cat /data/row)');
  return {
    host,
    compose,
    dir,
    shoal,
    seenBy,
    restore: (...args) => shoal('restore', ...backup, '--namespace', 'shop', ...args),
  };
}

withCompose('the commands work on a restored copy, and leave the original alone', async () => {
  const { host, compose, dir, restore, seenBy } = await (saving ??= savedProject());
  const original = () => host.kubectl('-n', 'shop', 'get', 'deployments,services,configmaps', '-o', 'json');
  const before = await original();
  assert.match(await restore('--as', 'old'), 'shoal compose -p old start');
  await compose.ok('-p', 'old', 'data', 'export', 'data', 'out');
  assert.ok(existsSync(join(dir, 'out/row')));
  await compose.ok('-p', 'old', 'start');
  assert.is(await seenBy('old'), '2 saved');
  await compose.ok('-p', 'old', 'up', '--rollback');
  assert.is(await seenBy('old'), '1 saved');
  await compose.ok('-p', 'old', 'up', '-d');
  assert.is(await seenBy('old'), '2 saved');
  assert.not.match(await host.kubectl('-n', 'old', 'get', 'services'), 'LoadBalancer');

  const refresh = (hook) => restore('--as', 'old', '--refresh', '--yes', '--hook', hook);
  await compose.ok('-p', 'old', 'exec', '-T', 'app', 'sh', '-c', 'echo own >/data/row');
  assert.match(await refresh('nothing:true').catch(String), 'no such service: nothing');
  assert.is(await seenBy('old'), '2 own');
  const failure = await refresh('app:echo hooked >>/data/row; echo complaint >&2; exit 3').catch(String);
  assert.match(failure, 'the data is refreshed, but the hook in app has failed: complaint');
  assert.is(await seenBy('old'), '2 saved hooked');

  await compose.ok('-p', 'old', 'down', '--volumes', '--confirm', 'old');
  assert.is(await original(), before);
  assert.is(await seenBy('shop'), '2 later');
});

withCompose('a restore in place brings back the built image, and ends when the service is ready', async () => {
  const { host, compose, shoal, restore, seenBy } = await (saving ??= savedProject());
  const image = await host.kubectl('-n', 'shop', 'get', 'deployment', 'app', '-o', 'jsonpath={..containers[0].image}');
  await compose.ok('down', '--confirm', 'shop');
  await shoal('image', 'remove', '--force', image);
  await until('the removal', async () => !(await shoal('image', 'list')).includes('shop-app'), patienceMs);
  const said = await restore('--yes');
  assert.match(said, 'Bringing back the image shop-app');
  assert.match(said, 'Ready again: deployment/app.');
  assert.is(await seenBy('shop'), '2 saved');
});

test.run();
