// A node's blobs on disk, and who may have a pulled image while its registry is down.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { zstdCompressSync } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { blobId } from '../../../../../cluster/objects/records/images/stored-images.ts';
import { podImages } from '../../../../../runtime/engines/images/pod-images.ts';
import { pullFailureKind } from '../../../../../runtime/engines/shared/pull-failures.ts';
import { openPulledImages } from '../../../../../runtime/engines/images/pulled-images.ts';
import { grantOf } from '../../../../../runtime/engines/images/registry-pulls.ts';
import { Blobs } from '../../../../../runtime/engines/images/store/blobs.ts';
import { createFetcher } from '../../../../../runtime/engines/images/store/fetch.ts';
import { createServer } from '../../../../../runtime/engines/images/store/serve.ts';
import { digestOf } from '../../../../../runtime/engines/images/store/streams.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-store-')),
  scratch = () => mkdtempSync(join(root, 'node-'));
const data = Buffer.alloc(600_000, 'layer'),
  blob = { digest: digestOf(data), size: data.length };

function node(reserved = 0) {
  const dir = scratch(),
    blobs = new Blobs({ dir, reservedBytes: () => reserved, changed() {}, warn() {} });
  async function upload(bytes) {
    let answer;
    const client = {
      signal: new AbortController().signal,
      body: () => Readable.from([bytes]),
      answer(given) {
        answer = given;
      },
    };
    await createServer({ node: 'a', blobs, lender: () => null })({ type: 'upload', blob }, client);
    return answer;
  }
  return { dir, blobs, upload };
}

const limited = 'toomanyrequests: rate limit';

const disk = { flush: async () => {}, verify: async () => 'unknown' };

