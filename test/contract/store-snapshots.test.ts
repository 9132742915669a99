// A session of volume tasks backs up a replicated volume, with the real QEMU and restic.

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { stopReplicatedVolumes } from '../../runtime/storage/replicated.ts';
import { nodesOf } from '../../runtime/storage/replicated/block-nodes.ts';
import { withMonitor } from '../../runtime/storage/replicated/daemon.ts';
import { createSession } from '../../runtime/storage/tasks/session.ts';
import { SnapshotInterrupted, snapshotStore, startSnapshot } from '../../runtime/storage/tasks/store-snapshot.ts';
import { loneVolume, obstacle } from './lone-volume.ts';
import { withSlowCopies } from './slow-copies.ts';

const lack = obstacle ?? (spawnSync('restic', ['version']).status === 0 ? null : 'there is no restic');
if (lack !== null) console.log(`SKIP ${lack}`);
/** Each test goes on where the one before has ended. */
const step = lack === null ? test : test.skip;

const { signal } = new AbortController();
const dir = mkdtempSync(join(tmpdir(), 'shoal-snapshots-'));
const image = join(dir, 'image');
const repository = { location: join(dir, 'repository'), password: 'secret', environment: {}, id: null };
const capture = { call: 'capture', repository, source: { kind: 'replicated', handle: 'pvc-lone', isLasting: true } };
let volume;
let file;

const onStore = (use) => withMonitor(join(volume.paths.run, 'store'), use);
const hasSnapshot = async () => (await onStore(nodesOf)).some((node) => /^(snapshot|saving)$/.test(node['node-name']));

test.after(async () => {
  if (volume !== undefined) await stopReplicatedVolumes(dir, console.log);
  rmSync(dir, { recursive: true });
});

step('a backup has the data of its instant, although the volume is overwritten in a later epoch', async () => {
  volume = loneVolume(dir);
  file = join(await volume.attach(true), 'file');
  await writeFile(file, 'before', { flush: true });
  const session = createSession(dir, signal);
  const run = (call) => session.run({ call, pids: [] });
  const upload = { call: 'upload', claim: 'default/data' };
  assert.is((await withSlowCopies(() => run(capture))).isCopying, true);
  assert.match(await run(upload).catch(String), 'no snapshot to upload');
  await volume.startWriter(true);
  await writeFile(file, 'after!', { flush: true, flag: 'r+' });
  await onStore((monitor) => monitor.execute('block-job-set-speed', { device: 'snapshot', speed: 0 }));
  await run({ call: 'finish-snapshot' });
  assert.not.ok(await hasSnapshot());

  const { snapshot } = (await run(upload)).saved;
  const path = join(dir, 'restored');
  mkdirSync(path);
  await run({ call: 'restore', repository, snapshot, target: { path } });
  await session.close();
  assert.equal([readFileSync(join(path, 'file'), 'utf8'), snapshot.damage], ['before', undefined]);
});

step('a staged snapshot fixes its instant at the capture, and another may take its place', async () => {
  const session = createSession(dir, signal);
  const run = (call) => session.run({ call, pids: [] });
  for (const call of ['stage', 'stage']) assert.equal(await run({ ...capture, call }), { ok: true });
  assert.not.ok(await hasSnapshot());
  await withSlowCopies(() => run({ ...capture, isStaged: true }));
  assert.ok(await hasSnapshot());
  await writeFile(file, 'second', { flush: true, flag: 'r+' });
  await run(capture);
  await run({ call: 'finish-snapshot' });
  const { snapshot } = (await run({ call: 'upload', claim: 'default/data' })).saved;
  const path = join(dir, 'restored');
  await run({ call: 'restore', repository, snapshot, target: { path } });
  await session.close();
  assert.is(readFileSync(join(path, 'file'), 'utf8'), 'second');
});

step('the next session removes the snapshot of one that was killed', async () => {
  const program = `
    const { createSession } = await import('${import.meta.resolve('../../runtime/storage/tasks/session.ts')}');
    await createSession('${dir}', new AbortController().signal).run({ call: ${JSON.stringify(capture)}, pids: [] });
    process.kill(process.pid, 'SIGKILL');`;
  spawnSync(process.execPath, ['--input-type=module', '--eval', program]);
  assert.ok(await hasSnapshot());
  await createSession(dir, signal).close();
  assert.not.ok(await hasSnapshot());
});

step('a new epoch ends a snapshot that is not lasting', async () => {
  await writeFile(image, Buffer.alloc(32 * 2 ** 20));
  const { copied } = await withSlowCopies(() => startSnapshot(volume.paths, image, signal, false));
  await volume.startWriter(true);
  assert.instance(await copied().catch((error) => error), SnapshotInterrupted);
});

step('snapshots may begin and end while the epoch changes', async () => {
  await volume.detach();
  let epochsLeft = Number(process.env.EPOCHS ?? 10);
  async function changeEpochs() {
    for (; epochsLeft > 0; epochsLeft -= 1) {
      await volume.must('serve', {
        export: `later${epochsLeft}`,
        key: 'ab'.repeat(32),
        sizeBytes: 0,
        writeThrough: true,
      });
      assert.is((await volume.status()).store.writeThroughProblem, undefined);
    }
  }
  async function takeSnapshots() {
    while (epochsLeft > 0) await snapshotStore(volume.paths, image, signal);
  }
  await Promise.all([changeEpochs().finally(() => (epochsLeft = 0)), takeSnapshots()]);
});

test.run();
