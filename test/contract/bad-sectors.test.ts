// The engine of replicated volumes on a disk whose sectors fail. Two nodes share it, and the tests play the protocol.

import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { mkdir, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeEngineLimits } from '../../cluster/limits/volume-engine.ts';
import { lostWriteMessage } from '../../cluster/objects/records/volumes/volume-votes.ts';
import { createReplicatedStorage, stopReplicatedVolumes } from '../../runtime/storage/replicated.ts';
import { request } from '../../runtime/storage/replicated/nbd.ts';
import { volumePaths } from '../../runtime/storage/replicated/paths.ts';
import { servedExport } from '../../runtime/storage/replicated/store.ts';
import { hashCopy } from '../../runtime/storage/replicated/survey.ts';
import { snapshotStore } from '../../runtime/storage/tasks/store-snapshot.ts';
import { beforeAll } from '../before-all.ts';
import { obstacle } from './lone-volume.ts';
import { mountVolatileDisk } from './volatile-disk.ts';
import { clientOf } from './volumes.ts';

const test = suite();
if (obstacle !== null) console.log(`SKIP ${obstacle}`);
/** Each test leaves both copies equal to `contents`. */
const step = obstacle === null ? test : test.skip;

const volume = 'pvc-sectors';
const blockBytes = 4 * 2 ** 20;
/** The disk is slow, so only the second block has data, and that is short. */
const dataBytes = 2 ** 19;
const sizeBytes = blockBytes + dataBytes;
const sector = blockBytes + 8_192;
const stallMs = 60_000;
const key = randomBytes(32).toString('hex');
const contents = Buffer.concat([Buffer.alloc(blockBytes), randomBytes(dataBytes)]);
let root;
let disk;
let a;
let b;

async function startNode(name) {
  const dir = join(root, name);
  mkdirSync(dir);
  await mkdir(join(root, 'mount', name));
  symlinkSync(join(root, 'mount', name), join(dir, 'volumes'));
  const client = clientOf((deliver) =>
    createReplicatedStorage({ dir, hostIP: '127.0.0.1', deliver: (event) => event.op !== undefined && deliver(event) }),
  );
  const must = (call, fields) => client.must({ call, volume, ...fields });
  const file = join(dir, 'volumes', `${volume}.${name}.img`);
  await must('open-store', { copy: name, sizeBytes, create: true });
  const handle = await open(file, 'r+');
  await handle.write(contents, blockBytes, dataBytes, blockBytes);
  await handle.sync().finally(() => handle.close());
  await must('serve', { export: 'e1', key, sizeBytes });
  const store = async () => (await must('status')).status.store;
  return {
    dir,
    file,
    must,
    store,
    call: (call, fields) => client.call({ call, volume, ...fields }),
    target: { node: name, address: (await store()).address, export: 'e1' },
    ask: (command) => request(servedExport(volumePaths(dir, volume)), command, stallMs),
    publish: (fields) => must('publish', { since: null, hashes: true, listsUnreadable: true, ...fields }),
  };
}

async function vote(fields) {
  await Promise.all([a.publish({ blocks: [1] }), b.publish({ blocks: [1] })]);
  const electorate = { node: 'a', targets: [b.target], abstaining: [], key };
  const rules = { blocks: [1], onlyUnreadable: true, isFinal: false, repairs: { restarted: [], zeroed: [] } };
  return a.call('vote', { ...electorate, ...rules, since: null, stallMs, ...fields });
}

function resync(ranges, rules) {
  const ifUnreadable = { currentSince: null, kept: [], zeroed: [], ...rules };
  return a.call('resync', { target: b.target, key, ranges, bytesPerSecond: null, stallMs, ifUnreadable });
}

async function assertWhole(...nodes) {
  for (const { file } of nodes) {
    const handle = await open(file);
    const { buffer } = await handle
      .read(Buffer.alloc(dataBytes), 0, dataBytes, blockBytes)
      .finally(() => handle.close());
    assert.ok(buffer.equals(contents.subarray(blockBytes)), file);
  }
}

/** Writes to a's copy alone, as a pod does while b is away. */
async function writeOnA(offset) {
  await a.ask(`write -P 7 ${offset} 4096`);
  contents.fill(7, offset, offset + 4_096);
}

beforeAll(test, async () => {
  if (obstacle !== null) return;
  root = mkdtempSync(join(tmpdir(), 'shoal-sectors-'));
  mkdirSync(join(root, 'mount'));
  disk = await mountVolatileDisk(join(root, 'disk'), join(root, 'mount'), 64 * 2 ** 20, 0);
  [a, b] = await Promise.all(['a', 'b'].map(startNode));
});

test.after(async () => {
  if (obstacle !== null) return;
  for (const node of [a, b]) if (node) await stopReplicatedVolumes(node.dir, console.log);
  await disk?.close();
  rmSync(root, { recursive: true });
});

