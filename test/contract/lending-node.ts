// Runs on a test host: pulls from scripted registries on its loopback, and exports what arrived.
//
//     node lending-node.ts classic|containerd-store|containerd SOCKET FOLDER

import assert from 'node:assert/strict';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import Dockerode from 'dockerode';
import { connectCri } from '../../runtime/engines/containerd/client.ts';
import { containerdImages } from '../../runtime/engines/containerd/images.ts';
import { withApiVersion } from '../../runtime/engines/docker/api-version.ts';
import { dockerImages } from '../../runtime/engines/docker/images.ts';
import { readArchive } from '../../runtime/engines/images/store/read-archive.ts';
import { digestOf } from '../../runtime/engines/images/store/streams.ts';
import { indexTar } from '../../runtime/engines/images/store/tar-file.ts';
import { writeArchive } from '../../runtime/engines/images/store/write-archive.ts';
import { pullFailureKind } from '../../runtime/engines/shared/pull-failures.ts';
import { configFor, scriptedRegistry, uniqueLayer } from './scripted-registry.ts';

const [kind, socketPath, folder] = process.argv.slice(2);
const cri = kind === 'containerd' ? connectCri(socketPath) : null;
const engine = cri ? containerdImages(cri) : dockerImages(withApiVersion(new Dockerode({ socketPath })));
const signal = AbortSignal.timeout(200_000);
const isPeer = ({ headers }) => headers['user-agent']?.startsWith('shoal/');

async function failureKind(status, code, message, methods) {
  const intercept = ({ method, url }, response) =>
    methods.includes(method) &&
    url.includes('/manifests/') &&
    response
      .writeHead(status, { 'content-type': 'application/json' })
      .end(JSON.stringify({ errors: [{ code, message }] }));
  const registry = await scriptedRegistry([await uniqueLayer()], { intercept });
  const error = await engine.pull(`${registry.repository}:1`, [], signal).catch((thrown) => thrown);
  registry.close();
  return { kind: pullFailureKind(error), message: error.message };
}

const answers = [
  ['limit', 429, 'TOOMANYREQUESTS', 'You have reached your unauthenticated pull rate limit.'],
  ['refusal', 403, 'DENIED', 'requested access to the resource is denied'],
  ['refusal', 404, 'MANIFEST_UNKNOWN', 'manifest unknown'],
  ['outage', 503, 'UNAVAILABLE', 'back soon'],
];
await Promise.all(
  answers.map(async ([expected, ...answer]) => {
    // Docker Hub counts only a manifest's GET, and always answers its HEAD.
    for (const methods of [['GET'], ['GET', 'HEAD']]) {
      const failure = await failureKind(...answer, methods);
      assert.equal(failure.kind, expected, `${answer[0]} for ${methods}: ${failure.message}`);
    }
  }),
);

/** Loads an image as a pushed or borrowed one arrives, and returns its two lowest layers. */
async function loadedBase() {
  const layers = await Promise.all([1, 2, 3].map(uniqueLayer));
  const blobOf = (data) => ({ data, digest: digestOf(data), size: data.length });
  const build = { config: blobOf(configFor(layers)), layers: layers.map(blobOf) };
  const name = `shoal.dev/loaded:${build.config.digest.slice(7)}`;
  const archive = writeArchive(name, build, ({ data }) => [data]);
  await engine.load(name, archive, signal);
  return layers.slice(0, 2);
}

async function assertLendable(id, layers) {
  assert.ok(await engine.isComplete(id));
  await using file = await open(join(folder, 'export.tar'), 'w+');
  for await (const chunk of engine.save(id, signal)) await file.write(chunk);
  const [{ builds }] = (await readArchive(await indexTar(file))).images;
  assert.ok(builds[0].digests.includes(id));
  assert.deepEqual(
    builds[0].layers.map(({ digest }) => digest),
    layers.map(digestOf),
  );
}

const login = { username: 'me', password: 'right' };
const basic = `Basic ${btoa('me:right')}`;

function requireToken({ url, headers }, response) {
  if (url.startsWith('/token')) {
    if (headers.authorization !== basic) return response.writeHead(401).end();
    return response.end(JSON.stringify({ token: 'pass' }));
  }
  const challenge = `Bearer realm="http://${headers.host}/token",service="test"`;
  return headers.authorization !== 'Bearer pass' && response.writeHead(401, { 'www-authenticate': challenge }).end();
}

const requirePassword = ({ headers }, response) =>
  headers.authorization !== basic && response.writeHead(401, { 'www-authenticate': 'Basic realm="test"' }).end();

// An image that shares its base with a loaded one can be lent, and only the base is downloaded for that.
for (const [hasIndex, guard] of [
  [false, requirePassword],
  [true, requireToken],
]) {
  const layers = [...(await loadedBase()), await uniqueLayer()];
  const fetched = [];
  function intercept(request, response) {
    if (guard(request, response)) return true;
    if (isPeer(request)) fetched.push(request.url.split('/').at(-1));
    return false;
  }
  const registry = await scriptedRegistry(layers, { intercept, hasIndex });
  const before = await engine.list();
  const id = await engine.pull(`${registry.repository}:1`, [login], signal);
  registry.close();
  await assertLendable(id, layers);
  const base = registry.layers.slice(0, 2).map(({ digest }) => digest);
  assert.deepEqual(fetched, base.slice(0, fetched.length));
  assert.equal((await engine.list()).length, before.length + 1);
}

// A wrong download leaves the pull successful and the image incomplete, and the next pull completes it.
{
  const layers = [...(await loadedBase()), await uniqueLayer()];
  let isBroken = true;
  let wasAsked = false;
  function intercept(request, response) {
    wasAsked ||= isPeer(request);
    return isBroken && isPeer(request) && response.end('not the layer');
  }
  const registry = await scriptedRegistry(layers, { intercept });
  const id = await engine.pull(`${registry.repository}:1`, [], signal);
  // The classic store, and Docker since 29.9, need no help.
  if (kind === 'classic') assert.equal(wasAsked, false);
  assert.equal(await engine.isComplete(id), !wasAsked);
  isBroken = false;
  assert.equal(await engine.pull(`${registry.repository}:1`, [], signal), id);
  registry.close();
  await assertLendable(id, layers);
}
cri?.close();
