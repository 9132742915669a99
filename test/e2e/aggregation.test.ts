// An aggregated API, served by a small server of the test's own that knows its callers as any built on
// k8s.io/apiserver does: by the certificate that the cluster publishes the authority of, and the headers that
// come with it. It stands behind a Service and is asked through a peer that does not lead.

import { spawnSync } from 'node:child_process';
import { createServer } from 'node:https';
import type { Server } from 'node:https';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { TLSSocket } from 'node:tls';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createAuthority, issueServing } from '../../runtime/api/http/certificates.ts';
import { clusterTests, until } from './cluster.ts';
import type { Cluster, TestPeer } from './cluster.ts';

const found = spawnSync('kubectl', ['version', '--client'], { encoding: 'utf8' });
if (found.status !== 0) console.log('SKIP kubectl is not installed');
const on = clusterTests(test, { peers: 2, runtime: 'process' },
  found.status === 0 ? test : (name) => test.skip(name));

/** Endpoints may not be on a machine's loopback. */
const host = Object.values(networkInterfaces()).flat()
  .find((each) => each?.family === 'IPv4' && !each.internal)?.address ?? '';

const authority = await createAuthority('users');
const pair = await issueServing(authority, 'sample-api', ['sample-api.default.svc'], []);
const base64 = (text: string): string => Buffer.from(text).toString('base64');

const group = 'wardle.example.com', version = `${group}/v1alpha1`, root = `/apis/${version}`;

interface Flunder { readonly metadata: { readonly name: string }; readonly color?: string }

interface Trust {
  readonly 'requestheader-client-ca-file': string; readonly 'requestheader-allowed-names': string;
  readonly 'client-ca-file': string; readonly 'requestheader-username-headers': string;
}

/** What the server was asked, by whom, and those who watch. */
const seen: string[] = [], watching = new Set<ServerResponse>();
const flunders = new Map<string, Flunder>();
let server: Server | null = null, revision = 1;

const whole = (one: Flunder): object => ({
  apiVersion: version, kind: 'Flunder', ...one,
  metadata: {
    namespace: 'default', uid: one.metadata.name, resourceVersion: String(revision),
    creationTimestamp: '2026-01-01T00:00:00Z', ...one.metadata,
  },
});

