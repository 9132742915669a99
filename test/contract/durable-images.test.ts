// Images in a real Docker and containerd after a power cut, which leaves their metadata whole and their files empty.

import { globSync, mkdtempSync, readFileSync, truncateSync, utimesSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { createHash } from 'node:crypto';
import { pack } from 'tar-stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connectCri } from '../../runtime/engines/containerd/client.ts';
import { containerdImageDisk } from '../../runtime/engines/containerd/image-disk.ts';
import { containerdImages } from '../../runtime/engines/containerd/images.ts';
import { dockerImageDisk } from '../../runtime/engines/docker/image-disk.ts';
import { dockerImages } from '../../runtime/engines/docker/images.ts';
import { architecture, sandboxImage } from '../../runtime/engines/images/archive.ts';
import { DurableImages } from '../../runtime/engines/images/durable-images.ts';
import { pullAndRecord } from '../../runtime/engines/images/own-images.ts';
import { openPulledImages } from '../../runtime/engines/images/pulled-images.ts';
import { writeArchive } from '../../runtime/engines/images/store/write-archive.ts';
import { label } from '../../runtime/engines/shared/labels.ts';
import { needingContainerd, startContainerd } from '../containerd.ts';
import { needingHosts, startHosts } from '../e2e/hosts.ts';
import { until } from '../until.ts';

const onHosts = needingHosts(test);
const never = () => new Promise(() => {});
let hosts;
let docker;
let root;
let engine;

test.after(() => hosts?.close());

/** `body` gets a new directory for a peer. */
function onDocker(title, body) {
  onHosts(title, async () => {
    hosts ??= await startHosts({ lans: [0] });
    [{ docker }] = hosts.all;
    root = (await docker.info()).DockerRootDir;
    engine = {
      store: dockerImages(docker),
      disk: dockerImageDisk(docker, 'us', (id) => docker.getContainer(id).remove()),
    };
    await body(mkdtempSync(join(hosts.router.dir, 'peer-')));
  });
}

const blobOf = (data) => ({
  data,
  size: data.length,
  digest: `sha256:${createHash('sha256').update(data).digest('hex')}`,
});

async function layerWith(file) {
  const tar = pack();
  tar.entry({ name: file, mtime: new Date(0) }, 'whole');
  tar.finalize();
  return blobOf(await buffer(tar));
}

/** The image `a:1` has a layer with the file `a`, and one with the file `a1`. */
async function load(name) {
  const layers = await Promise.all([name.split(':')[0], name.replace(':', '')].map(layerWith));
  const rootfs = { type: 'layers', diff_ids: layers.map(({ digest }) => digest) };
  const config = blobOf(Buffer.from(JSON.stringify({ architecture: architecture(), os: 'linux', config: {}, rootfs })));
  return engine.store.load(
    name,
    writeArchive(name, { config, layers }, ({ data }) => [data]),
  );
}

function startPeer(dir, boot, overrides = {}) {
  const parts = {
    store: engine.store,
    pulled: openPulledImages(dir),
    disk: { ...engine.disk, flush: never, ...overrides },
  };
  const images = new DurableImages(parts, dir, boot);
  const fetch = (name) => pullAndRecord({ ...parts, store: { ...parts.store, pull: load } }, name);
  return Object.assign(images, { fetch, get: (name) => images.bring(name, name, () => fetch(name)) });
}

const pathOf = (file) => globSync(`${root}/**/{diff,fs}/${file}`)[0];
const contentsOf = (file) => readFileSync(pathOf(file), 'utf8');
const hasClassicStore = () => globSync(`${root}/overlay2`).length > 0;

async function loadUnflushed(dir, ...names) {
  const peer = startPeer(dir, 'first');
  for (const name of names) await peer.get(name);
  await peer.close();
}

onDocker('an image is usable at once, and counts once it is flushed', async (dir) => {
  const flushed = Promise.withResolvers();
  const peer = startPeer(dir, 'first', { flush: () => flushed.promise });
  const id = await peer.get('a:1');
  assert.equal([(await peer.find('a:1')).id, peer.isFlushed(id, 'a:1')], [id, false]);
  flushed.resolve();
  await until('the flush', () => peer.isFlushed(id, 'a:1'));
  await peer.close();
  assert.is((await startPeer(dir, 'second').find('a:1')).id, id);
});

onDocker('an unflushed image is replaced after a boot, but only once its source answers', async (dir) => {
  await loadUnflushed(dir, 'b:1', 'b:2');
  const restarted = startPeer(dir, 'first');
  assert.ok(await restarted.find('b:1'), 'only the peer has restarted');
  await restarted.close();
  await docker.createContainer({ Image: 'b:1', Cmd: ['none'], Labels: { [label.owner]: 'us' } });
  truncateSync(pathOf('b'));

  const peer = startPeer(dir, 'second');
  assert.is(await peer.find('b:1'), null);
  assert.is(await peer.bring('b:1', 'b:1', () => Promise.reject(new Error('down'))).catch(String), 'Error: down');
  assert.is(contentsOf('b'), '');
  assert.is(await peer.get('b:1'), (await peer.find('b:1')).id);
  assert.is(contentsOf('b'), 'whole');
});

onDocker("an image is replaced if the storage driver's own files are empty", async (dir) => {
  if (!hasClassicStore()) return;
  await loadUnflushed(dir, 'c:1');
  for (const file of ['lower', 'link', 'diff/c1']) truncateSync(join(pathOf('c1'), '../..', file));
  const peer = startPeer(dir, 'second');
  assert.is(await peer.find('c:1'), null);
  await peer.get('c:1');
  assert.is(contentsOf('c1'), 'whole');
  await docker.createContainer({ Image: 'c:1', Cmd: ['none'] });
});

onDocker("an image that the host's owner had, or has tagged since, is never removed", async (dir) => {
  const owners = await load('d:1');
  await loadUnflushed(dir, 'd:1', 'e:1');
  await docker.getImage('e:1').tag({ repo: 'mine' });
  for (const file of ['d', 'e']) truncateSync(pathOf(file));
  const peer = startPeer(dir, 'second');
  assert.is(await peer.get('d:1'), owners);
  const outcome = await peer.get('e:1').catch(String);
  if (hasClassicStore()) assert.match(outcome, 'docker rmi --force e:1');
  assert.equal(['d', 'e'].map(contentsOf), ['', '']);
});

onDocker('images from before the journal stay usable, unless they prove damaged', async (dir) => {
  if (!hasClassicStore()) return;
  const old = startPeer(dir, 'first');
  const ids = [await old.fetch('f:1'), await old.fetch('g:1')];
  await dockerImages(docker).pull(sandboxImage.name, []);
  await old.close();
  for (const file of ['g', 'tiny']) truncateSync(pathOf(file));

  const peer = startPeer(dir, 'second');
  await until('the check', async () => ids.every((id) => peer.isFlushed(id, '')) && (await peer.find('g:1')) === null);
  assert.is((await peer.find('f:1')).id, ids[0]);
  await peer.get('g:1');
  await peer.bringBuiltin(sandboxImage.name);
  assert.is(contentsOf('g'), 'whole');
  assert.match(contentsOf('tiny'), 'ELF');
  await peer.close();
});

onDocker('a check waits for room, since Docker writes the whole export to its disk', async (dir) => {
  if (!hasClassicStore()) return;
  const old = startPeer(dir, 'first');
  const id = await old.fetch('n:1');
  await old.close();
  truncateSync(pathOf('n'));

  const tight = dockerImageDisk(docker, 'us', never, { 'nodefs.available': { percent: 100 } });
  const refusal = Promise.withResolvers();
  const verify = (...args) => tight.verify(...args).finally(() => setImmediate(refusal.resolve));
  assert.match(await tight.verify(id, true).catch(String), 'to export the image, but its disk can spare 0Mi');
  const crowded = startPeer(dir, 'second', { verify });
  assert.ok(crowded.isFlushed(id, 'n:1'));
  await refusal.promise;
  assert.is((await crowded.find('n:1')).id, id);
  await crowded.close();

  const roomy = startPeer(dir, 'second');
  await until('the check', async () => roomy.isFlushed(id, 'n:1') && (await roomy.find('n:1')) === null);
  await roomy.close();
});

onDocker('a repair after a power cut does not wait for room above the eviction threshold', async (dir) => {
  if (!hasClassicStore()) return;
  await loadUnflushed(dir, 'p:1');
  truncateSync(pathOf('p'));
  const { verify } = dockerImageDisk(docker, 'us', never, { 'nodefs.available': { percent: 100 } });
  const peer = startPeer(dir, 'second', { verify });
  await peer.get('p:1');
  assert.is(contentsOf('p'), 'whole');
  await peer.close();
});

onDocker('an image that an interrupted pull brought before the boot is ours, also without its record', async (dir) => {
  if (hasClassicStore()) return;
  const first = startPeer(dir, 'first');
  await new Promise((loaded) => first.bring('o:1', 'o:1', async () => never(loaded(await load('o:1')))));
  await first.close();
  const ambiguousTagTimeMs = async (id) => (await engine.disk.ambiguousTagTimeMs(id)) - uptime() * 1_000;
  const peer = startPeer(dir, 'second', { ambiguousTagTimeMs });
  assert.is(await peer.find('o:1'), null);
  await peer.close();
});

onDocker('an unflushed image that proves intact needs no source', async (dir) => {
  await loadUnflushed(dir, 'h:1');
  const peer = startPeer(dir, 'second');
  assert.is((await peer.find('h:1')) !== null, hasClassicStore());
  await peer.close();
});

onDocker('without checksums, a repair spares unrelated images, and pods may try what is left', async (dir) => {
  await loadUnflushed(dir, 'i:1', 'j:1', 'k:1');
  // The classic store's export needs the files.
  if (!hasClassicStore()) truncateSync(pathOf('i'));
  const ours = await docker.createContainer({ Image: 'k:1', Cmd: ['none'], Labels: { [label.owner]: 'us' } });
  await docker.createContainer({ Image: 'k:1', Cmd: ['none'] });
  const peer = startPeer(dir, 'second', { verify: async () => 'unknown' });
  await peer.get('i:2');
  assert.equal(['i', 'j'].map(contentsOf), ['whole', 'whole']);
  for (const name of ['i:1', 'i:2']) assert.ok(await peer.find(name), name);

  assert.is(await peer.lastResort('j:1'), '');
  await peer.bring('j:1', 'j:1', () => Promise.reject(new Error('down'))).catch(String);
  assert.is(await peer.get('k:1'), (await ours.inspect()).Image);
  for (const name of ['j:1', 'k:1']) {
    assert.is(await peer.find(name), null);
    assert.match(await peer.lastResort(name), 'sha256:');
  }
  await peer.close();
});

onDocker('an image that has lost its name in the cut is not trusted when it is pulled again', async (dir) => {
  if (!hasClassicStore()) return;
  const first = startPeer(dir, 'first');
  const id = await new Promise((loaded) => first.bring('q:1', 'q:1', async () => never(loaded(await load('q:1')))));
  await first.close();
  // Moving the tag leaves the image without one.
  await docker.getImage(await load('r:1')).tag({ repo: 'q', tag: '1' });
  await docker.getImage('q:1').remove();
  assert.equal((await docker.getImage(id).inspect()).RepoTags, []);
  truncateSync(pathOf('q'));
  const peer = startPeer(dir, 'second');
  assert.match(await peer.get('q:1').catch(String), 'is damaged');
  assert.is(await peer.find('q:1'), null);
  await peer.close();
});

onDocker('an image that the owner built after an interrupted pull stays theirs', async (dir) => {
  const first = startPeer(dir, 'first');
  await new Promise((begun) => first.bring('l:1', 'l:1', () => never(begun())));
  await first.close();
  const id = await load('l:1');
  const peer = startPeer(dir, 'second', { verify: async () => 'unknown' });
  assert.is((await peer.find('l:1')).id, id);
  await peer.close();
  assert.equal(openPulledImages(dir).all(), []);
});

needingContainerd(test)("containerd's images are mended from its own downloads, and keep their names", async () => {
  hosts ??= await startHosts({ lans: [0] });
  const dir = mkdtempSync(join(hosts.router.dir, 'peer-'));
  const daemon = await startContainerd(dir, (command) => hosts.router.spawn(command, join(dir, 'log')));
  const cri = connectCri(daemon.socket);
  const none = { list: async () => [] };
  root = join(dir, 'root');
  engine = { store: containerdImages(cri), disk: containerdImageDisk(cri, none, none) };
  try {
    await loadUnflushed(dir, 'm:1', 'm:2');
    const [digest] = /sha256:\w+/.exec(daemon.ctr('images', 'list', 'name==docker.io/library/m:2'));
    daemon.ctr('images', 'tag', 'docker.io/library/m:2', `docker.io/library/m@${digest}`);
    await until('the name with a digest', () => engine.store.find(`m@${digest}`));
    for (const file of ['m', 'm1', 'm2']) truncateSync(pathOf(file));
    // A lease like an interrupted import's, and one of the owner's, both older than the socket.
    for (const flags of [[], ['--id', 'owners']]) daemon.ctr('leases', 'create', ...flags);
    utimesSync(daemon.socket, new Date(), new Date(Date.now() + 2_000));

    const peer = startPeer(dir, 'second');
    assert.is(await peer.find('m:1'), null);
    await peer.get('m:1');
    assert.equal(['m', 'm1', 'm2'].map(contentsOf), ['whole', 'whole', 'whole']);
    for (const name of ['m:1', 'm:2', `m@${digest}`]) await until(name, () => peer.find(name));
    assert.not.ok(peer.isFlushed((await peer.find('m:2')).id, 'm:2'));
    assert.is(daemon.ctr('leases', 'list', '--quiet'), 'owners\n');
    await peer.close();
    assert.equal(
      openPulledImages(dir)
        .all()
        .flatMap(({ names }) => names)
        .sort(),
      ['m:1', 'm:2'],
    );
  } finally {
    cri.close();
    await daemon.close();
  }
});

test.run();
