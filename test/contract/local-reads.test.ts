// Tests that a volume's reads wait for one copy only, and that the quorum which routes them hides no failed or stalled
// change. The requests go to the real block device. The pod's node is `a`, and `b` has the other copy.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { createReplicatedStorage, stopReplicatedVolumes } from '../../runtime/storage/replicated.ts';
import { refusing } from '../../runtime/storage/replicated/block-nodes.ts';
import {
  awaitMonitor,
  readRecord,
  removeDaemon,
  startDaemon,
  storageDaemon,
  updateRecord,
  withMonitor,
} from '../../runtime/storage/replicated/daemon.ts';
import { recordedFront, startFront } from '../../runtime/storage/replicated/front.ts';
import { copyFile, volumePaths } from '../../runtime/storage/replicated/paths.ts';
import { frontExport, writerSocket } from '../../runtime/storage/replicated/writer.ts';
import { until } from '../until.ts';
import { obstacle } from './lone-volume.ts';
import { withoutDriver } from './reduced-qemu.ts';
import { clientOf } from './volumes.ts';
import { beforeAll } from '../before-all.ts';

const test = suite();
if (obstacle !== null) console.log(`SKIP ${obstacle}`);
const step = obstacle === null ? test : test.skip;

const run = promisify(execFile);
const volume = 'pvc-reads';
const blockBytes = 4_096;
const sizeBytes = 64 * 2 ** 20;
const changes = ['write', 'write-zeroes', 'discard'];
let root;
let a;
let b;
let epoch = 0;
let lastOffset = 0;

function nodeIn(name) {
  const dir = join(root, name);
  mkdirSync(join(dir, 'volumes'), { recursive: true });
  const client = clientOf((deliver) =>
    createReplicatedStorage({ dir, hostIP: '127.0.0.1', deliver: (event) => event.op !== undefined && deliver(event) }),
  );
  const must = (call, fields) => client.must({ call, volume, ...fields });
  const paths = volumePaths(dir, volume);
  return { name, dir, paths, must, store: join(paths.run, 'store'), status: async () => (await must('status')).status };
}

/** Starts an epoch in which the node `faulty` fails the requests `failing`. */
async function startWriter(members, writeThrough, { faulty, failing } = {}) {
  epoch += 1;
  const key = randomBytes(32).toString('hex');
  const stores = [];
  for (const node of members) {
    await node.must('serve', { export: `e${epoch}`, key, sizeBytes, writeThrough });
    if (node === faulty) await serveFailing(node, `failing${epoch}`, failing);
    const { address } = (await node.status()).store;
    stores.push({ node: node.name, address, export: node === faulty ? `failing${epoch}` : `e${epoch}` });
  }
  await a.must('start-writer', { epoch, key, stores, writeThrough });
}

/** As in a store's durable export, `blklogwrites` turns a synced write into a write and a flush. */
const failingNode = (requests, image) => ({
  driver: 'blklogwrites',
  file: refusing(requests, image),
  log: { driver: 'null-co', size: 2 ** 52 },
});

const serveFailing = (node, name, requests) =>
  withMonitor(node.store, async (monitor) => {
    await monitor.execute('blockdev-add', { ...failingNode(requests, 'disk'), 'node-name': name });
    for (const id of [name, `${name}.durable`]) {
      const options = { id, name: id, 'node-name': name, writable: true, writethrough: id !== name };
      await monitor.execute('block-export-add', { type: 'nbd', ...options });
    }
  });

async function attach(writeThrough) {
  await startWriter([a, b], writeThrough);
  await a.must('start-front', { attachment: `a${epoch}`, writeThrough });
}

/** Runs `work` while the store on `b` answers nothing. */
async function whileStalled(work) {
  const { pid } = readRecord(b.store);
  process.kill(pid, 'SIGSTOP');
  try {
    return await work();
  } finally {
    process.kill(pid, 'SIGCONT');
  }
}

/** Fills a block that no cache has seen with the name of each copy's node, and resolves to its offset. */
async function freshBlock() {
  lastOffset += 2 ** 20;
  for (const { name, paths } of [a, b]) {
    const file = await open(copyFile(paths, 'copy'), 'r+');
    await file.write(name.repeat(blockBytes), lastOffset);
    await file.datasync().finally(() => file.close());
  }
  return lastOffset;
}

function byteOn({ paths }, offset) {
  const file = openSync(copyFile(paths, 'copy'), 'r');
  const byte = Buffer.alloc(1);
  readSync(file, byte, 0, 1, offset);
  closeSync(file);
  return byte.toString();
}