const refusal = (code: number, reason: string, message: string): object =>
  ({ kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', message, reason, code });

function serve(request: IncomingMessage, response: ServerResponse, trust: Trust): void {
  const socket = request.socket as TLSSocket, name = String(socket.getPeerCertificate().subject?.CN);
  const allowed = JSON.parse(trust['requestheader-allowed-names']) as readonly string[];
  const answer = (status: number, body: object): void =>
    void response.writeHead(status, { 'content-type': 'application/json', 'x-sample': 'yes' })
      .end(JSON.stringify(body));
  if (!socket.authorized || !allowed.includes(name)) return answer(401, refusal(401, 'Unauthorized', name));
  const { method = '', url = '' } = request;
  const { pathname: path, searchParams: query } = new URL(url, 'https://x');
  const { 'x-remote-user': user, 'x-remote-group': groups } = request.headers;
  seen.push(`${method} ${path} ${String(user)} (${String(groups)})`);
  let text = '';
  request.on('data', (chunk: Buffer) => { text += chunk.toString(); });
  request.on('end', () => {
    if (path === root) {
      return answer(200, { kind: 'APIResourceList', apiVersion: 'v1', groupVersion: version, resources: [{
        name: 'flunders', singularName: 'flunder', namespaced: true, kind: 'Flunder', shortNames: ['fl'],
        verbs: ['create', 'get', 'list', 'watch'],
      }] });
    }
    if (path === `${root}/large`) return void response.writeHead(200).end(Buffer.alloc(20_000_000, 'x'));
    if (path === `${root}/breaks`) {
      response.writeHead(200).write('half');
      return void setTimeout(() => request.socket.destroy(), 100);
    }
    const one = new RegExp(`^${root}/namespaces/default/flunders/([^/]+)$`).exec(path)?.[1];
    if (one !== undefined) {
      const stored = flunders.get(one);
      return stored === undefined ? answer(404, refusal(404, 'NotFound', `flunders "${one}" not found`))
        : answer(200, whole(stored));
    }
    if (path !== `${root}/namespaces/default/flunders`) return answer(404, refusal(404, 'NotFound', path));
    if (method === 'POST') return answer(201, added(JSON.parse(text) as Flunder));
    if (query.get('watch') !== null) {
      watching.add(response.writeHead(200, { 'content-type': 'application/json' }));
      response.on('close', () => watching.delete(response));
      return response.flushHeaders();
    }
    answer(200, { apiVersion: version, kind: 'FlunderList', metadata: { resourceVersion: String(revision) },
      items: [...flunders.values()].map(whole) });
  });
}

function added(one: Flunder): object {
  revision += 1;
  flunders.set(one.metadata.name, one);
  for (const each of watching) each.write(`${JSON.stringify({ type: 'ADDED', object: whole(one) })}\n`);
  return whole(one);
}

async function startServer(port: number, trust: Trust): Promise<number> {
  const started = createServer({
    ...pair, ca: trust['requestheader-client-ca-file'], requestCert: true, rejectUnauthorized: false,
  }, (request, response) => serve(request, response, trust));
  const listening = Promise.withResolvers<void>();
  started.listen(port, host, listening.resolve);
  await listening.promise;
  server = started;
  return (started.address() as AddressInfo).port;
}

async function stopServer(): Promise<void> {
  const closed = Promise.withResolvers<void>();
  if (server === null) return;
  server.close(() => closed.resolve());
  server.closeAllConnections();
  await closed.promise;
  server = null;
}

test.after(stopServer);

async function follower(cluster: Cluster): Promise<TestPeer> {
  const leader = await cluster.leader();
  return cluster.peers.find((peer) => peer !== leader) as TestPeer;
}

const trustOf = async (peer: TestPeer): Promise<Trust> => until('the trust is published', async () => {
  const path = '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication';
  const { status, body } = await peer.api.send('GET', path);
  return status === 200 && (JSON.parse(body) as { data: Trust }).data;
}, 10_000);

let port = 0;

on('what the cluster serves itself is registered', async (cluster) => {
  const text = await (await follower(cluster)).kubectlOk('get', 'apiservices');
  assert.match(text, /^NAME +SERVICE +AVAILABLE +AGE$/m);
  assert.match(text, /^v1\.apps +Local +True /m);
  assert.match(text, /^v1beta1\.metrics\.k8s\.io +Local +True /m);
});

on('a server is registered, trusts the cluster by what it publishes, and is available', async (cluster) => {
  const peer = await follower(cluster), { api } = peer;
  port = await startServer(0, await trustOf(peer));
  await api.json('POST', '/api/v1/namespaces/default/services', {
    apiVersion: 'v1', kind: 'Service', metadata: { name: 'sample-api' }, spec: { ports: [{ port: 443 }] },
  });
  await api.json('POST', '/api/v1/namespaces/default/endpoints', {
    apiVersion: 'v1', kind: 'Endpoints', metadata: { name: 'sample-api' },
    subsets: [{ addresses: [{ ip: host }], ports: [{ port }] }],
  });
  await api.json('POST', '/apis/apiregistration.k8s.io/v1/apiservices', {
    apiVersion: 'apiregistration.k8s.io/v1', kind: 'APIService', metadata: { name: `v1alpha1.${group}` },
    spec: {
      group, version: 'v1alpha1', service: { namespace: 'default', name: 'sample-api' },
      caBundle: base64(authority.cert), groupPriorityMinimum: 2000, versionPriority: 200,
    },
  });
  await peer.kubectlOk('wait', '--for=condition=Available', `apiservice/v1alpha1.${group}`, '--timeout=20s');
  const shown = await peer.kubectlOk('get', 'apiservices', `v1alpha1.${group}`);
  assert.match(shown, / default\/sample-api +True /);
  assert.match(await peer.kubectlOk('api-resources'),
    /^flunders +fl +wardle\.example\.com\/v1alpha1 +true +Flunder$/m);
});

on('its objects are made, read and watched as any other', async (cluster) => {
  const peer = await follower(cluster), { api } = peer;
  seen.length = 0;
  const watch = peer.kubectlStream('get', 'flunders', '-w');
  await until('somebody watches', () => watching.size > 0, 20_000);
  const made = await api.send('POST', `${root}/namespaces/default/flunders`,
    { metadata: { name: 'first' }, color: 'green' });
  assert.is(made.status, 201, made.body);
  assert.is(made.headers['x-sample'], 'yes');
  await until('the watch tells', () => watch.text().includes('first'), 10_000);
  await watch.end();
  await until('the server hears that nobody watches', () => watching.size === 0, 10_000);
  assert.is(await peer.kubectlOk('get', 'flunder', 'first', '-o', 'jsonpath={.color}'), 'green');
  const { code, stderr } = await peer.kubectl('get', 'flunder', 'other');
  assert.is(`${code} ${stderr.trim()}`, '1 Error from server (NotFound): flunders "other" not found');
  assert.ok(seen.includes(`POST ${root}/namespaces/default/flunders kubernetes-admin `
    + '(system:masters, system:authenticated)'), seen.join('\n'));
});

on('whoever may not is kept out here, and whoever may is named to the server', async (cluster) => {
  const peer = await follower(cluster);
  const asked = ['get', 'flunders', '-o', 'name', '--as=jane', '--as-group=dev'];
  seen.length = 0;
  assert.match((await peer.kubectl(...asked)).stderr,
    /flunders\.wardle\.example\.com is forbidden: User "jane" cannot list resource "flunders"/);
  assert.equal(seen.filter((line) => line.includes('jane')), []);
  await peer.kubectlOk('create', 'clusterrole', 'flunders', '--verb=list', `--resource=flunders.${group}`);
  await peer.kubectlOk('create', 'clusterrolebinding', 'flunders', '--clusterrole=flunders', '--group=dev');
  assert.is((await peer.kubectlOk(...asked)).trim(), `flunder.${group}/first`);
  assert.ok(seen.some((line) => line.endsWith('flunders jane (dev, system:authenticated)')), seen.join('\n'));
});

on('an answer of any length comes whole, and one that breaks off does not pass for it', async (cluster) => {
  const peer = await follower(cluster), { api } = peer;
  assert.is((await api.send('GET', `${root}/large`)).body.length, 20_000_000);
  const half = await api.send('GET', `${root}/breaks`).then(() => 'whole', () => 'broken');
  assert.is(half, 'broken');
  // kubectl speaks HTTP/2.
  assert.is((await peer.kubectl('get', '--raw', `${root}/breaks`)).code, 1);
  assert.is((await peer.kubectlOk('get', '--raw', `${root}/large`)).length, 20_000_000);
});

on('a server that is gone is told of, and found again', async (cluster) => {
  const peer = await follower(cluster), trust = await trustOf(peer);
  await stopServer();
  await until('it is not available', async () => {
    const text = await peer.kubectlOk('get', 'apiservices', `v1alpha1.${group}`);
    return text.includes('False (FailedDiscoveryCheck)');
  }, 60_000);
  const { stderr } = await peer.kubectl('get', '--raw', `${root}/namespaces/default/flunders`);
  assert.match(stderr, /^Error from server \(ServiceUnavailable\): /);
  assert.match(await peer.kubectlOk('get', 'nodes'), /Ready/);
  await startServer(port, trust);
  await peer.kubectlOk('wait', '--for=condition=Available', `apiservice/v1alpha1.${group}`, '--timeout=60s');
  assert.match(await peer.kubectlOk('get', 'flunders'), /first/);
});

test.run();
