// How a node keeps one namespace from filling a disk that another writes to.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pressureRejection } from '../../../../../actors/agents/pressure/conditions.ts';
import { culpritOf } from '../../../../../actors/agents/sharing/disk-growth.ts';
import { createPauses } from '../../../../../actors/agents/sharing/disk-pauses.ts';
import { deleteOp, resources } from '../../../../../cluster/objects/objects.ts';
import { reachedLimitsOn } from '../../../../../cluster/objects/records/nodes/reached-limits.ts';
import { list } from '../../../../../cluster/state/query.ts';
import { startNode } from './node.ts';

const mib = 2 ** 20;

/** A disk of 10,000 MiB with 4,000 free, and an eviction threshold of 1,000. Each pod has one open file. */
function startDisk(...namespaces) {
  const disk = { freeMib: 4_000, leastMib: Infinity, reserve: { bytes: 0, inodes: 0 }, fileMib: {} };
  Object.assign(disk, { writtenMib: {}, folderMib: 0, listings: 0, watches: 0, walked: new Set() });
  // The shop commits all the time, without growing.
  Object.assign(disk, { rewriting: ['shop'], suspendedUntilMs: new Map(), killed: [], failedWrites: 0 });
  const freeBytes = () => disk.freeMib * mib - disk.reserve.bytes;
  const runningContainers = () => node.world.host.inspect().containers.filter(({ state }) => state === 'running');
  const runningNamespaces = () => new Map(runningContainers().map(({ id, pod }) => [id, pod.namespace]));
  const containerOf = (name) => runningContainers().find(({ pod }) => pod.namespace === name)?.id;
  const isRunning = (name) => containerOf(name) !== undefined;
  const isSuspended = (name) => node.world.nowMs() < (disk.suspendedUntilMs.get(containerOf(name)) ?? 0);
  const mayWrite = (name) => isRunning(name) && !isSuspended(name) && !disk.killed.includes(containerOf(name));
  const fileOf = (name) => ({ container: containerOf(name), id: name, bytes: disk.fileMib[name] * mib });
  const node = startNode((reply) => ({
    pressure: {
      measure() {},
      suspend: (id, forMs) => disk.suspendedUntilMs.set(id, node.world.nowMs() + forMs),
      kill: (id) => disk.killed.push(id),
    },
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
      listOpenFiles(op, containers) {
        const files = Object.keys(disk.fileMib)
          .filter(isRunning)
          .map((name) => ({ ...fileOf(name), ageMs: 1e9, isEphemeral: name === 'tmp' }));
        // A pod that creates many files has one of them open at every third listing.
        if (disk.creator !== undefined && isRunning(disk.creator) && ++disk.listings % 3 === 0)
          files.push({
            ...fileOf(disk.creator),
            id: `new-${disk.listings}`,
            bytes: mib,
            ageMs: 9,
            mountRoot: '/media',
          });
        const written = containers.map((id) => [id, (disk.writtenMib[runningNamespaces().get(id)] ?? 0) * mib]);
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
  function write(rates, seconds, isDone = () => false) {
    for (let step = 0; step < seconds * 10 && !isDone(); step++) {
      for (const busy of disk.rewriting) disk.writtenMib[busy] = (disk.writtenMib[busy] ?? 0) + 10;
      for (const [name, rate] of Object.entries(rates)) {
        if (name !== 'host' && !mayWrite(name)) continue;
        const written = Math.min(rate / 10, freeBytes() / mib);
        if (written < rate / 10) disk.failedWrites += 1;
        disk.freeMib -= written;
        if (name in disk.fileMib) disk.fileMib[name] += written;
        else disk.folderMib += written;
        if (name !== 'host') disk.writtenMib[name] = (disk.writtenMib[name] ?? 0) + written;
      }
      disk.leastMib = Math.min(disk.leastMib, freeBytes() / mib);
      node.world.run(100);
    }
  }

  function writeUntil(name, line, rates) {
    const hasLine = () => node.line(name, 'db').includes(line);
    write(rates, 1_000, hasLine);
    assert.ok(hasLine(), `${name} is ${node.line(name, 'db')}`);
  }

  /** Its program ignores the stop signal, and has one open file. */
  function addStubborn(name, more = {}) {
    const container = { name: 'main', image: 'app:1', env: [{ name: 'SIM_IGNORE_TERM', value: '1' }], ...more };
    node.addPod(name, 'db', { containers: [container], terminationGracePeriodSeconds: 30 });
    disk.fileMib[name] = 0;
  }

  /** Its pod writes many files to the node's /media, and has none open for long. So does the host. */
  function addFolderUser(name) {
    const containers = [{ name: 'main', image: 'app:1', volumeMounts: [{ name: 'm', mountPath: '/m' }] }];
    node.addPod(name, 'db', { containers, volumes: [{ name: 'm', hostPath: { path: '/var/lib/media/' } }] });
  }
  return { ...node, disk, write, writeUntil, addFolderUser, addStubborn, isRunning, isSuspended };
}

const running = 'db Running Ready main=running';
const stopped = 'db Running main=WaitingForDiskSpace';

const waiting = 'WaitingForDiskSpace';
const stopCalls = (world) => world.story().filter((line) => line.includes('call stop-container'));

for (const rate of [5, 50, 500]) {
  test(`a writer of ${rate} MiB/s is stopped at the reserve, and its steady neighbour is not`, () => {
    const { writeUntil, disk, line, problems } = startDisk('shop', 'logs');
    writeUntil('logs', waiting, { shop: 0.1, logs: rate });
    assert.is(line('shop', 'db'), running);
    assert.equal([disk.failedWrites, disk.killed], [0, []]);
    assert.ok(disk.freeMib > 100 && disk.freeMib <= 200, `it was stopped with ${disk.freeMib} MiB free`);
    assert.equal(
      problems().map(({ reason, subject }) => `${reason} ${subject}`),
      ['DiskWriterStopped namespace/logs'],
    );
    assert.match(problems()[0].message, 'It restarts after a pause of 20 s');
  });

  test(`at ${rate} MiB/s, a compaction that leaves the reserve free runs to its end`, () => {
    const { write, disk, line, problems } = startDisk('shop', 'compacts');
    write({ compacts: rate }, 3_750 / rate);
    write({}, 10);
    write({ compacts: -37_500 }, 0.1);
    write({}, 10);
    assert.equal([line('compacts', 'db'), disk.failedWrites, problems()], [running, 0, []]);
    assert.is(disk.reserve.bytes, 200 * mib);
  });

  test(`beside a neighbour that writes nothing, a writer of ${rate} MiB/s gets the whole disk`, () => {
    const { write, disk, line, problems } = startDisk('page', 'query');
    write({ query: rate }, 4_000 / rate);
    assert.equal([disk.freeMib, disk.failedWrites], [0, 0]);
    write({ query: rate }, 10);
    assert.equal([line('query', 'db'), problems()], [running, []]);
  });
}

test('a stopped pod restarts although no room was made, and stays up while it cleans up', () => {
  const { write, writeUntil, disk, line, problems, world } = startDisk('shop', 'query');
  writeUntil('query', waiting, { query: 100 });
  write({}, 15);
  assert.is(line('query', 'db'), stopped);
  write({}, 10);
  assert.ok(disk.freeMib <= 200);
  write({ query: 0.1 }, 60);
  write({ query: -30_000 }, 0.1);
  write({}, 60);
  assert.is(line('query', 'db'), `${running}(1)`);
  assert.match(problems()[0].message, 'may run again');
  world.killPeer();
  world.run(3_600_000);
  world.startPeer();
  world.run(5_000);
  assert.equal(problems(), []);
});

const pauseOf = (node) => /a pause of ([^,]+),/.exec(node.problems()[0].message)?.[1];

/** Skips time with the peer down, because the guard reads the disk ten times a second. */
function skip(world, ms) {
  world.killPeer();
  world.run(ms);
  world.startPeer();
}

test('a pod that cleans up at each start and then grows again is stopped for twice as long, up to 10 minutes', () => {
  const node = startDisk('shop', 'query');
  const pauses = [];
  for (let stops = 0; stops < 7; stops++) {
    node.writeUntil('query', waiting, { query: 100 });
    pauses.push(pauseOf(node));
    skip(node.world, 600_000);
    node.writeUntil('query', 'main=running', {});
    node.write({ query: -5_000 }, 0.1);
    node.write({}, 1);
  }
  assert.equal(pauses, ['20 s', '40 s', '80 s', '3 min', '5 min', '10 min', '10 min']);
});

for (const [rate, isStubborn, leftMibMin] of [
  [2.5, false, 100],
  [20, false, 100],
  [200, false, 100],
  [20, true, 50],
  [5_000, false, 50],
]) {
  const kind = isStubborn ? ' or heeds its signal' : '';
  test(`a writer of ${rate} MiB/s that never stops${kind} leaves its neighbours room for half a year`, () => {
    const node = startDisk('shop', ...(isStubborn ? [] : ['logs']));
    const { write, writeUntil, disk, world } = node;
    if (isStubborn) node.addStubborn('logs');
    write({ logs: 500 }, 7.5);
    writeUntil('logs', waiting, { logs: Math.min(100, rate) });
    let restarts = 0;
    for (; ; restarts++) {
      write({}, 1);
      const [{ pauseMs }] = reachedLimitsOn(list(world.state, resources.nodes)[0]);
      if (world.nowMs() + pauseMs > 180 * 86_400_000) break;
      skip(world, pauseMs - 10_000);
      writeUntil('logs', 'main=running', {});
      write({}, 1);
      writeUntil('logs', waiting, { logs: rate });
    }
    assert.ok(restarts > 0, 'it gets its chance to clean up');
    assert.ok(disk.freeMib >= leftMibMin, `${disk.freeMib} MiB are left after ${restarts} restarts`);
  });
}

test('a long pause ends when room is made, and the next is short again', () => {
  const node = startDisk('shop', 'logs');
  const { write, writeUntil, line } = node;
  writeUntil('logs', waiting, { logs: 100 });
  writeUntil('logs', 'main=running', {});
  writeUntil('logs', waiting, { logs: 100 });
  write({}, 60);
  assert.match(pauseOf(node), / [hd]$/);
  assert.is(line('logs', 'db'), `${stopped}(1)`);
  write({ host: -5_000 }, 0.1);
  write({}, 3);
  assert.is(line('logs', 'db'), `${running}(2)`);
  writeUntil('logs', waiting, { logs: 100 });
  write({}, 3);
  assert.is(pauseOf(node), '10 min');
});

/** The pod `logs/db` has restarted once in vain, and now waits for hours. */
function startLongPause() {
  const node = startDisk('shop', 'logs');
  node.writeUntil('logs', waiting, { logs: 100 });
  node.writeUntil('logs', 'main=running', {});
  node.writeUntil('logs', waiting, { logs: 100 });
  node.write({}, 3);
  assert.match(pauseOf(node), / [hd]$/);
  return node;
}

test('a long pause ends ten minutes after the last neighbour has left', () => {
  const { world, line } = startLongPause();
  const [neighbour] = list(world.state, resources.pods, 'shop');
  world.write([deleteOp(resources.pods, neighbour)]);
  world.run(590_000);
  assert.is(line('logs', 'db'), `${stopped}(1)`);
  world.run(30_000);
  assert.is(line('logs', 'db'), `${running}(2)`);
});

test("a pod's first pause is short, however long another pod of its namespace waits", () => {
  const held = { resource: 'bytes', namespace: 'shop', uid: 'logs', pauseMs: 3 * 86_400_000, isHeld: true };
  const pauses = createPauses(() => [held]);
  const pauseMsOf = (uid) => pauses.next({ namespace: 'shop', uid }, 'bytes', [held]);
  assert.equal(['db', 'logs'].map(pauseMsOf), [600_000, 6 * 86_400_000]);
});

test('a restart that costs none of the reserve is followed by ten minutes at most', () => {
  const spaceWith = (freeMib) => ({
    free: { bytes: freeMib * mib },
    reserve: { bytes: 0 },
    capacity: { bytes: 10_000 * mib },
    threshold: { bytes: 1_000 * mib },
  });
  function pauseMsWith(freeMib) {
    const stop = { resource: 'bytes', namespace: 'shop', uid: 'db', pauseMs: 3_600_000 };
    const pauses = createPauses(() => [stop]);
    pauses.observe(spaceWith(100));
    return pauses.final({ ...stop, pauseMs: pauses.next(stop, 'bytes', [stop]) }, spaceWith(freeMib));
  }
  assert.equal([100, 99].map(pauseMsWith), [600_000, 7_200_000]);
});

test('a writer that takes all it can at each restart leaves its neighbours some room each time', () => {
  const { write, writeUntil, disk } = startDisk('shop', 'logs');
  writeUntil('logs', waiting, { logs: 100 });
  writeUntil('logs', 'main=running', {});
  write({}, 1);
  writeUntil('logs', waiting, { logs: 5_000 });
  write({}, 1);
  assert.equal([disk.freeMib, disk.reserve.bytes], [50, 0]);
});

test('a program gets its signal at once and its whole grace period, unless it goes on filling the disk', () => {
  const { write, disk, line, world, addStubborn, isRunning, isSuspended } = startDisk('shop');
  addStubborn('slow', { lifecycle: { preStop: { sleep: { seconds: 5 } } } });
  write({ slow: 100 }, 60, () => isSuspended('slow'));
  write({}, 0.2);
  assert.match(stopCalls(world).join(), /grace 30s$/);
  // It writes a last checkpoint.
  write({ slow: 1 }, 28);
  assert.equal([isRunning('slow'), isSuspended('slow'), disk.killed], [true, false, []]);
  write({}, 10);
  assert.is(line('slow', 'db'), `${running}(1)`);
});

test('a program that ignores its signal and keeps growing is killed before the disk is full', () => {
  const { write, disk, world, addStubborn } = startDisk('shop');
  addStubborn('logs');
  write({ logs: 200 }, 60, () => disk.killed.length > 0);
  assert.equal([stopCalls(world).length, disk.killed.length, disk.failedWrites], [1, 1, 0]);
});

test('a pod that fills its writable layer is evicted, since stopping it would make no room', () => {
  const { write, line, problems, isDisruptionTarget } = startDisk('shop', 'tmp');
  write({ tmp: 100 }, 60);
  assert.match(line('tmp', 'db'), 'Failed Evicted');
  assert.ok(isDisruptionTarget('tmp', 'db'));
  assert.is(line('shop', 'db'), running);
  assert.is(problems()[0].subject, 'namespace/tmp');
});

test('a pod that never restarts is evicted, so that it has failed whatever its exit code', () => {
  const { write, line, disk, addPod, isDisruptionTarget } = startDisk('shop');
  addPod('export', 'db', { restartPolicy: 'Never', isOfJob: true });
  disk.fileMib.export = 0;
  write({ export: 100 }, 60);
  assert.match(line('export', 'db'), 'Failed Evicted');
  assert.not.ok(isDisruptionTarget('export', 'db'), 'its Job must count it as failed');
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
  write({ logs: 100 }, 45);
  assert.is(stopCalls(world).length, 1);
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
  const { writeUntil, line, disk, addFolderUser } = startDisk('shop');
  addFolderUser('batch');
  addFolderUser('app');
  Object.assign(disk, { creator: 'batch', rewriting: ['app'] });
  writeUntil('batch', waiting, { batch: 40 });
  assert.equal([line('batch', 'db'), line('app', 'db'), line('shop', 'db')], [stopped, running, running]);
  assert.ok(disk.leastMib > 100, `${disk.leastMib} MiB were left`);
});

test('a pod whose writes are too short for any listing is watched, and stopped', () => {
  const { writeUntil, line, disk, addFolderUser } = startDisk('shop');
  addFolderUser('batch');
  disk.briefCreators = ['batch'];
  writeUntil('batch', waiting, { batch: 140 });
  assert.equal([line('batch', 'db'), line('shop', 'db'), disk.watches], [stopped, running, 1]);
  assert.ok(disk.leastMib > 100, `${disk.leastMib} MiB were left`);
});

test('replicas that fill one folder together are stopped, and not a steady pod that mounts it', () => {
  const { write, line, disk, addFolderUser } = startDisk('shop');
  for (const name of ['a', 'b', 'c', 'app']) addFolderUser(name);
  Object.assign(disk, { briefCreators: ['a', 'b', 'c'], rewriting: ['app'] });
  const seen = new Set();
  write({ a: 10, b: 10, c: 10 }, 200, () => {
    for (const name of ['a', 'b', 'c', 'app']) if (line(name, 'db').includes(waiting)) seen.add(name);
    return seen.size === 3;
  });
  assert.equal([...seen].sort(), ['a', 'b', 'c']);
  assert.ok(disk.leastMib > 0);
});

test("no pod is stopped for what the host writes to its folder, and an idle pod's folder is not walked", () => {
  const { write, line, disk, addFolderUser } = startDisk('shop');
  addFolderUser('player');
  write({ host: 40 }, 50);
  assert.is(disk.walked.size, 0);
  disk.rewriting.push('player');
  write({ host: 40 }, 60);
  assert.equal([line('player', 'db'), [...disk.walked]], [running, ['/var/lib/media/']]);
});

test('a project that only used up what another had left is not told to delete its data', () => {
  const { writeUntil, problems } = startDisk('shop', 'forge', 'noisy');
  writeUntil('noisy', waiting, { noisy: 100 });
  writeUntil('forge', waiting, { forge: 5 });
  const messageOf = (name) => problems().find(({ namespace }) => namespace === name).message;
  assert.match(messageOf('noisy'), /^The project noisy was filling .* had just taken 3\d{3}Mi/);
  assert.match(messageOf('forge'), /^Another project took 3\d{3}Mi .* that other project's data\.$/);
  assert.not.match(messageOf('forge'), 'noisy');
});

test('two writers are both stopped', () => {
  const { write, line, disk } = startDisk('shop', 'a', 'b');
  write({ a: 20, b: 20, shop: 0.1 }, 105);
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
  assert.ok(disk.reserve.bytes <= 50 * mib);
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
