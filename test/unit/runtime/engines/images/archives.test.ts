// Seeded properties of image archives: every format gives the same image, and damage never gives another one.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { constants, gzipSync, zstdCompressSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { buildFor } from '../../../../../cluster/objects/records/images/stored-images.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { openArchive } from '../../../../../runtime/admin/images/source.ts';
import { readConfig } from '../../../../../runtime/engines/images/store/read-archive.ts';
import { decompressed, digestOf } from '../../../../../runtime/engines/images/store/streams.ts';
import { writeArchive } from '../../../../../runtime/engines/images/store/write-archive.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-archives-')),
  path = join(dir, 'image.tar');
const json = (value) => Buffer.from(JSON.stringify(value)),
  hex = (data) => digestOf(data).slice(7);
const compress = (random, data) =>
  [(same) => same, gzipSync, zstdCompressSync, (all) => frames(random, all)][random.below(4)](data);

/** As pzstd and zstd:chunked write them: with skippable frames between. */
function frames(random, data) {
  const parts = [];
  for (let at = 0; at < data.length;) {
    const skipped = random.below(3),
      params = {
        [constants.ZSTD_c_checksumFlag]: random.below(2),
        [constants.ZSTD_c_contentSizeFlag]: random.below(2),
      };
    if (random.chance(1, 2))
      parts.push(Buffer.from([0x50 + random.below(16), 0x2a, 0x4d, 0x18, skipped, 0, 0, 0]), Buffer.alloc(skipped));
    parts.push(zstdCompressSync(data.subarray(at, (at += random.between(1, data.length))), { params }));
  }
  return Buffer.concat(parts);
}
const name = 'example.com/app:1';

function randomImage(random) {
  const pool = [0, 1, 2].map((n) =>
    Buffer.from([n, ...Array.from({ length: random.below(1_500) }, () => random.below(256))]),
  );
  const layers = Array.from({ length: random.below(5) }, () => pool[random.below(3)]);
  return { layers, config: json({ os: 'linux', architecture: 'arm64', rootfs: { diff_ids: layers.map(digestOf) } }) };
}

/** As Docker 20.10 writes it, with links for repeated layers. */
function dockerFiles({ layers, config }, random) {
  const long = 'x'.repeat(random.below(2) * 120),
    paths = layers.map((_, at) => `${long}${at}/layer.tar`);
  return [
    ...layers.map((layer, at) => [
      paths[at],
      layers.indexOf(layer) < at ? `../${paths[layers.indexOf(layer)]}` : layer,
    ]),
    [`${hex(config)}.json`, config],
    ['manifest.json', json([{ Config: `${hex(config)}.json`, RepoTags: [name], Layers: paths }])],
  ];
}

/** With a nested index, it also has an attestation and a platform that was never pulled. */
function ociFiles({ layers, config }, random) {
  const files = [];
  function add(data) {
    files.push([`blobs/sha256/${hex(data)}`, data]);
    return { digest: digestOf(data), size: data.length };
  }
  let top = add(json({ config: add(config), layers: layers.map((layer) => add(compress(random, layer))) }));
  if (random.chance(1, 2)) {
    const attestation = add(json({ config: add(json({ os: 'unknown', architecture: 'unknown' })), layers: [] }));
    top = add(json({ manifests: [{ digest: digestOf(json('absent')) }, top, attestation] }));
  }
  const annotations = { 'io.containerd.image.name': name, 'org.opencontainers.image.ref.name': '1' };
  return [...files, ['index.json', json({ manifests: [{ ...top, annotations }] })]];
}

async function archiveOf(image, random) {
  const out = pack(),
    prefix = random.chance(1, 2) ? './' : '';
  const files = (random.chance(1, 2) ? dockerFiles : ociFiles)(image, random);
  for (const [file, data] of random.chance(1, 2) ? files : files.toReversed()) {
    if (typeof data === 'string') out.entry({ name: prefix + file, type: 'symlink', linkname: data });
    else out.entry({ name: prefix + file }, data);
  }
  out.finalize();
  return compress(random, await buffer(out));
}

