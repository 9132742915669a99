// Exports and loads that leave out known layers, on both of Docker's image stores and on containerd.

import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { writeArchive } from '../../runtime/engines/images/store/write-archive.ts';
import { needingContainerd, startContainerd } from '../containerd.ts';
import { hasContainerdStore } from '../e2e/docker-setup.ts';
import { needingHosts, startHosts } from '../e2e/hosts.ts';
import { until } from '../until.ts';
import { connectEngine, imageOf, openNode } from './layered-images.ts';

const signal = new AbortController().signal;

async function onHost(options, body) {
  const hosts = await startHosts({ lans: [0], inMemory: true, ...options });
  await body(hosts.all[0]).finally(hosts.close);
}

async function checkLoads(host, engine) {
  const sent = [];
  let beforeLoad = async () => {};
  const store = { ...engine.store, load: (...args) => beforeLoad().then(() => engine.store.load(...args)) };
  const node = openNode({ ...engine, store }, mkdtempSync(join(host.dir, 'peer-')), ({ name, data }) => {
    if (name !== undefined) sent.push(name);
    return [data];
  });
  async function layersSentFor(names, fields = {}) {
    const image = { ...(await imageOf(names)), ...fields };
    const id = await node.fetchSpare(image);
    assert.is(await node.findSpare(image), id);
    assert.ok(await store.isComplete(id));
    return sent.splice(0);
  }
  async function prune() {
    beforeLoad = async () => {};
    for (const image of await store.list()) if (image.tags.join().includes('/loaded:')) await store.remove(image);
  }

  assert.equal(await layersSentFor(['a', 'b', 'c']), ['a', 'b', 'c']);
  assert.equal(await layersSentFor(['a', 'b', 'd']), ['d']);
  assert.equal(await layersSentFor(['a', 'b']), []);
  assert.equal(await layersSentFor(['a', 'e', 'b']), ['e', 'b']);
  assert.equal(await layersSentFor(['a', 'f'], { copies: [] }), ['a', 'f'], 'no node has verified this image');
  await prune();
  assert.equal(await layersSentFor(['a', 'g']), ['a', 'g']);
  // The base goes after the node has decided to leave it out.
  beforeLoad = prune;
  assert.ok((await layersSentFor(['a', 'h'])).includes('a'));
  assert.equal(await layersSentFor(['a', 'i']), ['i']);
  const together = await Promise.all(['m', 'n'].map((top) => imageOf(['base', 'runtime', top])));
  await Promise.all(together.map(node.fetchSpare));
  assert.equal(sent.splice(0).sort(), ['base', 'm', 'n', 'runtime']);
  const [built] = (await imageOf(['j', 'k'])).builds;
  const archive = writeArchive('built-here:1', built, ({ data }) => [data]);
  const isKnownById = (await store.load('built-here:1', archive, signal)) === built.config.digest;
  assert.equal(await layersSentFor(['j', 'k']), isKnownById ? [] : ['j', 'k']);
  await node.close();
}

async function checkExports(host, { store, docker }) {
  const plain = ({ digest, size }) => ({ digest, size });
  async function build(name, layers) {
    const [made] = (await imageOf(layers, (layer) => (layer.startsWith('large') ? 2_100 : 1))).builds;
    await store.load(
      name,
      writeArchive(name, made, ({ data }) => [data]),
      signal,
    );
    return { name, config: plain(made.config), layers: made.layers.map(plain) };
  }
  const tags = async () =>
    (await docker.listImages()).flatMap((each) => [...each.RepoTags, ...(each.RepoDigests ?? [])]).sort();
  function runExport(images, held, { env = [], ...options } = {}) {
    const job = JSON.stringify({ names: images.map(({ name }) => name), held, ...options });
    const command = [process.execPath, join(import.meta.dirname, 'export-node.ts'), job];
    return host.ok(['env', `XDG_CACHE_HOME=${host.dir}`, ...env, ...command]);
  }
  let lastFallback;
  async function isQuick(images, held, options) {
    const before = await tags();
    const { exportedBytes, fallback, builds } = JSON.parse(await runExport(images, held, options));
    const byDigest = (list) =>
      Object.fromEntries(list.map(({ config, layers }) => [config.digest, { config, layers }]));
    assert.equal(byDigest(builds), byDigest(images));
    assert.equal(await tags(), before);
    lastFallback = fallback;
    return exportedBytes < 100_000;
  }

  const first = await build('app:1', ['large', 'small', 'one']);
  const held = first.layers;
  assert.not.ok(await isQuick([first], []));
  const changed = [await build('app:2', ['large', 'small', 'two']), await build('other:1', ['large', 'two', 'three'])];
  assert.ok(await isQuick(changed, held), 'the first change');
  assert.is(lastFallback, undefined);
  assert.ok(await isQuick(changed, held.slice(0, 1)), 'for a cluster that lacks what Docker has pushed before');
  assert.not.ok(await isQuick([changed[0]], held, { lost: [held[0].digest] }));

  const ownTags = (await tags()).join();
  await runExport(changed, held, { isKilled: true }).then(assert.unreachable, () => undefined);
  await until('the names of a killed export to go', async () => (await tags()).join() === ownTags);

  // Another computer has sent this base, so the classic store knows no digest for it.
  const foreign = await build('foreign:1', ['large-too', 'one']);
  await isQuick([foreign], foreign.layers.slice(0, 1));
  assert.ok(await isQuick([foreign], foreign.layers.slice(0, 1)));

  // An engine that can't reach the listener, and one without a socket here.
  const elsewhere = `nsenter --net=/run/netns/${(await host.ok(['ip', 'netns', 'identify'])).replace(host.name, 'router')}`;
  assert.not.ok(await isQuick(changed, held, { env: elsewhere.split(' ') }));
  assert.match(lastFallback, /^Docker refused .*push/);
  const relay =
    'net.createServer({ allowHalfOpen: true }, (s) => s.pipe(net.connect(process.argv[1])).pipe(s)).listen(2375, "127.0.0.1")';
  host.spawn([process.execPath, '-e', relay, join(host.dir, 'docker.sock')]);
  const remote = 'DOCKER_HOST=tcp://127.0.0.1:2375';
  await until('the relay', () => host.ok(['env', remote, 'docker', 'version']));
  assert.not.ok(await isQuick(changed, held, { env: [remote] }));
}

// An older Docker has no containerd store to test. `npm run test:newer` brings one that has.
for (const imageStore of hasContainerdStore() ? ['classic', 'containerd'] : ['classic']) {
  needingHosts(test)(`Docker's ${imageStore} image store loads and exports only new layers`, () =>
    onHost({ imageStore }, async (host) => {
      const engine = connectEngine('docker', join(host.dir, 'docker.sock'));
      await checkLoads(host, engine);
      await checkExports(host, engine);
    }),
  );
}

needingContainerd(test)('containerd loads only new layers', () =>
  onHost({ docker: false }, async (host) => {
    const daemon = await startContainerd(host.dir, (command) => host.spawn(command, join(host.dir, 'log')));
    const engine = connectEngine('containerd', daemon.socket);
    await checkLoads(host, engine).finally(engine.close).finally(daemon.close);
  }),
);

test.run();
