// The port of replicated volumes on QEMU. Three nodes share this machine's loopback, and the tests play the protocol.

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { open, readdir, readFile, statfs, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { mountImageScript } from '../../runtime/storage/loop-mount.ts';
import { createReplicatedStorage, stopReplicatedVolumes } from '../../runtime/storage/replicated.ts';
import { frontRecords, runDirectory, volumePaths } from '../../runtime/storage/replicated/paths.ts';
import { engineProblem } from '../../runtime/storage/replicated/tools.ts';
import { SnapshotInterrupted, takeLiveSnapshot } from '../../runtime/storage/tasks/live-snapshot.ts';
import { until } from '../e2e/cluster.ts';
import { clientOf } from './volumes.ts';
import { beforeAll } from '../before-all.ts';
import { damageMessage } from '../../cluster/objects/records/volumes/volume-votes.ts';

const test = suite(),
  obstacle = engineProblem() ?? (existsSync('/dev/fuse') ? null : 'there is no /dev/fuse');
if (obstacle !== null) console.log(`SKIP ${obstacle}`);
/** Each test goes on where the one before has ended. */
const step = obstacle === null ? test : test.skip;

const mebibyte = 2 ** 20,
  volume = 'pvc-test',
  patienceMs = 60_000,
  run = promisify(execFile);
let root = '',
  nodes = [],
  epoch = 0,
  key = '',
  sizeBytes = 64 * mebibyte;

function nodeIn(name) {
  const dir = join(root, name);
  mkdirSync(join(dir, 'volumes'), { recursive: true });
  const client = clientOf((deliver) =>
    createReplicatedStorage({ dir, hostIP: '127.0.0.1', deliver: (event) => event.op !== undefined && deliver(event) }),
  );
  const must = (call, fields) => client.must({ call, volume, ...fields }),
    status = async () => (await must('status')).status;
  return {
    name,
    dir,
    must,
    status,
    file: join(dir, 'volumes', `${volume}.${name}.img`),
    call: (call, fields) => client.call({ call, volume, ...fields }),
    target: async () => ({ node: name, address: (await status()).store.address, export: `e${epoch}` }),
    signalStore: (signal) => process.kill(pidIn(join(volumePaths(dir, volume).run, 'store.json')), signal),
  };
}

const pidIn = (record) => JSON.parse(readFileSync(record, 'utf8')).pid;
const areEqual = (a, b) => spawnSync('cmp', ['--silent', a.file, b.file]).status === 0;
const writeSynced = (path, data) => writeFile(path, data, { flush: true });
const pathOn = async (node, name) => join((await node.status()).front.path, name);

async function fence(members) {
  [epoch, key] = [epoch + 1, randomBytes(32).toString('hex')];
  await Promise.all(members.map((node) => node.must('serve', { export: `e${epoch}`, key, sizeBytes, ticks: true })));
}

async function startWriter(members) {
  await members[0].must('start-writer', {
    epoch,
    key,
    ticks: true,
    stores: await Promise.all(members.map((node) => node.target())),
  });
}

async function resync(source, target, ranges, fields) {
  return source.call('resync', {
    target: await target.target(),
    key,
    ranges,
    bytesPerSecond: null,
    stallMs: patienceMs,
    ...fields,
  });
}

async function damage(node, offset, text = 'damage') {
  const file = await open(node.file, 'r+');
  await file.write(text, offset);
  await file.sync().finally(() => file.close());
}

async function electorate(primary, others) {
  await Promise.all([primary, ...others].map((node) => node.must('publish', { since: null, hashes: true })));
  return { node: primary.name, targets: await Promise.all(others.map((node) => node.target())), abstaining: [], key };
}

async function vote(primary, others, fields) {
  const rules = { blocks: null, since: null, isFinal: false, stallMs: patienceMs, ...fields };
  return (await primary.must('vote', { ...(await electorate(primary, others)), ...rules })).verdict;
}

async function attach(node, attachment, grow = false) {
  await node.must('start-front', { attachment });
  await node.must('mount', { grow });
}

/**
 * Refuses to grow a mounted file system. Meanwhile a container starts, whose mount namespace keeps a copy of the mount.
 * The first try offline finds the device busy, as it is while such a namespace ends.
 */
const offlineResizer = (holder) => `#!/bin/sh
if grep -q "^$1 " /proc/self/mounts; then
  unshare --mount sh -c 'sleep 120 </dev/null >/dev/null 2>&1 & echo $! >${holder}'
elif mkdir ${holder}.tried 2>/dev/null; then
  echo "resize2fs: Device or resource busy while trying to open $1" >&2
else
  PATH="\${PATH#*:}" exec resize2fs "$@"
fi
exit 1
`;

beforeAll(test, () => {
  root = mkdtempSync(join(tmpdir(), 'shoal-replicated-'));
  nodes = ['a', 'b', 'c'].map(nodeIn);
});

test.after(async () => {
  for (const { dir } of nodes) await stopReplicatedVolumes(dir, console.log);
  rmSync(root, { recursive: true });
});

step('a copy is made only on request, with all of its space', async () => {
  const [a] = nodes;
  assert.equal((await a.must('list')).volumes, []);
  assert.ok((await a.must('capacity')).freeBytes >= 0);
  assert.is((await a.call('open-store', { copy: 'a', sizeBytes, create: false })).reason, 'missing');
  await Promise.all(nodes.map((node) => node.must('open-store', { copy: node.name, sizeBytes, create: true })));
  const { blocks, mode } = statSync(a.file);
  assert.ok(blocks * 512 >= sizeBytes);
  assert.is(mode & 0o777, 0o600);
  assert.equal((await a.must('list')).volumes, [volume]);
});

step('only a format makes a file system, and a second one keeps it', async () => {
  const [a] = nodes;
  await fence(nodes);
  await startWriter(nodes);
  await a.must('start-front', { attachment: 'first' });
  assert.match((await a.call('mount', { grow: false })).message, 'holds no file system');
  assert.match((await a.call('start-front', { attachment: 'other' })).message, 'has not been detached');
  await a.must('format');
  await a.must('mount', { grow: false });
  await writeSynced(await pathOn(a, 'kept'), 'kept');
  await a.must('format');
  await a.must('sync');
  assert.is(await readFile(await pathOn(a, 'kept'), 'utf8'), 'kept');
});

step('it lists its copies, and measures a file system only while that is mounted', async () => {
  const [a] = nodes;
  writeFileSync(join(a.dir, 'volumes', 'not a copy.img'), '');
  const [{ writtenAtMs, ...file }, ...others] = (await a.must('list-copies')).files;
  rmSync(join(a.dir, 'volumes', 'not a copy.img'));
  assert.equal(file, { volume, id: 'a', sizeBytes });
  assert.equal(others, []);
  assert.ok(Math.abs(Date.now() - writtenAtMs) < 3_600_000);
  const { use } = await a.must('measure', { attachment: 'first' }),
    { blocks, bfree, bsize, ffree } = await statfs(await pathOn(a, ''));
  assert.is(use.usedBytes, (blocks - bfree) * bsize);
  assert.is(use.inodesFree, ffree);
  assert.not.ok((await a.call('measure', { attachment: 'other' })).ok);
});

step('ticks reach every copy, and a fence shows the last one', async () => {
  const [a] = nodes,
    ticked = epoch;
  for (let count = 0; count < 2; count += 1) await a.must('tick', { epoch });
  const { writes } = (await a.status()).writer;
  await writeSynced(await pathOn(a, 'counted'), 'counted');
  assert.is.not((await a.status()).writer.writes, writes);
  await fence(nodes);
  for (const node of nodes) assert.equal((await node.status()).store.tick, { epoch: ticked, count: 2 });
  const held = a.call('tick', { epoch: ticked });
  await startWriter(nodes);
  assert.not.ok((await held).ok, 'a fenced writer gets no tick through');
});

step('a live snapshot keeps its instant through writes, and tells when a fence has ended it', async () => {
  const [a, b] = nodes,
    path = await pathOn(a, 'instant'),
    scratch = join(root, 'snapshot');
  await writeSynced(path, 'before');
  const snapshot = await takeLiveSnapshot(volumePaths(b.dir, volume), scratch, sizeBytes, () => true);
  try {
    await writeFile(path, 'after!', { flag: 'r+', flush: true });
    const read = `${mountImageScript('"$1.img"', '"$1"', 'X-mount.mkdir')} cat "$1/data/instant"`;
    assert.is((await run('unshare', ['--mount', 'sh', '-ec', read, 'sh', scratch])).stdout, 'before');
    await snapshot.confirm();
    await fence(nodes);
    await startWriter(nodes);
    assert.instance(await snapshot.confirm().catch((error) => error), SnapshotInterrupted);
  } finally {
    await snapshot.close();
    await run('umount', ['--lazy', '--no-canonicalize', `${scratch}.img`]);
  }
});

step('a file system that a hook has frozen is thawed when the peer is killed', async () => {
  const [a] = nodes,
    path = await pathOn(a, 'thawed');
  const guard = new URL('../../runtime/storage/thaw-guard.ts', import.meta.url);
  const peer = `(await import('${guard}')).guardThaw('${a.dir}', ['${volume}'], 0); process.kill(process.pid, 'SIGKILL')`;
  await run('fsfreeze', ['--freeze', join(path, '..')]);
  spawnSync(process.execPath, ['--input-type=module', '-e', peer]);
  await writeSynced(path, 'written');
  assert.is(await readFile(path, 'utf8'), 'written');
});

step('a restarted peer finds its daemons', async () => {
  const before = await nodes[0].status();
  nodes[0] = nodeIn('a');
  const after = await nodes[0].status();
  assert.equal([after.store, after.front, after.writer.epoch], [before.store, before.front, epoch]);
});

step('a fence ends the old export and the old key, and the next writer completes what was held', async () => {
  const [a, b] = nodes,
    old = { target: await b.target(), key, timeoutMs: patienceMs },
    path = await pathOn(a, 'held');
  await a.must('probe', old);
  await fence(nodes);
  assert.not.ok((await a.call('probe', { ...old, key })).ok);
  assert.not.ok((await a.call('probe', { ...old, target: await b.target() })).ok);
  let isWritten = false;
  const written = writeSynced(path, 'held').then(() => {
    isWritten = true;
  });
  await until('a stall', async () => (await a.status()).writer.stalledMs > 200, patienceMs);
  await a.must('stop-writer');
  assert.equal([isWritten, (await a.status()).writer], [false, null]);
  await startWriter(nodes);
  await written;
});

step('while a volume is blocked, its node still mounts another volume and the image of a backup', async () => {
  const [a] = nodes,
    other = (call, fields) => a.must(call, { volume: 'pvc-other', ...fields }),
    size = { sizeBytes: 16 * mebibyte };
  await other('open-store', { copy: 'a', ...size, create: true });
  await other('serve', { export: 'e1', key, ...size });
  const { address } = (await other('status')).status.store;
  await other('start-writer', { epoch: 1, key, stores: [{ node: 'a', address, export: 'e1' }] });
  await fence(nodes);
  const { device } = JSON.parse(readFileSync(frontRecords(a.dir, volume)[0], 'utf8'));
  // It is a pending read that makes `mount -o loop` hang.
  const blocked = run('qemu-io', ['-r', '-U', '-f', 'raw', '--nocache', '-c', 'read 48M 1M', `/dev/${device}`]);
  let isMounted = false;
  async function mountOthers() {
    // The kernel answers questions about the blocked device's file from its cache for a second.
    await until('a stall', async () => (await a.status()).writer.stalledMs > 1_100, patienceMs);
    await other('start-front', { attachment: 'other' });
    await other('format');
    await other('mount', { grow: false });
    await other('detach', { force: false });
    const read = `${mountImageScript('"$0"', '"$1"', 'X-mount.mkdir')} test -d "$1/data"`;
    await run('unshare', ['--mount', 'sh', '-ec', read, join(a.dir, 'volumes/pvc-other.a.img'), join(root, 'image')]);
    isMounted = true;
  }
  await Promise.all([mountOthers(), until('the mounts', () => isMounted, patienceMs)]).finally(() =>
    startWriter(nodes),
  );
  await blocked;
  await other('stop-writer');
  await other('delete-copy', { copy: 'a' });
});

step('writers are replaced and flushed under load without an error or a difference', async () => {
  const [a, b, c] = nodes,
    path = await pathOn(a, 'load'),
    data = randomBytes(4 * mebibyte);
  let isDone = false;
  const load = (async () => {
    while (!isDone) await writeSynced(path, data);
  })();
  for (let round = 0; round < 3; round += 1) {
    await a.must('flush', { epoch });
    await fence(nodes);
    await startWriter(nodes);
  }
  isDone = true;
  await load;
  assert.match((await a.call('flush', { epoch: epoch - 1 })).message, 'is gone');
  assert.is((await a.must('detach', { force: false })).cleanEpoch, epoch);
  assert.ok(areEqual(a, b) && areEqual(a, c));
  await attach(a, 'second');
  assert.ok(data.equals(await readFile(await pathOn(a, 'load'))));
});

step('a store that stops answering holds writes and transfers, but no status', async () => {
  const [a, b, c] = nodes,
    path = await pathOn(a, 'late');
  for (const node of nodes) await node.must('mark', { mark: 'c1', serial: 7 });
  await a.must('flush', { epoch });
  c.signalStore('SIGSTOP');
  const written = writeSynced(path, randomBytes(mebibyte));
  await until('a stall', async () => (await a.status()).writer.stalledMs > 200, patienceMs);
  assert.not.ok((await a.call('probe', { target: await c.target(), key, timeoutMs: 200 })).ok);
  assert.not.ok((await resync(a, c, { kind: 'ours', since: 'c1' }, { stallMs: 200 })).ok);
  await fence([a, b]);
  await startWriter([a, b]);
  await written;
  c.signalStore('SIGCONT');
  assert.ok((await a.status()).store.marks.c1 >= mebibyte);
});

step('a killed front fails for good, and marks find what a returning copy lacks', async () => {
  const [a, , c] = nodes,
    path = await pathOn(a, '');
  process.kill(pidIn(frontRecords(a.dir, volume)[0]), 'SIGKILL');
  await until('the failure', async () => (await a.status()).front.failure, patienceMs);
  await a.must('detach', { force: true });
  await a.must('stop-writer');
  assert.not.ok(existsSync(path));
  await fence(nodes);
  assert.not.ok(areEqual(a, c));
  await c.must('publish', { since: 'c1', hashes: false });
  const { bytes, message } = await resync(a, c, { kind: 'both', since: 'c1' });
  assert.ok(bytes >= mebibyte && bytes < sizeBytes / 4, message);
  assert.ok(areEqual(a, c));
});

step('a restarted store has a new run and no marks, and hashes find its differences', async () => {
  const [a, , c] = nodes,
    before = (await c.status()).store;
  c.signalStore('SIGKILL');
  await until('its end', async () => (await c.status()).store === null, patienceMs);
  await damage(c, sizeBytes - 100);
  await c.must('open-store', { copy: 'c', sizeBytes, create: true });
  const { store } = await c.status();
  assert.equal([store.run === before.run, store.export, store.marks, store.lastSerial], [false, null, {}, 7]);
  await fence(nodes);
  await a.must('mark', { mark: 'c2' });
  await a.must('unmark', { marks: ['c1'] });
  const { results } = await a.must('compare', { ...(await electorate(a, [c])), witnesses: [], since: 'c2' });
  assert.equal(results, [{ node: 'c', differingBytes: 4 * mebibyte, skippedBytes: 0 }]);
  assert.is((await resync(a, c, { kind: 'hashes' }, { bytesPerSecond: 100 * mebibyte })).bytes, 4 * mebibyte);
  assert.ok(areEqual(a, c));
});

step('a resync spreads no damage that has struck since the comparison', async () => {
  const [a, b, c] = nodes;
  const original = readFileSync(a.file);
  const ranges = { kind: 'compared', since: 'c2', passMark: 'c2' };
  await electorate(a, [c]);
  await damage(a, sizeBytes - 100);
  assert.is((await resync(a, c, ranges)).bytes, 0);
  assert.ok(original.equals(readFileSync(c.file)), 'the target keeps its good block');

  await damage(c, sizeBytes - 10_000, 'stale');
  await c.must('publish', { since: null, hashes: true });
  const stale = readFileSync(c.file);
  const { reason, message } = await resync(a, c, ranges);
  assert.equal([reason, message], ['source', damageMessage]);
  assert.ok(stale.equals(readFileSync(c.file)), 'nothing was copied');

  // The repair is a write, so it is passed on although the hashes don't know of it.
  await electorate(a, [c]);
  await resync(b, a, { kind: 'hashes' });
  assert.is((await resync(a, c, ranges)).bytes, 4 * mebibyte);
  for (const { name, file } of nodes) assert.ok(original.equals(readFileSync(file)), `${name} is repaired`);
});

step('a resync erases from its target a block that was damaged while it ran', async () => {
  const [a, b, c] = nodes;
  await a.must('mark', { mark: 'quiet' });
  for (let offset = 0; offset < sizeBytes; offset += 4 * mebibyte) await damage(c, offset, 'stale');
  await electorate(a, [c]);
  const ranges = { kind: 'compared', since: 'quiet', passMark: 'quiet' };
  const reply = resync(a, c, ranges, { bytesPerSecond: sizeBytes / 8 });
  await until('the first block', () => readFileSync(c.file).toString('latin1', 0, 5) !== 'stale', patienceMs);
  await damage(a, sizeBytes - 100);
  assert.is((await reply).message, damageMessage);
  assert.ok(
    readFileSync(c.file)
      .subarray(-4 * mebibyte)
      .equals(Buffer.alloc(4 * mebibyte)),
  );

  await a.must('unmark', { marks: ['quiet'] });
  await electorate(a, [c]);
  await resync(b, a, { kind: 'hashes' });
  await resync(a, c, ranges);
  assert.ok(areEqual(b, c), 'without the mark, it hashes afresh');
});

step('a vote repairs each part of a block by its own majority', async () => {
  const [a, b, c] = nodes,
    original = readFileSync(a.file);
  await damage(a, sizeBytes - 100);
  await damage(b, sizeBytes - 10_000);
  assert.equal(await vote(a, [b, c]), { outvoted: ['a', 'b'], undecidedBytes: 0, blocks: [], savedIn: null });
  for (const { name, file } of nodes) assert.ok(original.equals(readFileSync(file)), `${name} is repaired`);
});

step('without a majority nothing is overwritten until the vote is final, and then it is saved', async () => {
  const [a, b] = nodes;
  await damage(b, sizeBytes - 100, 'minority');
  assert.is((await vote(a, [b])).undecidedBytes, 4_096);
  assert.not.ok(areEqual(a, b));
  const { savedIn } = await vote(a, [b], { isFinal: true });
  assert.ok(areEqual(a, b));
  assert.ok(readFileSync(join(savedIn, `b-at-${sizeBytes - 4 * mebibyte}`)).includes('minority'));
});

step('another node mounts it at a larger size', async () => {
  const [, b, c] = nodes;
  sizeBytes *= 3;
  await fence([b, c]);
  await startWriter([c, b]);
  await attach(c, 'third', true);
  const { blocks, bsize } = await statfs(await pathOn(c, ''));
  assert.ok(blocks * bsize > sizeBytes * 0.8);
  assert.is(await readFile(await pathOn(c, 'held'), 'utf8'), 'held');
});

step('it grows offline too, while another mount namespace has a copy of the mount', async () => {
  const [, b, c] = nodes,
    holder = join(root, 'holder');
  writeFileSync(join(root, 'resize2fs'), offlineResizer(holder), { mode: 0o755 });
  process.env.PATH = `${root}:${process.env.PATH}`;
  await c.must('detach', { force: false });
  sizeBytes += 128 * mebibyte;
  await fence([b, c]);
  await startWriter([c, b]);
  await attach(c, 'fourth', true).finally(() => process.kill(Number(readFileSync(holder, 'utf8'))));
  const { blocks, bsize } = await statfs(await pathOn(c, ''));
  assert.ok(blocks * bsize > sizeBytes * 0.8);
  assert.is(await readFile(await pathOn(c, 'held'), 'utf8'), 'held');
});

step("a store's port greets anyone, unless the store hangs", async () => {
  const [a, b] = nodes,
    { address } = await b.target();
  await a.must('greet', { node: 'b', address, timeoutMs: patienceMs });
  b.signalStore('SIGSTOP');
  const { ok } = await a.call('greet', { node: 'b', address, timeoutMs: 200 });
  b.signalStore('SIGCONT');
  assert.not.ok(ok);
});

step('a copy whose disk fails is named, and the write waits for a writer without it', async () => {
  const [, b, c] = nodes,
    path = await pathOn(c, 'failing');
  // Writes beyond this size then fail with EFBIG.
  execFileSync('prlimit', ['--fsize=1', '--pid', String(pidIn(join(volumePaths(b.dir, volume).run, 'store.json')))]);
  let isWritten = false;
  const written = writeSynced(path, 'held').then(() => (isWritten = true));
  await until('the error', async () => (await c.status()).writer.failedNodes.includes('b'), patienceMs);
  await until('a stall', async () => (await c.status()).writer.stalledMs > 200, patienceMs);
  assert.not.ok((await c.call('flush', { epoch })).ok);
  assert.not.ok(isWritten);
  await fence([c]);
  await startWriter([c]);
  await written;
  assert.is((await c.status()).front.failure, null);
});

/** Changes the unmounted file system with debugfs, and starts a new front. */
async function corrupt(node, attachment, ...requests) {
  await node.must('detach', { force: false });
  for (const request of requests) await run('debugfs', ['-w', '-R', request, node.file]);
  await node.must('start-front', { attachment });
}
const checked = (repair = null) => ({ grow: false, check: { isForced: false, repair } });

step('a file system that finds damage fails, and is mended before its next mount', async () => {
  const [, , c] = nodes;
  await corrupt(c, 'fifth', 'clri /data/failing');
  await c.must('mount', checked());
  await readFile(await pathOn(c, 'failing')).catch(() => undefined);
  await until('the failure', async () => (await c.status()).front.isDamaged, patienceMs);
  await c.must('detach', { force: true });
  await c.must('start-front', { attachment: 'sixth' });
  await c.must('mount', checked());
  await writeSynced(await pathOn(c, 'failing'), 'mended');
});

step('worse damage waits for a repair, which first saves the volume', async () => {
  const [, , c] = nodes,
    saved = { file: join(c.dir, 'volumes', `${volume}.saved.img`) };
  await corrupt(c, 'seventh', 'unlink /data/held', 'ssv state 2');
  const { reason, message } = await c.call('mount', checked());
  assert.is(reason, 'damaged');
  assert.match(message, 'Unattached inode');
  await c.must('mount', checked('saved'));
  const found = await pathOn(c, 'lost+found-saved');
  assert.is(await readFile(join(found, (await readdir(found))[0]), 'utf8'), 'held');
  assert.match(spawnSync('e2fsck', ['-f', '-n', saved.file], { encoding: 'utf8' }).stdout, 'Unattached inode');
  await c.must('delete-copy', { copy: 'saved' });
});

step('a copy that has shrunk is missing, and only its own id deletes it', async () => {
  const [a] = nodes;
  await a.must('delete-copy', { copy: 'other' });
  assert.is((await a.status()).store.copy, 'a');
  await a.must('close-store');
  truncateSync(a.file, mebibyte);
  assert.is((await a.call('open-store', { copy: 'a', sizeBytes, create: true })).reason, 'missing');
  await a.must('delete-copy', { copy: 'a' });
  assert.equal([existsSync(a.file), (await a.must('list')).volumes], [false, []]);
});

step('a copy is neither missing nor deleted while the links to its disk lead nowhere', async () => {
  const node = nodeIn('linked'),
    disk = join(root, 'disk');
  mkdirSync(disk);
  rmSync(join(node.dir, 'volumes'), { recursive: true });
  symlinkSync('../shortcut/copies', join(node.dir, 'volumes'));
  symlinkSync(join(disk, 'shoal'), join(root, 'shortcut'));
  await run('mount', ['-t', 'tmpfs', 'tmpfs', disk]);
  try {
    mkdirSync(join(disk, 'shoal/copies'), { recursive: true });
    await node.must('delete-copy', { copy: 'linked' });
  } finally {
    await run('umount', [disk]);
  }
  for (const call of ['open-store', 'delete-copy']) {
    const { message } = await node.call(call, { copy: 'linked', sizeBytes, create: true });
    assert.match(message, `the disk that belongs at ${disk} is not mounted`, call);
  }
});

step('removing a peer leaves its copy, and no daemon, mount or loop device', async () => {
  const [, , c] = nodes;
  for (const { dir } of nodes) assert.ok(await stopReplicatedVolumes(dir, console.log));
  const left = [
    readFileSync('/proc/mounts', 'utf8'),
    (await run('losetup')).stdout,
    (await run('ps', ['axww'])).stdout,
  ].join('\n');
  assert.equal(
    left.split('\n').filter((line) => line.includes(root) || nodes.some(({ dir }) => line.includes(runDirectory(dir)))),
    [],
  );
  assert.ok(existsSync(c.file));
});

test.run();
