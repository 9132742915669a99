// How a node keeps one namespace from filling a disk that another writes to.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pressureRejection } from '../../../../../actors/agents/pressure/conditions.ts';
import { culpritOf } from '../../../../../actors/agents/sharing/disk-growth.ts';
import { startNode } from './node.ts';

const mib = 2 ** 20;

/** A disk of 10,000 MiB with 4,000 free, and an eviction threshold of 1,000. Each pod has one open file. */
function startDisk(...namespaces) {
  const disk = { freeMib: 4_000, leastMib: Infinity, reserve: { bytes: 0, inodes: 0 }, fileMib: {} };
  Object.assign(disk, { writtenMib: {}, folderMib: 0, listings: 0, watches: 0, walked: new Set() });
  const freeBytes = () => disk.freeMib * mib - disk.reserve.bytes;
  const fileOf = (name) => ({ container: node.containerOf(name, 'db'), id: name, bytes: disk.fileMib[name] * mib });
  const node = startNode((reply) => ({
    volumes: { skipsEtcFiles: true, call: (op) => reply(op, { ok: true, path: '/media', pods: [] }) },
    diskSpace: {
      read: (op) =>
        reply(op, {
          space: {
            free: { bytes: freeBytes(), inodes: 0 },
            capacity: { bytes: 10_000 * mib, inodes: 0 },
            threshold: { bytes: 1_000 * mib, inodes: 0 },
            reserve: disk.reserve,
            holdsLayers: true,
          },
        }),
      listOpenFiles(op) {
        const files = Object.keys(disk.fileMib).map((name) => ({
          ...fileOf(name),
          ageMs: 1e9,
          isEphemeral: name === 'tmp',
        }));
        // A pod that creates many files has one of them open at every third listing.
        if (disk.creator !== undefined && ++disk.listings % 3 === 0)
          files.push({
            ...fileOf(disk.creator),
            id: `new-${disk.listings}`,
            bytes: mib,
            ageMs: 9,
            mountRoot: '/media',
          });
        const written = Object.entries(disk.writtenMib).map(([name, size]) => [fileOf(name).container, size * mib]);
        reply(op, { files, written: Object.fromEntries(written) }, 30);
      },
      watchOpenFiles(op, containers, forMs) {
        disk.watches += 1;
        const files = (disk.briefCreators ?? []).map((name) => ({ ...fileOf(name), ageMs: 9, mountRoot: '/media' }));
        reply(op, { files: files.filter(({ container }) => containers.includes(container)) }, forMs);
      },
      walkNodeFolder(op, path) {
        disk.walked.add(path);
        reply(op, { used: disk.folderMib * mib }, 100);
      },
      setReserve(wanted) {
        disk.reserve = wanted;
      },
    },
  }));
  for (const name of namespaces) node.addPod(name, 'db');
  for (const name of namespaces) disk.fileMib[name] = 2_000;

  /** Each namespace writes at its rate in MiB/s while its pod runs. The host writes in any case. */
  function write(rates, seconds) {
    for (let step = 0; step < seconds * 10; step++) {
      for (const [name, rate] of Object.entries(rates)) {
        if (name !== 'host' && !node.line(name, 'db').includes('main=running')) continue;
        const written = Math.min(rate / 10, freeBytes() / mib);
        disk.freeMib -= written;
        for (const busy of disk.rewriting ?? []) disk.writtenMib[busy] = (disk.writtenMib[busy] ?? 0) + 10;
        if (name in disk.fileMib) disk.fileMib[name] += written;
        else disk.folderMib += written;
        if (name !== 'host') disk.writtenMib[name] = (disk.writtenMib[name] ?? 0) + written;
      }
      disk.leastMib = Math.min(disk.leastMib, freeBytes() / mib);
      node.world.run(100);
    }
  }

  /** Its pod writes many files to the node's /media, and has none open for long. So does the host. */
  function addFolderUser(name) {
    const containers = [{ name: 'main', image: 'app:1', volumeMounts: [{ name: 'm', mountPath: '/m' }] }];
    node.addPod(name, 'db', { containers, volumes: [{ name: 'm', hostPath: { path: '/var/lib/media/' } }] });
  }
  return { ...node, disk, write, addFolderUser };
}

const running = 'db Running Ready main=running';
const stopped = 'db Running main=WaitingForDiskSpace';

