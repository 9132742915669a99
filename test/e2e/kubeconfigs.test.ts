// People's kubeconfigs: a colleague's from `shoal access`, and the one of `shoal add` when a member leaves.

import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { chooseServers, parseMemberKubeconfig } from '../../runtime/admin/ssh/api-servers.ts';
import { readSavedCluster, saveCluster } from '../../runtime/admin/ssh/user-kubeconfig.ts';
import { openClient } from '../../runtime/client/requests.ts';
import { clusterTests, shoalCommand, until } from './cluster.ts';
import type { Cluster } from './cluster.ts';

const on = clusterTests(test, { peers: 3, runtime: 'process' });

async function shoal(kubeconfig: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await shoalCommand(...args, '--kubeconfig', kubeconfig);
  assert.is(code, 0, `shoal ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout + stderr;
}

async function grant({ dir, peer }: Cluster, file: string, ...args: string[]): Promise<string> {
  await shoal(peer(1).kubeconfig, 'access', 'grant', ...args, '--out', join(dir, file));
  return join(dir, file);
}

const codes = (kubeconfig: string, ...calls: string[]): Promise<number[]> =>
  Promise.all(
    calls.map(async (call) => {
      const [method = '', path = ''] = call.split(' ');
      return (await openClient({ kubeconfig }).send(method, path)).status;
    }),
  );
const secretsIn = (namespace: string): string => `GET /api/v1/namespaces/${namespace}/secrets`;

on('a colleague gets a role in one namespace, sees the status, and loses all of it', async (cluster) => {
  const admin = cluster.peer(1).kubeconfig,
    ada = await grant(cluster, 'ada', 'ada', '--no-confine');
  assert.is(statSync(ada).mode & 0o777, 0o600);
  await until('the role edit', async () => (await codes(ada, secretsIn('default')))[0] === 200, 30_000);
  assert.equal(
    await codes(
      ada,
      secretsIn('kube-system'),
      'GET /shoal/v1/backup',
      'POST /shoal/v1/leave',
      'POST /shoal/v1/volumes/prune',
    ),
    [403, 403, 403, 403],
  );
  assert.match(await shoal(ada, 'status'), 'Leader: ');
  assert.match(await shoal(ada, 'volume'), 'no local or replicated volumes');

  const again = await grant(
    cluster,
    'ada-2',
    'ada',
    '--role',
    'view',
    '-n',
    'default',
    '-n',
    'kube-public',
    '--ttl',
    '1h',
  );
  assert.equal(await codes(ada, secretsIn('default'), 'GET /api/v1/namespaces/kube-public/pods'), [403, 200]);
  const listed = /^ada +view in default, view in kube-public +(\S+)$/m.exec(await shoal(admin, 'access', 'list'));
  assert.ok(Date.parse(listed?.[1] ?? '') > Date.now() + 300 * 86_400_000, `the longer life is listed: ${listed}`);

  await shoal(admin, 'access', 'revoke', 'ada');
  assert.match(await shoal(admin, 'access', 'list'), 'Nobody');
  await grant(cluster, 'ada-3', 'ada', '--no-confine');
  for (const file of [ada, again]) assert.equal(await codes(file, 'GET /shoal/v1/status'), [401], file);
});

on("cluster-admin can run Shoal's own commands until it is revoked", async (cluster) => {
  const grace = await grant(cluster, 'grace', 'grace', '--role', 'cluster-admin');
  assert.equal(await codes(grace, 'GET /shoal/v1/backup/plan', secretsIn('kube-system')), [200, 200]);
  await shoal(cluster.peer(1).kubeconfig, 'access', 'revoke', 'grace');
  assert.equal(await codes(grace, 'GET /shoal/v1/backup/plan'), [401]);
});

on('a slip grants nothing, and overwrites nothing', async ({ peer, dir }) => {
  const { kubeconfig } = peer(1),
    output = ['--out', join(dir, 'slip')];
  for (const [args, message] of [
    [['grant', 'bob', '--role', 'editor', ...output], 'no ClusterRole "editor"'],
    [['grant', 'bob', '-n', 'nowhere', ...output], 'no namespace "nowhere"'],
    [['grant', 'Bob@example.com', ...output], 'lowercase letters'],
    [['grant', 'bob', '--out', kubeconfig], 'exists'],
    [['revoke', 'bob'], 'bob was granted no access'],
  ] as const)
    assert.match((await shoalCommand('access', ...args, '--kubeconfig', kubeconfig)).stderr, message);
});

on('a saved kubeconfig outlives the member that it came from', async (cluster) => {
  const path = join(cluster.dir, 'laptop'),
    gone = cluster.peer(3);
  const access = await until(
    'every member in the kubeconfig',
    () =>
      [parseMemberKubeconfig(readFileSync(gone.kubeconfig, 'utf8'), gone.hostIP)].find(({ urls }) => urls.size === 3),
    30_000,
  );
  const servers = await chooseServers('shoal', [{ access, hostname: '' }], null),
    moved = `shoal/${cluster.peer(2).name}`;
  saveCluster(path, 'shoal', { ...access, servers: new Map([...servers, [moved, { url: 'https://127.0.0.99:1' }]]) });
  assert.match(await shoal(path, 'status'), `The context "${moved}" has an old address`);

  saveCluster(path, 'shoal', { ...access, servers });
  await gone.kill();
  await cluster.leader([cluster.peer(1), cluster.peer(2)]);
  assert.match(await shoal(path, 'remove', gone.name, '--yes'), 'Renewed the certificate');
  await until('the removal', async () => (await cluster.peer(1).status())?.members.length === 2, 60_000);
  assert.not(readSavedCluster(path, 'shoal')?.servers.has(`shoal/${gone.name}`), 'its context is gone');
  assert.match(await shoal(path, 'status', '--context', 'shoal'), 'Leader: ');
});

test.run();