const device = () => `/dev/${recordedFront(a.paths).device}`;
const dd = (...args) => run('dd', [`bs=${blockBytes}`, 'count=1', ...args], { timeout: 60_000 });
const blkdiscard = (offset, ...flags) => run('blkdiscard', [...flags, '-o', offset, '-l', blockBytes, device()]);
const read = async (offset) => (await dd(`if=${device()}`, `skip=${offset / blockBytes}`, 'iflag=direct')).stdout[0];
const write = (offset) =>
  dd(`if=${join(root, 'block')}`, `of=${device()}`, `seek=${offset / blockBytes}`, 'oflag=direct');
const zero = (offset) => blkdiscard(offset, '--zeroout');

async function flush() {
  const file = await open(device(), 'r+');
  await file.datasync().finally(() => file.close());
}

function watch(promise) {
  const request = { state: 'pending' };
  request.ended = promise.then(
    () => (request.state = 'acknowledged'),
    () => (request.state = 'failed'),
  );
  return request;
}

/** Resolves to the request's state once it has ended, or has got as far as `hasArrived` and the volume has stalled. */
async function stateOf(request, hasArrived = () => true) {
  await until('the request', async () => request.state !== 'pending' || (await hasArrived()));
  const before = (await a.status()).writer.stalledMs;
  await until('a stall', async () => request.state !== 'pending' || (await a.status()).writer.stalledMs > before + 200);
  return request.state;
}

const hasFailed = async ({ name }) => (await a.status()).writer.failedNodes.includes(name);

/** A discard may be refused or ignored. One that has changed a copy must wait like a write. */
async function expectHarmlessDiscard() {
  const offset = await freshBlock();
  const request = watch(blkdiscard(offset));
  const state = await stateOf(request, async () => byteOn(a, offset) !== 'a' || (await hasFailed(b)));
  if (state === 'acknowledged') assert.equal([byteOn(a, offset), byteOn(b, offset)], ['a', 'b']);
  return request;
}

/** Stands in for the writer. It passes errors on, which the real one never does, and its `reads` accepts everything. */
async function startFailingWriter(daemon, writeThrough, failing) {
  const disk = { driver: 'null-co', size: sizeBytes, 'read-zeroes': true };
  const sync = `writethrough=${writeThrough ? 'on' : 'off'}`;
  const args = [
    ['--blockdev', JSON.stringify({ ...failingNode(failing, disk), 'node-name': 'failing' })],
    ['--blockdev', JSON.stringify({ ...disk, 'node-name': 'reads' })],
    ['--nbd-server', `addr.type=unix,addr.path=${writerSocket(a.paths)}`],
    ['--export', `nbd,id=v,name=${frontExport(writeThrough)},node-name=failing,writable=on,${sync}`],
    ['--export', 'nbd,id=reads,node-name=reads,writable=on'],
  ];
  startDaemon(daemon, storageDaemon(daemon, args.flat()));
  await awaitMonitor(daemon);
}

beforeAll(test, async () => {
  if (obstacle !== null) return;
  root = mkdtempSync(join(tmpdir(), 'shoal-reads-'));
  writeFileSync(join(root, 'block'), 'w'.repeat(blockBytes));
  [a, b] = ['a', 'b'].map(nodeIn);
  for (const node of [a, b]) await node.must('open-store', { copy: 'copy', sizeBytes, create: true });
});

test.after.each(async () => {
  await a.must('detach', { force: true });
  await a.must('stop-writer');
});

test.after(async () => {
  if (root === undefined) return;
  for (const { dir } of [a, b]) await stopReplicatedVolumes(dir, console.log);
  rmSync(root, { recursive: true });
});

