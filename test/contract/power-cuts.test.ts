// Does one copy alone hold every acknowledged commit after a power cut? Three nodes run the real engine, and the copy
// on `c` lies on a disk with a volatile cache and 4 KiB sectors.
// Each cut leaves an image of that disk, which is mounted, read and checked.
//
//     CUTS=12            cuts under load in each situation, after one that follows a lone write
//     SHOAL_PREVIOUS=DIR the checkout whose engine runs before the upgrade
//     EXPECT='nbd 10'    the front and the major version of QEMU that must be in use

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { open, readFile, rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { mountImageScript } from '../../runtime/storage/loop-mount.ts';
import { createReplicatedStorage, stopReplicatedVolumes } from '../../runtime/storage/replicated.ts';
import { updateRecord, withMonitor } from '../../runtime/storage/replicated/daemon.ts';
import { frontDaemon } from '../../runtime/storage/replicated/front.ts';
import { volumePaths } from '../../runtime/storage/replicated/paths.ts';
import { engineProblem } from '../../runtime/storage/replicated/tools.ts';
import { takeLiveSnapshot } from '../../runtime/storage/tasks/live-snapshot.ts';
import { jobOf, SnapshotInterrupted, startSnapshot } from '../../runtime/storage/tasks/store-snapshot.ts';
import { until } from '../until.ts';
import { withoutDriver } from './reduced-qemu.ts';
import { withSlowCopies } from './slow-copies.ts';
import { mountVolatileDisk } from './volatile-disk.ts';
import { clientOf } from './volumes.ts';

const test = suite();
const obstacle = engineProblem() ?? (existsSync('/dev/fuse') ? null : 'there is no /dev/fuse');
if (obstacle !== null) console.log(`SKIP ${obstacle}`);
let hasFailed = false;

/** Each test goes on where the one before has ended. After a failure, that may be a volume whose I/O waits for ever. */
function step(title, body) {
  if (obstacle !== null) return test.skip(title);
  test(title, async () => {
    assert.not.ok(hasFailed, 'an earlier test has failed');
    hasFailed = true;
    await body();
    hasFailed = false;
  });
}

const { CUTS = '12', SHOAL_PREVIOUS, EXPECT } = process.env;
const volume = 'pvc-cuts';
const mebibyte = 2 ** 20;
const patienceMs = 120_000;
const run = promisify(execFile);
const random = createRandom(1);
let root, disk, a, b, c, key, user, data, qemuMajor;
let epoch = 0;
let sizeBytes = 16 * mebibyte;
let survived = 0;

function nodeIn(name, create = createReplicatedStorage) {
  const dir = join(root, name);
  const client = clientOf((deliver) =>
    create({ dir, hostIP: '127.0.0.1', deliver: (event) => event.op !== undefined && deliver(event) }),
  );
  const must = (call, fields) => client.must({ call, volume, ...fields });
  const status = async () => (await must('status')).status;
  const target = async () => ({ node: name, address: (await status()).store.address, export: `e${epoch}` });
  return { dir, must, status, target, call: (call, fields) => client.call({ call, volume, ...fields }) };
}

const openStore = (node) => node.must('open-store', { copy: 'copy', sizeBytes, create: true });

async function fence(writeThrough, members = [a, b, c]) {
  [epoch, key] = [epoch + 1, randomBytes(32).toString('hex')];
  await Promise.all(members.map((node) => node.must('serve', { export: `e${epoch}`, key, sizeBytes, writeThrough })));
}

const writerOf = async (writeThrough, members = [a, b, c]) => ({
  epoch,
  key,
  writeThrough,
  stores: await Promise.all(members.map((node) => node.target())),
});
const startWriter = async (...args) => user.must('start-writer', await writerOf(...args));

async function resync(source, target) {
  await target.must('publish', { since: null, hashes: true });
  const how = { key, ranges: { kind: 'hashes' }, bytesPerSecond: null, stallMs: patienceMs };
  await source.must('resync', { target: await target.target(), ...how });
}

const mountEntry = () =>
  readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .find((line) => line.includes(` ${dirname(data)} `));

const hasBarriers = () => !/nobarrier|barrier=0/.test(mountEntry());

/** Data journaling is off by default, because it makes each commit two writes, of which the second would flush the first. */
async function attach(node, writeThrough, { members, grow = false, skipsDataJournal = true } = {}) {
  user = node;
  await startWriter(writeThrough, members);
  await user.must('start-front', { attachment: `a${epoch}`, writeThrough });
  if (data === undefined) await user.must('format');
  await user.must('mount', { grow, skipsDataJournal });
  data = (await user.status()).front.path;
  assert.is(hasBarriers(), !writeThrough || mountEntry().startsWith('/dev/loop'));
}

async function detach(force) {
  await user.must('detach', { force });
  await user.must('stop-writer');
}

const recordBytes = 1_024;
const record = (number) => `${String(number).padStart(7)}\n`.repeat(recordBytes / 8);

async function withFile(path, flags, use) {
  const file = await open(path, flags);
  await use(file).finally(() => file.close());
}
const writeSynced = (path, flags, number) =>
  withFile(path, flags, (file) => file.write(record(number)).then(() => file.datasync()));
const holdsNumber = (text, number) => parseInt(text) >= number;

/** The ways in which databases commit, and how to tell that a file has a commit. */
const loads = {
  overwrite: { commit: (path, number) => writeSynced(path, number === 1 ? 'w' : 'r+', number), holds: holdsNumber },
  append: {
    commit: (path, number) => writeSynced(path, 'a', number),
    holds: (text, number) => text.startsWith(Array.from({ length: number }, (_, at) => record(at + 1)).join('')),
  },
  rename: {
    async commit(path, number) {
      await writeSynced(`${path}~`, 'w', number);
      await rename(`${path}~`, path);
      await withFile(dirname(path), 'r', (directory) => directory.sync());
    },
    holds: holdsNumber,
  },
};
const acknowledged = { overwrite: 0, append: 0, rename: 0 };

async function commit(name) {
  await loads[name].commit(join(data, name), acknowledged[name] + 1);
  acknowledged[name] += 1;
}

const cut = (survives = () => false) => ({ expected: { ...acknowledged }, save: disk.cut(survives) });

/** QEMU skips a flush if it has counted no write since the last one, so this is the write most easily lost. */
async function cutAfterLoneWrite() {
  await user.must('sync');
  await user.must('flush', { epoch });
  await commit('overwrite');
  return cut();
}

/** Each follows a commit at once, while others are under way. Every other one keeps a random half of the cache. */
async function cutsUnderLoad() {
  const cuts = [];
  await Promise.all(
    Object.keys(loads).map(async (name) => {
      for (let count = 0; count < Number(CUTS) / 3; count += 1) {
        await commit(name);
        cuts.push(cut(() => cuts.length % 2 === 1 && random.chance(1, 2)));
      }
    }),
  );
  return cuts.slice(0, Number(CUTS));
}

const copyImage = `disk/${volume}.copy.img`;
const recovery = `${mountImageScript('image', 'disk', 'barrier=0,noinit_itable,X-mount.mkdir')}
  ${mountImageScript(copyImage, 'volume', 'barrier=0,noinit_itable,X-mount.mkdir')}
  cd volume/data; cp ${Object.keys(loads).join(' ')} ../..; cd ../..; umount volume; e2fsck -fn ${copyImage}`;

/** What is wrong after this cut. */
async function harmOf({ expected, save }) {
  const cwd = mkdtempSync(join(root, 'cut-'));
  save(join(cwd, 'image'));
  const isKept = (name) => loads[name].holds(readFileSync(join(cwd, name), 'utf8'), expected[name]);
  return run('unshare', ['--mount', 'sh', '-ec', recovery], { cwd })
    .then(
      () => Object.keys(loads).filter((name) => !isKept(name)),
      ({ stdout, stderr }) => [stdout + stderr],
    )
    .finally(() => rmSync(cwd, { recursive: true }));
}

const expectNoLoss = async (...earlier) =>
  expectKept([...earlier, ...(await cutsUnderLoad()), await cutAfterLoneWrite()]);

async function expectKept(cuts) {
  for (const each of cuts) {
    assert.equal(await harmOf(each), []);
    survived += 1;
  }
}

/** Any `sync` on this machine may happen to flush the disk just in time, so this tries again. */
const expectLoss = () =>
  until('a lost commit', async () => (await harmOf(await cutAfterLoneWrite())).includes('overwrite'), patienceMs);

test.after(async () => {
  if (root === undefined) return;
  for (const node of new Set([user, a, b, c])) if (node) await stopReplicatedVolumes(node.dir, console.log);
  await disk?.close();
  rmSync(root, { recursive: true });
});

step('a volume with barriers loses no commit', async () => {
  root = mkdtempSync(join(tmpdir(), 'shoal-cuts-'));
  for (const name of 'abc') mkdirSync(join(root, name, 'volumes'), { recursive: true });
  disk = await mountVolatileDisk(join(root, 'disk'), join(root, 'c/volumes'), 128 * mebibyte, 2, 4_096);
  const previous = SHOAL_PREVIOUS && (await import(resolve(SHOAL_PREVIOUS, 'runtime/storage/replicated.ts')));
  [a, b, c] = [...'abc'].map((name) => nodeIn(name, previous?.createReplicatedStorage));
  await Promise.all([a, b, c].map(openStore));
  await fence(false);
  await attach(a, false);
  for (const name of Object.keys(loads)) await commit(name);
  await expectNoLoss();
});

step('it does once its barriers are turned off, so these cuts can tell', async () => {
  await run('mount', ['-o', 'remount,barrier=0', dirname(data)]);
  await expectLoss();
  await detach(false);
});

step('a FUSE mount from release 0.6.0 turns write barriers back on without being mounted again', async () => {
  if (existsSync('/sys/block/nbd0')) return;
  await fence(true);
  await attach(a, false);
  await run('mount', ['-o', 'remount,barrier=0', dirname(data)]);
  // Make the block device daemon's state file look like one from release 0.6.0, which had no `answersFlushes`.
  updateRecord(frontDaemon(volumePaths(a.dir, volume)), { writeThrough: true, answersFlushes: undefined });
  user = nodeIn('a');
  assert.match((await user.status()).front.writeThroughProblem, /FUSE/);
  await user.must('restore-barriers');
  assert.equal(await harmOf(await cutAfterLoneWrite()), []);
  await detach(false);
});

step("a store that doesn't write through refuses a writer that does", async () => {
  [a, b, c] = [...'abc'].map((name) => nodeIn(name));
  await fence(false);
  assert.match((await a.call('start-writer', await writerOf(true))).message, /export/i);
});

step('write-through loses no commit on the stores that an upgraded peer has adopted', async () => {
  await fence(true);
  await attach(a, true);
  const { qemu } = await withMonitor(join(volumePaths(c.dir, volume).run, 'store'), (monitor) =>
    monitor.execute('query-version'),
  );
  qemuMajor = qemu.major;
  const front = existsSync('/sys/block/nbd0') ? 'nbd' : 'loop';
  assert.ok(mountEntry().startsWith(`/dev/${front}`), mountEntry());
  if (EXPECT) assert.is(`${front} ${qemuMajor}`, EXPECT);
  await expectNoLoss();
});

step('write-through loses no commit that is smaller than a disk sector', async () => {
  const [source, log, image] = [join(root, 'small'), join(data, 'small'), join(root, 'small-cut')];
  await writeSynced(log, 'w', 0);
  const small = randomBytes(512);
  writeFileSync(source, small);
  await user.must('sync');
  await user.must('flush', { epoch });
  await run('dd', [`if=${source}`, `of=${log}`, 'oflag=direct', 'conv=notrunc']);
  await withFile(log, 'r', (file) => file.datasync());
  cut().save(image);
  assert.ok(readFileSync(image).includes(small));
});

step('a power cut loses no commit after write-through falls back to flushing after each write', async () => {
  await fence(false);
  await startWriter(false);
  await expectNoLoss();
  await fence(true);
  await startWriter(true);
});

step('nor after a failover', async () => {
  await detach(true);
  await fence(true, [b, c]);
  await resync(b, c);
  await attach(b, true, { members: [b, c] });
  await expectNoLoss(cut());
});

step('nor after the restart of a peer and of a store', async () => {
  user = b = nodeIn('b');
  await c.must('close-store');
  await openStore(c);
  await fence(true);
  for (const node of [a, c]) await resync(b, node);
  await startWriter(true);
  await expectNoLoss();
});

step('nor on a copy that was rebuilt under the mounted file system', async () => {
  await c.must('delete-copy', { copy: 'copy' });
  await openStore(c);
  await fence(true);
  await resync(b, c);
  await startWriter(true);
  await expectNoLoss(cut());
});

step('nor during a backup of that copy', async () => {
  const scratch = join(root, 'snapshot');
  const snapshot = await takeLiveSnapshot(volumePaths(c.dir, volume), scratch, sizeBytes, () => true);
  try {
    const before = acknowledged.overwrite;
    await expectNoLoss();
    const read = `${mountImageScript('"$0.img"', '"$0"', 'X-mount.mkdir')} cat "$0/data/overwrite"`;
    assert.is((await run('unshare', ['--mount', 'sh', '-ec', read, scratch])).stdout, record(before));
    await snapshot.confirm();
  } finally {
    await snapshot.close();
    await run('umount', ['--lazy', '--no-canonicalize', `${scratch}.img`]);
  }
});

/** Starts a snapshot of the copy on `c`, which copies next to nothing by itself until `finish` is called. */
async function slowSnapshot(folder = root) {
  const image = join(folder, 'lasting.img');
  const paths = volumePaths(c.dir, volume);
  writeFileSync(image, '');
  truncateSync(image, sizeBytes);
  const { copied } = await withSlowCopies(() => startSnapshot(paths, image, new AbortController().signal));
  async function finish() {
    await withMonitor(join(paths.run, 'store'), (monitor) =>
      monitor.execute('block-job-set-speed', { device: 'snapshot', speed: 0 }).catch(async (error) => {
        // Once writes have made it save every range, the job only waits to be finalized.
        if ((await jobOf(monitor))?.status !== 'pending') throw error;
      }),
    );
    await copied();
    return readFileSync(image);
  }
  return { copied, finish };
}

/** Overwrites a file in place, so that a snapshot has to save its old blocks. */
const writeFiller = () =>
  run('dd', ['if=/dev/urandom', 'of=filler', 'bs=1M', 'count=2', 'conv=notrunc,fsync'], { cwd: data });

for (const writeThrough of [false, true])
  step(
    `nor while a snapshot lasts through new epochs and resyncs, with ${writeThrough ? 'write-through' : 'barriers'}`,
    async () => {
      await detach(false);
      // This process serves that disk, so a synchronous read would deadlock.
      const before = await readFile(join(c.dir, 'volumes', `${volume}.copy.img`));
      const snapshot = await slowSnapshot();
      await fence(writeThrough, [a, b]);
      await attach(b, writeThrough, { members: [a, b] });
      await commit('append');
      await writeFiller();
      await fence(writeThrough);
      await c.must('mark', { mark: 'lasting' });
      for (const node of [a, c]) await resync(b, node);
      const how = { key, ranges: { kind: 'ours', since: 'lasting' }, bytesPerSecond: null, stallMs: patienceMs };
      const { bytes } = await c.must('resync', { target: await a.target(), ...how });
      assert.ok(bytes >= 2 * mebibyte, 'the mark has missed writes that passed the snapshot');
      await startWriter(writeThrough);
      await expectNoLoss(cut());

      const [image, during] = await Promise.all([snapshot.finish(), cutsUnderLoad()]);
      assert.ok(image.equals(before), 'the snapshot differs from the copy at its instant');
      await expectKept([...during, await cutAfterLoneWrite()]);
      await c.must('unmark', { marks: ['lasting'] });
    },
  );

/** Runs `use` with a folder that has room for less than the filler. */
async function withSmallDisk(use) {
  const cwd = mkdtempSync(join(root, 'small-'));
  const mount = `mkfs.ext4 -q -O ^has_journal image 1M; ${mountImageScript('image', 'disk', 'X-mount.mkdir')}`;
  await run('sh', ['-ec', mount], { cwd });
  await use(join(cwd, 'disk')).finally(() => run('umount', ['--lazy', join(cwd, 'disk')]));
}

const failureOf = (promise) =>
  promise.then(
    () => new Error('it succeeded'),
    (error) => error,
  );

step("a snapshot's full disk fails that snapshot, but no write, and loses no commit", () =>
  withSmallDisk(async (folder) => {
    const snapshot = await slowSnapshot(folder);
    await writeFiller();
    await fence(true);
    await startWriter(true);
    await expectNoLoss();
    assert.match((await failureOf(snapshot.finish())).message, 'No space left');
    await expectKept([await cutAfterLoneWrite()]);
  }),
);

step('nor does it fail a write if the snapshot saves only what changes', () =>
  withSmallDisk(async (folder) => {
    const snapshot = await takeLiveSnapshot(volumePaths(c.dir, volume), join(folder, 'live'), sizeBytes, () => true);
    try {
      await writeFiller();
      assert.match((await failureOf(snapshot.confirm())).message, 'No space left');
    } finally {
      await snapshot.close();
    }
    await expectKept([await cutAfterLoneWrite()]);
  }),
);

step("if QEMU on a copy's node lacks write-through, write barriers come back on and no commit is lost", async () => {
  const snapshot = await slowSnapshot();
  await c.must('close-store');
  assert.instance(await failureOf(snapshot.copied()), SnapshotInterrupted);
  await withoutDriver('blklogwrites', root, () => openStore(c));
  await fence(true);
  assert.match((await c.status()).store.writeThroughProblem, /blklogwrites/);
  assert.match((await user.call('start-writer', await writerOf(true))).message, /export/i);
  await startWriter(false);
  const [during] = await Promise.all([cutsUnderLoad(), user.must('restore-barriers')]);
  const restored = await user.status();
  assert.equal([hasBarriers(), restored.front.skipsFlushes, restored.writer.syncsNeedlessly], [true, false, true]);

  await fence(false);
  await startWriter(false);
  assert.is((await user.status()).writer.syncsNeedlessly, undefined);
  await expectNoLoss(...during);
  await c.must('close-store');
  await openStore(c);
  await fence(false);
  await startWriter(false);
});

step('nor after the volume has grown, which ends a snapshot', async () => {
  await detach(false);
  const snapshot = await slowSnapshot();
  sizeBytes *= 2;
  await fence(true);
  assert.instance(await failureOf(snapshot.copied()), SnapshotInterrupted);
  await attach(a, true, { grow: true });
  assert.is(Number((await run('blockdev', ['--getsize64', mountEntry().split(' ')[0]])).stdout), sizeBytes);
  await expectNoLoss();
});

step('nor with data journaling, in either write mode', async () => {
  for (const writeThrough of [false, true]) {
    await detach(false);
    await fence(writeThrough);
    await attach(a, writeThrough, { skipsDataJournal: false });
    assert.match(mountEntry(), 'data=journal');
    await expectNoLoss();
  }
});

step('nor what an earlier mount had left in the cache of the only copy', async () => {
  await detach(false);
  await fence(false, [c]);
  await attach(a, false, { members: [c] });
  await run('mount', ['-o', 'remount,barrier=0', dirname(data)]);
  await commit('overwrite');
  await c.must('close-store');
  await detach(true);
  await openStore(c);
  await fence(true, [c]);
  const fenced = cut();
  await attach(a, true, { members: [c] });
  await expectNoLoss(fenced);
  console.log(` ${survived} cuts lost nothing, on ${mountEntry().split(' ')[0]} and QEMU ${qemuMajor}`);
});

step('on QEMU 7, it would lose one if the export sat on the file itself', async () => {
  if (qemuMajor !== 7) return;
  await fence(false, [c]);
  const bare = { type: 'nbd', id: 'durable', name: `e${epoch}.durable`, 'node-name': 'disk' };
  await withMonitor(join(volumePaths(c.dir, volume).run, 'store'), (monitor) =>
    monitor.execute('block-export-add', { ...bare, writable: true, writethrough: true }),
  );
  await startWriter(true, [c]);
  await expectLoss();
});

step("the engine measures a disk's flush, and the round trip to the stores that answer", async () => {
  assert.ok((await c.must('capacity')).flushUs >= 1_000);
  const [live, closed] = [(await c.target()).address, { host: '127.0.0.1', port: 1 }];
  const time = async (...addresses) =>
    (await a.must('time-round-trip', { addresses, timeoutMs: patienceMs })).roundTripUs;
  assert.ok((await time(live, closed)) > 0);
  assert.is(await time(closed), 0);
  const fromKernel = async (...addresses) =>
    (await a.must('time-round-trip', { addresses, timeoutMs: patienceMs, asksKernel: true })).roundTripUs;
  assert.equal([(await fromKernel(live, closed)) > 0, await fromKernel(closed)], [true, 0]);
});

test.run();
