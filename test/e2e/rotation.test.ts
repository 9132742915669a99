// After `shoal leave` and `shoal certs rotate`, nothing in a copy of that peer's directory opens the cluster.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent, get } from 'node:https';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { adminCertificate, readAuthority } from '../../runtime/peer/authority.ts';
import { connectClient, readCredentials } from './client.ts';
import { clusterTests, shoalCommand, until } from './cluster.ts';

const on = clusterTests(test, { peers: 3, runtime: 'process' });
const namespace = '/api/v1/namespaces/default',
  secrets = `${namespace}/secrets`;

async function shoal(...args) {
  const { code, stdout, stderr } = await shoalCommand(...args);
  assert.is(code, 0, stdout + stderr);
  return stdout;
}

async function open(peer, credentials, path = secrets) {
  const [response] = await once(get(new URL(path, peer.api.server), { agent: false, ...credentials }), 'response');
  return response.on('error', () => undefined).resume();
}
const statusWith = async (peer, credentials) => (await open(peer, credentials)).statusCode;

async function watchWith(peer, credentials) {
  const watch = await open(peer, credentials, `${secrets}?watch=true`);
  assert.is(watch.statusCode, 200);
  return watch;
}

const bearer = (ca, token) => ({ ca, headers: { authorization: `Bearer ${token}` } });
const decode = (text = '') => Buffer.from(text, 'base64').toString();

/** What the directory gives access to. The tokens stand for those that its log holds or its keys can sign. */
const copied = {};

on('leaving erases the keys and revokes the kubeconfig, also on open connections', async (cluster) => {
  const [first, second, third] = cluster.peers;
  await first.api.json('POST', `${namespace}/serviceaccounts`, { metadata: { name: 'robot' } });
  await first.kubectlOk(
    'create',
    'rolebinding',
    'robot',
    '--clusterrole=cluster-admin',
    '--serviceaccount=default:robot',
  );
  const { status } = await first.api.json('POST', `${namespace}/serviceaccounts/robot/token`, { spec: {} });
  await first.api.json('POST', secrets, {
    type: 'kubernetes.io/service-account-token',
    metadata: { name: 'robot', annotations: { 'kubernetes.io/service-account.name': 'robot' } },
  });
  const { ca } = readCredentials(third.kubeconfig);
  copied.secretToken = bearer(
    ca,
    await until(
      'the token Secret is filled in',
      async () => decode((await first.api.json('GET', `${secrets}/robot`)).data?.token) || undefined,
      20_000,
    ),
  );
  copied.token = bearer(ca, status.token);
  copied.joinToken = (await shoal('token', 'create', '--dir', first.dir)).trim();
  copied.kubeconfig = readCredentials(third.kubeconfig);
  copied.signed = { ca, ...(await adminCertificate(readAuthority(third.dir))) };
  copied.dir = join(cluster.dir, 'copy');
  await third.stop();
  cpSync(third.dir, copied.dir, { recursive: true });
  await third.start();
  await until('it has a quorum', async () => (await third.status())?.quorum, 30_000);

  const watch = await watchWith(first, copied.kubeconfig);
  await shoal('leave', '--yes', '--dir', third.dir);
  await until('its process ends', () => third.pid() === 0, 30_000);
  const files = ['tls', 'kubeconfig', 'log', 'disk.key', 'identity.key'];
  assert.equal(
    files.filter((name) => existsSync(join(copied.dir, name))),
    files,
  );
  assert.equal(
    files.filter((name) => existsSync(join(third.dir, name))),
    [],
  );
  await until('the watch is cut off', () => watch.closed, 20_000);
  for (const peer of [first, second]) {
    await until('the kubeconfig is refused', async () => (await statusWith(peer, copied.kubeconfig)) === 401, 20_000);
  }
});

on('during the grace period old and new credentials both work, without a failed request', async (cluster) => {
  const first = cluster.peer(1),
    laptop = join(cluster.dir, 'laptop'),
    statuses = new Set();
  cpSync(first.kubeconfig, laptop);
  const rotating = { done: false },
    agent = new Agent({ keepAlive: true });
  const rotation = shoal('certs', 'rotate', '--grace', '1h', '--no-wait', '--dir', first.dir).finally(() => {
    rotating.done = true;
  });
  while (!rotating.done) {
    for (const credentials of [copied.signed, copied.token, readCredentials(first.kubeconfig)]) {
      statuses.add(await statusWith(first, credentials));
      statuses.add(await statusWith(cluster.peer(2), { ...credentials, agent }));
    }
  }
  await rotation;
  agent.destroy();
  assert.equal([...statuses], [200]);
  assert.match(await shoal('status', '--kubeconfig', laptop), 'keys are being rotated');
  await shoal('certs', 'renew', '--kubeconfig', laptop);
  const renewed = readCredentials(laptop);
  assert.ok(new X509Certificate(renewed.cert).checkIssued(new X509Certificate(readAuthority(first.dir).cert)));
  assert.is(await statusWith(first, renewed), 200);
});

on('after the rotation nothing from the copy is accepted', async (cluster) => {
  const [first, second] = cluster.peers,
    laptop = join(cluster.dir, 'laptop');
  const watches = [await watchWith(first, copied.signed), await watchWith(second, copied.token)];
  assert.match(await shoal('certs', 'rotate', '--grace', '0s', '--kubeconfig', laptop), 'Rotation complete');
  await until('the watches are cut off', () => watches.every(({ closed }) => closed), 20_000);
  for (const peer of [first, second]) {
    // These clients know only the first CA, and still verify the server.
    for (const name of ['kubeconfig', 'signed', 'token', 'secretToken']) {
      assert.is(await statusWith(peer, copied[name]), 401, `${name} at ${peer.name}`);
    }
    assert.is(await statusWith(peer, readCredentials(laptop)), 200);
    await peer.kubectlOk('get', 'secrets');
  }

  const flags = await cluster.flags('newcomer');
  const [joined, restarted] = await Promise.all([
    shoalCommand('join', first.listen, '--token', copied.joinToken, ...flags),
    shoalCommand('start', '--dir', copied.dir),
  ]);
  assert.is(joined.code, 1);
  assert.match(joined.stdout, /token/);
  assert.match(restarted.stdout, 'left the cluster');
  assert.not.match(restarted.stdout, 'renewed the certificates');

  const admin = connectClient(laptop),
    { data } = await admin.json('GET', `${secrets}/robot`);
  assert.is(await statusWith(first, bearer(decode(data['ca.crt']), decode(data.token))), 200);
  const published = await admin.json('GET', `${namespace}/configmaps/kube-root-ca.crt`);
  assert.is(published.data['ca.crt'], readAuthority(first.dir).cert);
});

on('a peer restores an empty ca.key, and serves under the names of --tls-san', async (cluster) => {
  const second = cluster.peer(2),
    keyFile = join(second.dir, 'tls', 'ca.key'),
    key = readFileSync(keyFile, 'utf8');
  await second.stop();
  writeFileSync(keyFile, '');
  await second.run(['start', '--dir', second.dir, '--tls-san', 'API.example.test,192.0.2.10']);
  await until('the key is back', () => readFileSync(keyFile, 'utf8') === key, 30_000);
  const { socket } = await open(second, { ca: copied.signed.ca, servername: 'api.example.test' }, '/version');
  assert.match(socket.getPeerCertificate().subjectaltname, 'IP Address:192.0.2.10');
});

test.run();
