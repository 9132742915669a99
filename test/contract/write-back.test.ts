// Tests that data which a program never syncs still reaches the disk of a volume's copy. That disk has a volatile
// cache, and each check reads only what would survive a power cut.

import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { appendFile, readFile, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeEngineLimits } from '../../cluster/limits/volume-engine.ts';
import { isAlive } from '../../runtime/host/proc.ts';
import { mountImageScript } from '../../runtime/storage/loop-mount.ts';
import { stopReplicatedVolumes } from '../../runtime/storage/replicated.ts';
import { killDaemon, readRecord, readText } from '../../runtime/storage/replicated/daemon.ts';
import { recordedFront } from '../../runtime/storage/replicated/front.ts';
import { completedWrites } from '../../runtime/storage/replicated/stall.ts';
import { until } from '../until.ts';
import { loneVolume, obstacle } from './lone-volume.ts';
import { mountVolatileDisk } from './volatile-disk.ts';

const test = suite();
if (obstacle !== null) console.log(`SKIP ${obstacle}`);
/** The tests run in order, and each starts from the state that the previous one left. */
const step = obstacle === null ? test : test.skip;
const run = promisify(execFile);
/**
 * How long to wait for data to reach the disk. It is under 30 s, so that Linux's own write-back can't pass the test.
 */
const patienceMs = 25_000;
let root;
let disk;
let volume;
let data;

const contents = (letter) => letter.repeat(20_000);
const syncer = () => join(volume.paths.run, 'syncer');

const recovery = `${mountImageScript('image', 'disk', 'barrier=0,noinit_itable,X-mount.mkdir')}
  ${mountImageScript('disk/pvc-lone.copy.img', 'volume', 'barrier=0,noinit_itable,X-mount.mkdir')}
  cat volume/data/upload || true`;

async function afterPowerCut() {
  const cwd = mkdtempSync(join(root, 'cut-'));
  disk.cut(() => false)(join(cwd, 'image'));
  const { stdout } = await run('unshare', ['--mount', 'sh', '-ec', recovery], { cwd });
  rmSync(cwd, { recursive: true });
  return stdout;
}

async function expectKept(letter, flag) {
  await writeFile(join(data, 'upload'), contents(letter), { flag });
  await until('the file on the disk', async () => (await afterPowerCut()) === contents(letter), patienceMs);
}

/**
 * Has ext4 commit a file's size just after an append within the file's last block. Without data journaling, the append
 * then reads as zeros.
 */
async function expectPrefixAfterCommit() {
  const path = join(data, 'upload');
  await writeFile(path, 'first', { flush: true });
  await appendFile(path, ' second');
  await utimes(path, 1, 1);
  await writeFile(join(data, 'neighbour'), 'synced', { flush: true });
  assert.is(await afterPowerCut(), 'first second');
}

const dataMode = () => /data=(\w+)/.exec(mountEntry())?.[1];
const mountEntry = () =>
  readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .find((line) => line.includes(` ${dirname(data)} `));

/** Resolves once the device has completed no write or flush for 2.5 times the write-back daemon's sync interval. */
function silence() {
  const { device } = recordedFront(volume.paths);
  let last = { count: -1, atMs: 0 };
  function hasBeenSilent() {
    const count = completedWrites(device);
    if (count !== last.count) last = { count, atMs: performance.now() };
    return performance.now() - last.atMs > 2.5 * volumeEngineLimits.writeBackMs;
  }
  return until('a silent device', hasBeenSilent, 60_000);
}

test.after(async () => {
  if (root === undefined) return;
  await stopReplicatedVolumes(join(root, 'a'), console.log);
  await disk?.close();
  rmSync(root, { recursive: true });
});

step('a new file that is never synced survives a power cut', async () => {
  root = mkdtempSync(join(tmpdir(), 'shoal-write-back-'));
  mkdirSync(join(root, 'a/volumes'), { recursive: true });
  disk = await mountVolatileDisk(join(root, 'disk'), join(root, 'a/volumes'), 128 * 2 ** 20, 0);
  volume = loneVolume(join(root, 'a'));
  data = await volume.attach(false);
  await expectKept('a', 'w');
});

step('an idle volume gets neither writes nor flushes', silence);

step('an unsynced overwrite on an idle volume survives a power cut', () => expectKept('b', 'r+'));

step('an unsynced append never comes back as zeros', expectPrefixAfterCommit);

step(
  'a mount without the write-back daemon, as in 0.6.0, is reported, and another mount call starts the daemon',
  async () => {
    await killDaemon(syncer());
    volume = loneVolume(join(root, 'a'));
    assert.is((await volume.status()).front.lacksWriteBack, true);
    await volume.must('mount', { grow: false });
    assert.is((await volume.status()).front.lacksWriteBack, false);
    await expectKept('c', 'r+');
  },
);

step('a stalled volume blocks only the write-back daemon, not the peer, and detaching kills the daemon', async () => {
  const daemon = readRecord(syncer());
  await volume.must('stop-writer');
  const writing = writeFile(join(data, 'upload'), contents('d'), { flag: 'r+' }).catch(() => undefined);
  await until('the daemon to wait', () => readText(`/proc/${daemon.pid}/stat`).includes(') D '), patienceMs);
  assert.is((await volume.status()).front.failure, null);
  await volume.detach();
  await writing;
  assert.not.ok(isAlive(daemon));
  assert.not.ok(readFileSync('/proc/self/mounts', 'utf8').includes(volume.paths.run));
});

step('with write-through, an unsynced file also survives a power cut', async () => {
  data = await volume.attach(true);
  await expectKept('e', 'r+');
});

step('with write-through, an unsynced append never comes back as zeros either', expectPrefixAfterCommit);

step('a mount without data journaling replays the data that a crash has left in the journal', async () => {
  assert.is(dataMode(), 'journal');
  await writeFile(join(data, 'upload'), contents('f'), { flush: true });
  await volume.detach();
  data = await volume.attach(true, { skipsDataJournal: true });
  assert.is(dataMode(), 'ordered');
  assert.is(await readFile(join(data, 'upload'), 'utf8'), contents('f'));
  await expectKept('g', 'r+');
});

test.run();