test('an upload that is damaged, or that the disk has no room for, is refused and leaves nothing', async () => {
  const { dir, upload } = node(),
    full = node(2 ** 60),
    whole = zstdCompressSync(data);
  for (const bytes of [
    zstdCompressSync(data.subarray(1)),
    zstdCompressSync(Buffer.alloc(data.length)),
    whole.subarray(0, -2),
    data,
  ]) {
    assert.is((await upload(bytes)).status, 400);
  }
  assert.match((await full.upload(whole)).body, /a can't store the image: the disk of .* is too full.*"code":507/);
  assert.equal([...readdirSync(dir), ...readdirSync(full.dir)], []);
});

test('an upload is kept for an hour, or for as long as an image needs it', async () => {
  const { dir, blobs, upload } = node(),
    none = new Set(),
    { now } = Date;
  writeFileSync(join(dir, 'notes.txt'), '');
  await upload(zstdCompressSync(data));
  assert.equal(await blobs.sweep(none), [blobId(blob)]);
  assert.equal(await blobs.sweep(new Set([blobId(blob)])), [blobId(blob)]);
  assert.equal(await blobs.sweep(none), []);
  await upload(zstdCompressSync(data));
  Date.now = () => now() + 3_600_001;
  assert.equal(await blobs.sweep(none).finally(() => (Date.now = now)), [blobId(blob)], 'the wall clock has no say');
  const laterMs = performance.now() + 3_600_001;
  performance.now = () => laterMs;
  await blobs.sweep(none).finally(() => delete performance.now);
  assert.equal(readdirSync(dir), ['notes.txt']);
});

test('a blob that was damaged on disk is not served whole, and is deleted', async () => {
  const { dir, blobs, upload } = node();
  await upload(zstdCompressSync(data));
  assert.ok((await buffer(blobs.read(blob))).equals(data));
  writeFileSync(join(dir, readdirSync(dir)[0]), zstdCompressSync(Buffer.alloc(data.length)));
  assert.match(await buffer(blobs.read(blob)).catch(String), 'does not match its digest');
  assert.is(await blobs.has(blob), false);
});

const down = 'Get "https://r.test/v2/": dial tcp 192.0.2.1:443: connect: connection refused';
const denied = 'Head "https://r.test/v2/app/manifests/1": unauthorized: authentication required';

test('only a registry that gives no answer, or a server error, is down', () => {
  const attempts = (...errors) => Object.assign(new Error(errors.join('; ')), { attempts: errors });
  const answer = (statusCode, message) => Object.assign(new Error(message), { statusCode });
  const streamed = (statusCode, message) => Object.assign(answer(statusCode, message), { isStreamed: true });
  const kinds = {
    outage: [
      down,
      'received unexpected HTTP status: 503 Service Unavailable',
      'unexpected status code [manifests 1]: 502 Bad Gateway',
      answer(503, 'error from registry: back soon'),
      streamed(500, 'error from registry: back soon'),
      attempts(streamed(500, 'error from registry: back soon'), denied),
    ],
    refusal: [
      denied,
      attempts(denied, down),
      answer(403, 'error from registry: no entry'),
      streamed(401, 'error from registry: who are you'),
      streamed(500, 'error from registry: requested access to the resource is denied'),
      'r.test/app:1: not found',
      'unexpected status code [manifests 1]: 403 Forbidden',
    ],
    limit: [
      limited,
      attempts(limited, denied),
      answer(429, 'error from registry: slow down'),
      streamed(429, 'error from registry: access denied for an hour'),
      streamed(500, 'error from registry: You have reached your unauthenticated pull rate limit.'),
    ],
    other: [
      attempts(denied, limited),
      attempts(down, 'x509: certificate has expired'),
      answer(500, 'error from registry: not this project'),
      answer(404, 'no matching manifest for linux/arm64 in the manifest list entries'),
      'x509: certificate has expired',
      'no space left on device',
      'cannot unpack timeout:503',
    ],
  };
  for (const [kind, messages] of Object.entries(kinds))
    for (const message of messages) assert.is(pullFailureKind(message), kind, String(message));
});

test('while the registry is down, only credentials that it accepted get the image', async () => {
  const dir = scratch(),
    image = 'r.test/app:1',
    login = { username: 'me', password: 'right' },
    wrong = { ...login, password: 'wrong' };
  let isComplete = true;
  let failure = null,
    lender;
  const store = {
    async pull(_name, [credential], _signal, accepted) {
      if (failure !== null) throw new Error(failure);
      accepted(credential);
      return 'id';
    },
    find: async () => ({ id: 'id', repoDigests: [`r.test/app@${blob.digest}`] }),
    isComplete: async () => isComplete,
    list: async () => [],
  };
  const cluster = {
    node: 'a',
    pushed: () => null,
    store: async () => ({ offers: async () => [] }),
    lend(given) {
      lender = given;
    },
  };
  const images = podImages({ store, disk, pulled: openPulledImages(dir) }, dir, cluster),
    pull = (name, credentials) => images.pull({ image: name, credentials });
  const offered = async (name, credential) => (await lender.offer(name, [grantOf('r.test/app', credential)])) !== null;
  await pull(image, [login]);
  assert.equal(await Promise.all([login, wrong, null].map((each) => offered(image, each))), [true, false, false]);
  assert.ok(await offered(`r.test/app@${blob.digest}`, login));

  // An image that can't be exported still serves its own node.
  isComplete = false;
  assert.is(await offered(image, login), false);
  failure = limited;
  assert.match((await pull(image, [login])).warning, 'from node a, because the registry limits pulls');
  isComplete = true;
  failure = down;
  assert.match((await pull(image, [login])).warning, `Using r.test/app@${blob.digest} from node a`);
  for (const credentials of [[], [wrong]])
    assert.match(await pull(image, credentials).catch(String), "with this pod's credentials");
  failure = denied;
  assert.is(await pull(image, [login]).catch(String), `Error: ${denied}`);
  failure = down;
  assert.instance(await pull(image, [login]).catch((error) => error), Error);
  assert.is(await offered(image, login), false);
});

test('a spare comes from a neighbour if there is room, and serves only pods that could pull it', async () => {
  const dir = scratch(),
    image = 'r.test/app:1',
    credentials = [{ username: 'me', password: 'right' }],
    names = [];
  const store = {
    pull: () => assert.unreachable('the registry was asked'),
    load: async (name) => (names.push(name, blob.digest), blob.digest),
    find: async (name) => (names.includes(name) ? { id: blob.digest } : null),
    list: async () => names.slice(1).map((id) => ({ id, tags: [] })),
  };
  const offer = { node: 'b', ref: 'first', sizeBytes: 100, grants: [grantOf('r.test/app', credentials[0])] },
    neighbours = {
      offers: async () => [offer],
      borrow: (_, __, load) => load({ config: blob, layers: [] }, () => null),
    };
  const cluster = { node: 'a', pushed: () => null, store: async () => neighbours, lend() {} },
    { pull, find } = podImages({ store, disk, pulled: openPulledImages(dir) }, dir, cluster);
  const spare = (more) => ({
    image,
    credentials,
    spare: { policy: 'IfNotPresent', ref: 'first', bytesMax: 300, ...more },
  });
  assert.match(await pull(spare({ bytesMax: 299 })).catch(String), 'its disk is too full');
  await pull(spare());
  assert.equal([await find(spare()), await find(spare({ ref: 'moved' }))], [blob.digest, '']);
  for (const name of [image, ...names]) assert.is(await find({ image: name }), '', name);
  assert.is(await find({ image, credentials }), blob.digest);
});

test('an image pinned by digest is copied from another node, and pulled from the registry only if that fails', async () => {
  const image = `r.test/app@${blob.digest}`;
  const login = { username: 'me', password: 'right' };
  const offer = { node: 'b', ref: image, grants: [grantOf('r.test/app', login)] };
  async function sourceOf(request, borrow = (_, __, load) => load({ config: blob, layers: [] }, () => null)) {
    const dir = scratch();
    const store = {
      pull: async () => 'registry',
      load: async () => 'neighbour',
      find: async () => null,
      list: async () => [],
    };
    const offers = async ({ credentials }) => (credentials.includes(offer.grants[0]) ? [offer] : []);
    const cluster = { node: 'a', pushed: () => null, store: async () => ({ offers, borrow }), lend() {} };
    const { pull } = podImages({ store, disk, pulled: openPulledImages(dir) }, dir, cluster);
    return (await pull({ image, ...request })).value;
  }
  const request = { credentials: [login], mayBorrow: true };
  assert.is(await sourceOf(request), 'neighbour');
  assert.is(await sourceOf(request, () => Promise.reject(new Error('it has died'))), 'registry');
  assert.is(await sourceOf({ mayBorrow: true }), 'registry', 'without the login');
  assert.is(await sourceOf({ credentials: [login] }), 'registry', 'with the policy Always');
});

test('a built-in image that another release left is replaced before a pod uses it', async () => {
  const dir = scratch();
  let id = 'old';
  const store = { find: async () => ({ id }), list: async () => [], pull: async () => (id = 'new') };
  const { find } = podImages({ store, disk, pulled: openPulledImages(dir) }, dir, { pushed: () => null, lend() {} });
  assert.is(await find({ image: 'shoal.dev/mover:1' }), 'new');
});

test('an image is not copied until a node confirms that its namespace uploaded the layers', async () => {
  const fetch = createFetcher({ node: 'a', blobs: new Blobs({}), ask: async () => [Buffer.from('{"wasSent":false}')] });
  const image = { namespace: 'ada', uploadedTo: ['a', 'b'], unproven: [blobId(blob)] };
  assert.match(await fetch(image, [{ config: blob, layers: [] }]).catch(String), 'no node confirms that namespace ada');
});

test.after(() => rmSync(root, { recursive: true, maxRetries: 3 }));
test.run();