for (const writeThrough of [false, true]) {
  const mode = writeThrough ? 'with write-through' : 'without write-through';

  step(`${mode}, a stalled copy holds every change, but no read`, async () => {
    await attach(writeThrough);
    assert.is((await a.status()).front.readsLocally, true);
    await whileStalled(async () => assert.is(await read(await freshBlock()), 'a'));
    for (const [change, byte] of [
      [write, 'w'],
      [zero, '\0'],
    ]) {
      const offset = await freshBlock();
      const request = await whileStalled(async () => {
        const held = watch(change(offset));
        assert.is(await stateOf(held, () => byteOn(a, offset) === byte), 'pending');
        return held;
      });
      assert.equal([await request.ended, byteOn(b, offset)], ['acknowledged', byte]);
    }
    const discard = await whileStalled(expectHarmlessDiscard);
    await discard.ended;
  });

  step(`${mode}, a change that a copy fails waits for a writer without that copy`, async () => {
    await attach(writeThrough);
    // With write-through, a write includes its sync.
    const commit = writeThrough ? write : (offset) => write(offset).then(flush);
    for (const [change, failing] of [
      [write, changes],
      [zero, changes],
      [commit, ['flush']],
    ]) {
      await startWriter([a, b], writeThrough, { faulty: b, failing });
      const request = watch(change(await freshBlock()));
      assert.is(await stateOf(request, () => hasFailed(b)), 'pending');
      await startWriter([a], writeThrough);
      assert.is(await request.ended, 'acknowledged');
    }
    await startWriter([a, b], writeThrough, { faulty: b, failing: changes });
    const discard = await expectHarmlessDiscard();
    await startWriter([a], writeThrough);
    await discard.ended;
    assert.is((await a.status()).front.failure, null);
  });

  for (const failing of [changes, ['flush']]) {
    step(`${mode}, the front reports a writer's failed ${failing[0]}, whatever its reads' export says`, async () => {
      const daemon = join(root, 'failing-writer');
      await startFailingWriter(daemon, writeThrough, failing);
      try {
        await startFront(a.paths, 'failing', { writeThrough, readsLocally: true });
        for (const change of [write, zero]) {
          const isCached = failing[0] === 'flush' && !writeThrough;
          const request = isCached ? change(0).then(flush) : change(0);
          assert.is(await watch(request).ended, 'failed');
        }
        assert.is(await read(2 ** 20), '\0');
      } finally {
        await removeDaemon(daemon);
      }
    });
  }

  step(`${mode}, a stalled copy holds a flush once the file system relies on flushes`, async () => {
    await attach(writeThrough);
    await a.must('restore-barriers');
    await startWriter([a, b], false);
    // QEMU treats the flushes before a node's first write differently.
    for (let round = 0; round < 2; round += 1) {
      if (round > 0) await write(await freshBlock());
      const request = await whileStalled(async () => {
        assert.is(await read(await freshBlock()), 'a');
        const held = watch(flush());
        assert.is(await stateOf(held), 'pending');
        return held;
      });
      assert.is(await request.ended, 'acknowledged');
    }
  });
}

// A store that can't find its holes answers with an error. One that can't read its data hangs up, which is a stall.
for (const failing of ['block-status', 'read']) {
  step(`a read waits for the next writer if the first copy fails its ${failing} request`, async () => {
    await attach(false);
    await startWriter([a, b], false, { faulty: a, failing: [failing] });
    const reading = read(await freshBlock());
    assert.is(await stateOf(watch(reading), () => failing === 'read' || hasFailed(a)), 'pending');
    await startWriter([b], false);
    const { writer, front } = await a.status();
    assert.equal([await reading, writer.reader, front.failure], ['b', 'b', null]);
  });
}

step('the attachment fails if the next writer uses a copy that has failed a read', async () => {
  await attach(false);
  await startWriter([a, b], false, { faulty: a, failing: ['block-status'] });
  const request = watch(read(await freshBlock()));
  await until('the error', () => hasFailed(a));
  await startWriter([a, b], false);
  await request.ended;
  assert.match((await a.status()).front.failure, 'its copy on a returned an I/O error');
});

step("the writer's export for reads refuses changes", async () => {
  await startWriter([a, b], false);
  const offset = await freshBlock();
  for (const command of ['write', 'write -z']) {
    const url = `nbd+unix:///reads?socket=${writerSocket(a.paths)}`;
    assert.is(await watch(run('qemu-io', ['-f', 'raw', '-c', `${command} ${offset} 4k`, url])).ended, 'failed');
  }
  assert.equal([byteOn(a, offset), (await a.status()).writer.failedNodes], ['a', []]);
});

step('a front that starts on a writer of release 0.7.0 reads as that release did', async () => {
  await startWriter([a, b], false);
  updateRecord(join(a.paths.run, `writer-${epoch}`), { exportsReads: undefined });
  await a.must('start-front', { attachment: 'adopted' });
  assert.equal([await read(await freshBlock()), (await a.status()).front.readsLocally], ['a', undefined]);
});

step('a QEMU without blkdebug serves the reads of a running front, and of a new one', async () => {
  await attach(false);
  await withoutDriver('blkdebug', root, async () => {
    await startWriter([b, a], false);
    assert.is(await read(await freshBlock()), 'b');
    await a.must('detach', { force: true });
    await attach(false);
  });
  assert.is(await read(await freshBlock()), 'a');
  // With nbd, the front is another program, which still has the driver.
  if (!existsSync('/sys/block/nbd0')) assert.is((await a.status()).front.readsLocally, undefined);
});

test.run();