for (const rate of [5, 50, 500]) {
  test(`a writer of ${rate} MiB/s is stopped before the disk is full, and its steady neighbour is not`, () => {
    const { write, disk, line, problems } = startDisk('shop', 'logs');
    write({ shop: 0.1, logs: rate }, 4_000 / rate + 30);
    assert.is(line('logs', 'db'), stopped);
    assert.is(line('shop', 'db'), running);
    assert.ok(disk.leastMib > 100, `${disk.leastMib} MiB were left`);
    assert.ok(disk.freeMib < Math.max(500, 3 * rate), `it was stopped with ${disk.freeMib} MiB free`);
    assert.equal(
      problems().map(({ reason, subject }) => `${reason} ${subject}`),
      ['DiskWriterStopped namespace/logs'],
    );
    assert.match(problems()[0].message, /It restarts once .* are free.*shoal compose -p logs run/);
  });
}

test('a stopped writer stays stopped when the peer restarts, and runs again when there is room', () => {
  const { write, disk, line, problems, world } = startDisk('shop', 'logs');
  write({ logs: 100 }, 60);
  world.killPeer();
  world.startPeer();
  world.run(30_000);
  assert.is(line('logs', 'db'), stopped);
  disk.freeMib = 2_000;
  world.run(10_000);
  assert.is(line('logs', 'db'), `${running}(1)`);
  assert.match(problems()[0].message, 'may run again');
  world.killPeer();
  world.run(3_600_000);
  world.startPeer();
  world.run(5_000);
  assert.equal(problems(), []);
});

test('a pod that fills its writable layer is evicted, since stopping it would make no room', () => {
  const { write, line, problems } = startDisk('shop', 'tmp');
  write({ tmp: 100 }, 60);
  assert.match(line('tmp', 'db'), 'Failed Evicted');
  assert.is(line('shop', 'db'), running);
  assert.is(problems()[0].subject, 'namespace/tmp');
});

test('a burst that fits is not stopped, nor is one step that leaves little room', () => {
  const { write, line } = startDisk('shop', 'copy');
  write({ copy: 1_000 }, 2.4);
  write({}, 10);
  write({ copy: 9_000 }, 0.1);
  write({}, 10);
  assert.is(line('copy', 'db'), running);
});

test('a claim that several pods mount counts once, and they are stopped together unless one has the file open', () => {
  const series = (...amounts) => amounts.map((amount, second) => ({ atMs: second * 1_000, amount: amount * mib }));
  const free = series(330, 200);
  const culprit = (claim, files = []) => {
    const writers = ['a', 'b', 'c', 'd'].map((uid) => ({ uid, claims: [claim], files: uid === 'b' ? files : [] }));
    return culpritOf('bytes', free, free[1], writers)?.uids;
  };
  assert.is(culprit(series(0, 20)), undefined);
  assert.equal(culprit(series(0, 130)), ['a', 'b', 'c', 'd']);
  assert.equal(culprit(series(0, 130), [series(0, 130)]), ['b']);
});

test('a writer is stopped without a quorum', () => {
  const { write, world } = startDisk('shop', 'logs');
  world.cutOff(true);
  world.story();
  write({ logs: 100 }, 37);
  assert.is(world.story().filter((line) => line.includes('call stop-container')).length, 1);
});

test('a lone namespace may fill the disk, and gives up no room', () => {
  const { write, disk, line } = startDisk('logs');
  write({ logs: 100 }, 60);
  assert.is(line('logs', 'db'), running);
  assert.is(disk.freeMib, 0);
});

test("the ingress is nobody's neighbour", () => {
  const { write, line, addPod } = startDisk('logs');
  addPod('shoal-ingress', 'traefik', { priority: 2_000_000_000 });
  write({ logs: 100 }, 60);
  assert.is(line('logs', 'db'), running);
});

test('no pod is stopped for what the host writes, even one that grew before', () => {
  const { write, line, problems } = startDisk('shop', 'import');
  write({ import: 100 }, 25);
  write({ host: 50, shop: 0.5 }, 40);
  assert.equal([line('shop', 'db'), line('import', 'db'), problems()], [running, running, []]);
});

test('a pod that fills a folder of the node is stopped, and not another that mounts it', () => {
  const { write, line, disk, addFolderUser } = startDisk('shop');
  addFolderUser('batch');
  addFolderUser('app');
  Object.assign(disk, { creator: 'batch', rewriting: ['app'] });
  write({ batch: 40 }, 130);
  assert.equal([line('batch', 'db'), line('app', 'db'), line('shop', 'db')], [stopped, running, running]);
  assert.ok(disk.leastMib > 100, `${disk.leastMib} MiB were left`);
});