async function read(bytes) {
  writeFileSync(path, bytes);
  const source = await openArchive(path, () => undefined);
  try {
    const [
        {
          names,
          builds: [build],
        },
      ] = source.images,
      layers = [];
    for (const layer of build.layers) layers.push(await buffer(source.read(layer)));
    const image = { layers, config: await buffer(source.read(build.config)) };
    return { names, image, rewritten: await buffer(writeArchive('other:2', build, source.read)) };
  } finally {
    await source.close();
  }
}

test('every format, compression and order gives the same image, which survives being written again', async () => {
  for (let seed = 0; seed < 25; seed++) {
    const random = createRandom(seed),
      image = randomImage(random),
      found = await read(await archiveOf(image, random));
    assert.equal([found.names, found.image], [[name], image], `seed ${seed}`);
    const again = await read(found.rewritten);
    assert.equal([again.names, again.image], [['docker.io/library/other:2'], image], `seed ${seed}`);
  }
});

test('a cut or a changed byte gives an error or the original image', async () => {
  let refused = 0;
  for (let seed = 0; seed < 80; seed++) {
    const random = createRandom(seed),
      image = randomImage(random),
      bytes = await archiveOf(image, random),
      at = random.below(bytes.length);
    bytes[at] ^= 1 << random.below(8);
    const found = await read(random.chance(1, 2) ? bytes : bytes.subarray(0, at)).catch((error) => error);
    assert.not.instance(found, TypeError, `seed ${seed}`);
    if (found instanceof Error) refused += 1;
    else assert.equal(found.image, image, `seed ${seed}`);
  }
  assert.ok(refused > 40);
});

test('zstd frames are read whole, wherever the chunks end', async () => {
  for (let seed = 0; seed < 40; seed++) {
    const random = createRandom(seed),
      noise = Buffer.from(Array.from({ length: random.between(1, 500) }, () => random.below(256)));
    const data = Buffer.concat([noise, Buffer.alloc(random.below(2) * 400_000, 7)]),
      bytes = frames(random, data);
    async function* chunks() {
      for (let at = 0; at < bytes.length;) yield bytes.subarray(at, (at += random.between(1, 40)));
      yield Buffer.alloc(random.below(2) * 512);
    }
    assert.ok(data.equals(await buffer(decompressed(chunks(), 'zstd'))), `seed ${seed}`);
  }
});

test('a node takes the builds that its engine runs, and the best of them', () => {
  const chosen = (node, ...architectures) =>
    buildFor(
      architectures.map((architecture) => readConfig({ architecture, rootfs: {} })),
      node,
    )?.platform;
  assert.is(chosen('amd64', '386', 'amd64'), 'linux/amd64');
  assert.is(chosen('amd64', '386', 'x86_64'), 'linux/x86_64');
  assert.is(chosen('amd64', '386', 'arm64'), 'linux/386');
  assert.is(chosen('arm64', 'aarch64', 'arm'), 'linux/aarch64');
  assert.is(chosen('arm64', ''), 'linux/any');
  assert.is(chosen('arm64', 'x86_64', '386'), undefined);
});

test('what is no image archive is named', async () => {
  const exported = pack();
  exported.entry({ name: 'bin/sh' }, 'x');
  exported.finalize();
  const cases = [
    [Buffer.alloc(0), 'it is empty'],
    [await buffer(exported), 'not `docker export`'],
    [Buffer.from('BZh91AY'), 'bzip2'],
    [Buffer.from('\ufeffblobs', 'utf16le'), 'UTF-16'],
    [Buffer.alloc(2_000, 'text'), 'not a tar archive'],
  ];
  for (const [bytes, message] of cases) assert.match(await read(bytes).catch(String), message);
});

test.after(() => rmSync(dir, { recursive: true }));
test.run();
