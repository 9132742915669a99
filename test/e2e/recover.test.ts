// `shoal recover` by the command line: two of three machines are gone for good, the third goes on, and a new
// one takes the place of one that was lost. Then `shoal backup` and `shoal restore`.

import { once } from 'node:events';
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { clusterTests, figure, shoalCommand, until } from './cluster.ts';
import type { TestPeer } from './cluster.ts';
import { configMap, paths } from './workloads.ts';
import { clientOf, readCredentials } from './client.ts';
import { readSettings } from '../../runtime/peer/settings.ts';
import { createKeyFile } from '../../runtime/admin/backup/key.ts';
import { removePods } from '../../runtime/admin/machine/remove-pods.ts';

const on = clusterTests(test, { peers: 3, runtime: 'process' });
let last: TestPeer;

on('while the cluster has a leader there is nothing to recover', async (cluster) => {
  const { code, stderr } = await shoalCommand('recover', '--yes', '--kubeconfig', cluster.peer(1).kubeconfig);
  assert.is(code, 1);
  assert.match(stderr, /peer-\d is the leader: there is nothing to recover/);
});

on('the last of three shows what is left, asks, and goes on', async (cluster) => {
  const leader = await cluster.leader();
  await leader.api.json('POST', paths.configMaps, configMap('before'));
  await until('all three vote', async () => (await leader.status())?.survives === 1, 30_000);
  last = cluster.peers.find((peer) => peer !== leader) as TestPeer;
  await until('the last one has it', async () =>
    (await last.api.send('GET', `${paths.configMaps}/before`)).status === 200, 10_000);
  await Promise.all(cluster.peers.filter((peer) => peer !== last).map((peer) => peer.kill()));
  await until('it is alone', async () => (await last.status())?.leader === null, 10_000);
  const { kubeconfig } = last;
  await shoalCommand('backup', 'keygen', join(cluster.dir, 'key'));
  assert.is((await last.api.send('GET', '/shoal/v1/backup')).status, 503);
  const unsure = await shoalCommand('recover', '--kubeconfig', kubeconfig);
  assert.is(unsure.code, 2);
  assert.match(unsure.stderr, /nothing was changed: pass --yes/);
  const lost = cluster.peers.filter((peer) => peer !== last).map(({ name }) => name).sort().join(', ');
  assert.ok(unsure.stdout.includes(`Writes that only ${lost} held will be lost`), unsure.stdout);
  assert.match(unsure.stdout, 'refuses connections, so that machine seems to be on');
  const started = performance.now();
  const done = await shoalCommand('recover', '--yes', '--kubeconfig', kubeconfig);
  assert.is(done.code, 0, done.stderr);
  figure('recover: the last of three takes writes again', performance.now() - started);
  assert.match(done.stdout, /leads in term \d+; the others follow/);
  assert.is((await last.api.send('GET', `${paths.configMaps}/before`)).status, 200);
  await last.api.json('POST', paths.configMaps, configMap('after'));
  const status = await last.status();
  assert.is(status?.epoch, 1);
  assert.equal(status?.members.map(({ name }) => name), [last.name]);
});

on('a new peer joins it', async (cluster) => {
  const fourth = await cluster.join(last);
  assert.is((await fourth.api.send('GET', `${paths.configMaps}/after`)).status, 200);
});

let heartbeats = 0;
const monitor = createServer((_, response) => {
  heartbeats += 1;
  response.end();
}).unref();

on('a backup starts a separate cluster, which takes backups on a schedule, and notifies once resumed', async (cluster) => {
  await once(monitor.listen(0, '127.0.0.1'), 'listening');
  const notify = async ({ kubeconfig }, ...args) => (await shoalCommand('notify', ...args, '--kubeconfig', kubeconfig)).stdout;
  assert.match(await notify(last, '--heartbeat', `http://127.0.0.1:${monitor.address().port}/`), 'URL answered');
  const [file, key, otherKey, scheduled] = ['backup', 'key', 'other-key', 'scheduled'].map((name) => join(cluster.dir, name));
  assert.match((await last.kubectl('get', '--raw', '/shoal/v1/backup', '--as', 'somebody')).stderr, 'Forbidden');
  const saved = await shoalCommand('backup', file, '--key-file', key, '--kubeconfig', last.kubeconfig);
  assert.match(saved.stdout, 'contents of volumes are not included', saved.stderr);
  await notify(last, '--off');

  // One of the lost machines is set up again, under its old name and address.
  const fresh = cluster.peers.find((peer) => peer.pid() === 0), oldId = fresh.id();
  const { apiPort } = readSettings(fresh.dir), old = readCredentials(last.kubeconfig);
  const restore = (keyFile) => shoalCommand('restore', file, '--key-file', keyFile, '--no-start', '--dir', fresh.dir,
    '--name', fresh.name, '--node-ip', fresh.hostIP, '--listen', fresh.listen, '--api-host', fresh.hostIP,
    '--api-port', String(apiPort), '--runtime', 'process', '--backup-dir', scheduled, '--backup-key-file', key);
  assert.match((await restore(key)).stderr, 'already holds a peer');
  await removePods(fresh.dir, () => undefined);
  rmSync(fresh.dir, { recursive: true });
  await createKeyFile(otherKey);
  assert.match((await restore(otherKey)).stderr, 'wrong key');
  assert.not.ok(existsSync(fresh.dir));
  assert.is((await restore(key)).stderr, '');
  heartbeats = 0;
  await fresh.start();

  await until('a scheduled backup', async () =>
    /^shoal_backup_last_success_timestamp_seconds [1-9]/m.test((await fresh.kubectl('get', '--raw', '/metrics')).stdout), 60_000);
  const verified = await shoalCommand('backup', 'verify', join(scheduled, readdirSync(scheduled)[0]), '--key-file', key);
  assert.match(verified.stdout, /is intact: \d+ objects at revision 1\d{9},/);
  assert.is((await fresh.kubectl('get', 'configmap', 'before', 'after')).code, 0);
  assert.is.not(fresh.id(), oldId);
  const { server, ca } = readCredentials(fresh.kubeconfig), stranger = clientOf(server, { ...old, ca });
  assert.is((await stranger.send('GET', paths.configMaps)).status, 401);

  assert.match(await notify(fresh), 'Notifications are paused');
  assert.is(heartbeats, 0);
  assert.match(await notify(fresh, '--resume'), 'The leader calls the heartbeat URL');
  await until('a heartbeat', async () => heartbeats > 0, 120_000);
});

test.run();