test('a pod whose writes are too short for any listing is watched, and stopped', () => {
  const { write, line, disk, addFolderUser } = startDisk('shop');
  addFolderUser('batch');
  Object.assign(disk, { briefCreators: ['batch'], rewriting: ['shop'] });
  write({ batch: 140 }, 60);
  assert.equal([line('batch', 'db'), line('shop', 'db'), disk.watches], [stopped, running, 1]);
  assert.ok(disk.leastMib > 100, `${disk.leastMib} MiB were left`);
});

test('replicas that fill one folder together are stopped, and not a steady pod that mounts it', () => {
  const { write, line, disk, addFolderUser } = startDisk('shop');
  for (const name of ['a', 'b', 'c', 'app']) addFolderUser(name);
  Object.assign(disk, { briefCreators: ['a', 'b', 'c'], rewriting: ['app'] });
  write({ a: 10, b: 10, c: 10 }, 200);
  assert.equal(
    ['a', 'b', 'c', 'app'].map((name) => line(name, 'db')),
    [stopped, stopped, stopped, running],
  );
  assert.ok(disk.leastMib > 0);
});

test("no pod is stopped for what the host writes to its folder, and an idle pod's folder is not walked", () => {
  const { write, line, disk, addFolderUser } = startDisk('shop');
  addFolderUser('player');
  write({ host: 40 }, 50);
  assert.is(disk.walked.size, 0);
  disk.rewriting = ['player'];
  write({ host: 40 }, 60);
  assert.equal([line('player', 'db'), [...disk.walked]], [running, ['/var/lib/media/']]);
});

test('a project that only used up what another had left is not told to delete its data', () => {
  const { write, problems } = startDisk('shop', 'forge', 'noisy');
  write({ noisy: 100 }, 60);
  write({ forge: 5 }, 60);
  const messageOf = (name) => problems().find(({ namespace }) => namespace === name).message;
  assert.match(messageOf('noisy'), /^The project noisy was filling .* had just taken 3\d{3}Mi/);
  assert.match(messageOf('forge'), /^Another project took 3\d{3}Mi .* that other project's data\.$/);
  assert.not.match(messageOf('forge'), 'noisy');
});

test('two writers are both stopped', () => {
  const { write, line, disk } = startDisk('shop', 'a', 'b');
  write({ a: 20, b: 20, shop: 0.1 }, 130);
  assert.equal([line('a', 'db'), line('b', 'db'), line('shop', 'db')], [stopped, stopped, running]);
  assert.ok(disk.leastMib > 0);
});

test('a program that takes the rest in one step is stopped, and then the whole reserve is released', () => {
  const { write, disk, line, world } = startDisk('shop', 'logs');
  write({ host: 1_000 }, 1);
  world.run(1_000);
  assert.is(disk.reserve.bytes, 200 * mib);
  write({ logs: 1e6 }, 0.1);
  world.run(700);
  assert.is(disk.reserve.bytes, 150 * mib);
  world.run(5_000);
  assert.is(line('logs', 'db'), stopped);
  assert.is(disk.reserve.bytes, 0);
  disk.freeMib = 4_000;
  world.run(1_000);
  assert.is(disk.reserve.bytes, 200 * mib);
});

test('inodes are judged by the walks of claims, and a claim that is walked for the first time has not grown', () => {
  const series = (...amounts) => amounts.map((amount, second) => ({ atMs: second * 1_000, amount }));
  const free = series(9_000, 5_000, 1_000);
  const old = { uid: 'old', claims: [[{ atMs: 2_000, amount: 500_000 }]], files: [] };
  const carts = { uid: 'carts', claims: [series(10, 4_010, 8_010)], files: [] };
  assert.equal(culpritOf('inodes', free, free[2], [old, carts]), {
    uids: ['carts'],
    growth: 8_000,
    isEphemeral: false,
  });
  assert.is(culpritOf('inodes', free, free[2], [old]), null);
});

test('under disk pressure, only a one-off pod that tolerates it may start', () => {
  const tolerations = [{ key: 'node.kubernetes.io/disk-pressure' }];
  const labels = { 'shoal.dev/one-off': 'run' };
  const mayStart = (metadata, spec, ...active) => pressureRejection({ metadata, spec }, active) === null;
  assert.ok(mayStart({ labels }, { tolerations }, 'DiskPressure'));
  assert.not.ok(mayStart({ labels }, { tolerations }, 'DiskPressure', 'PIDPressure'));
  assert.not.ok(mayStart({ labels }, {}, 'DiskPressure'));
  assert.not.ok(mayStart({}, { tolerations }, 'DiskPressure'));
});

test.run();