step('a store that has failed a read says so, until a scan has found the block', async () => {
  await disk.spoil(a.file, sector);
  assert.is((await a.call('publish', { since: null, hashes: true })).reason, 'source', 'as below feature level 10');
  assert.not.ok((await a.store()).hasReadError);
  assert.instance(await a.ask(`read ${sector} 4096`).catch((error) => error), Error);
  assert.ok((await a.store()).hasReadError);
  assert.equal((await a.must('scan')).unreadable, [1]);
  assert.not.ok((await a.store()).hasReadError);
});

step('a snapshot that meets a bad sector counts as a failed read', async () => {
  const image = join(root, 'snapshot.img');
  writeFileSync(image, Buffer.alloc(sizeBytes));
  const { signal } = new AbortController();
  const failure = await snapshotStore(volumePaths(a.dir, volume), image, signal).catch((error) => error);
  assert.match(failure.message, 'Input/output error');
  assert.ok((await a.store()).hasReadError);
  assert.equal((await a.must('scan')).unreadable, [1]);
  assert.not.ok((await a.store()).hasReadError);
});

step('two copies repair each other, also within one block', async () => {
  await disk.spoil(b.file, sector + 4_096);
  await Promise.all([a.publish(), b.publish(), a.must('mark', { mark: 'start' })]);
  const electorate = { node: 'a', targets: [b.target], abstaining: [], key };
  const compared = await a.must('compare', { ...electorate, witnesses: [], since: 'start' });
  assert.equal(compared.verdict.unreadable, { a: [1], b: [1] });
  assert.is(compared.results[0].differingBytes, dataBytes);
  const { verdict } = await vote({ blocks: null, onlyUnreadable: undefined });
  assert.equal(verdict, { outvoted: [], undecidedBytes: 0, blocks: [], savedIn: null, rewritten: { a: 1, b: 1 } });
  await assertWhole(a, b);
});

step('a resync leaves a stale copy the sector that has not been written since, and a vote brings it back', async () => {
  await a.must('mark', { mark: 'agreed' });
  await writeOnA(sector + 200 * 1_024);
  await Promise.all([disk.spoil(a.file, sector), disk.spoil(b.file, sizeBytes - 4_096)]);
  await b.publish();
  const refused = await resync({ kind: 'hashes' });
  assert.equal([refused.reason, refused.unreadable], ['unreadable', [1]]);
  const { unreadable, rewrittenBlocks } = await resync({ kind: 'hashes' }, { currentSince: 'agreed' });
  assert.equal([unreadable, rewrittenBlocks], [[1], 1]);
  await assertWhole(b);
  assert.equal((await vote()).verdict.rewritten, { a: 1 });
  await assertWhole(a);
});

step('a sector that has been written since is taken neither from a stale copy nor from a restarted one', async () => {
  await a.must('mark', { mark: 'later' });
  await writeOnA(sector);
  await writeOnA(sector + 4_096);
  await disk.spoil(a.file, sector);
  const ranges = { kind: 'ours', since: 'later' };
  assert.is((await resync(ranges, { currentSince: 'later' })).reason, 'unreadable');
  const failed = await vote({ since: 'later', repairs: { restarted: ['b'], zeroed: [] } });
  assert.equal([failed.node, failed.message], ['a', lostWriteMessage]);

  assert.equal((await resync(ranges, { zeroed: [1] })).unreadable, [1]);
  contents.fill(0, sector, sector + 4_096);
  await assertWhole(b);
  await vote();
  await assertWhole(a);
});

step('a sector that no copy can read becomes zeros only on request', async () => {
  const lost = sector + 65_536;
  await Promise.all([disk.spoil(a.file, lost), disk.spoil(b.file, lost)]);
  assert.equal((await vote()).verdict.unreadable, { a: [1], b: [1] });
  const { verdict } = await vote({ repairs: { restarted: [], zeroed: [1] } });
  assert.equal([verdict.unreadable, verdict.rewritten], [undefined, { a: 1, b: 1 }]);
  contents.fill(0, lost, lost + 4_096);
  await assertWhole(a, b);
});

step('a sector that has become readable since it was published is copied, and not given up', async () => {
  await disk.spoil(a.file, sector);
  await Promise.all([a.publish(), b.publish()]);
  await writeOnA(sector);
  const { ok, unreadable } = await resync({ kind: 'published' }, { zeroed: [1] });
  assert.equal([ok, unreadable], [true, undefined]);
  await assertWhole(a, b);
});

step('a repair does not wait for the hashing of whole copies', async () => {
  const slowly = new AbortController();
  const work = { signal: slowly.signal, advance() {} };
  let ended = 0;
  const scans = Array.from({ length: volumeEngineLimits.hashersMax }, () =>
    hashCopy(volumePaths(b.dir, volume), work, { bytesPerSecond: blockBytes / 50 })
      .catch(() => {})
      .then(() => (ended += 1)),
  );
  await a.publish({ blocks: [1] });
  const endedBefore = ended;
  slowly.abort();
  await Promise.all(scans);
  assert.is(endedBefore, 0);
});

step('a store answers both kinds of probe', async () => {
  for (const kind of ['read', 'flush'])
    await a.must('probe', { target: b.target, key, timeoutMs: stallMs, request: kind });
});

test.run();
