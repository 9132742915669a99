// Recording operations on volumes, and the crash states that follow from them.

import { constants } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { listStates } from '../../../../../sim/programs/recording/listing.ts';
import { Recording } from '../../../../../sim/programs/recording/operations.ts';
import { crash } from '../../../../../sim/programs/recording/states.ts';
import { Volumes } from '../../../../../sim/programs/recording/volumes.ts';
import { createFiles } from '../../../../../sim/programs/kernel/files.ts';
import { PathPatterns } from '../../../../../sim/programs/kernel/path-patterns.ts';
import { programLimits } from '../../../../../sim/programs/limits.ts';
import { outcomesOf } from '../../../../../sim/programs/protocol/outcomes.ts';

const { O_APPEND, O_CREAT, O_RDWR, O_TRUNC } = constants;
const settings = { model: 'ext4', epochMs: 0 };

function newDisk() {
  const volumes = new Volumes(settings);
  const { operations } = volumes.record();
  const { calls, sync } = createFiles({
    mounts: [{ disk: { volume: volumes.get('data'), works: () => true }, target: [], inner: [], isReadOnly: false }],
    wallMs: () => 0,
    diskState: () => ({ isFull: false, syncMs: 0, failedSyncs: 0 }),
    random: createRandom(1),
    outcomes: outcomesOf(1, 'calm'),
    events: {
      describe: (step) => ({ pod: { uid: 'app' }, ...step, atMs: 0 }),
      changed() {},
      passes: () => false,
      beginSync: () => () => {},
    },
    flushDisk: (done) => done(),
  });
  function write(path, text, flags = O_APPEND) {
    calls.open(path, 1, O_CREAT | O_RDWR | flags, 0o644);
    calls.write(1, Buffer.from(text), -1);
    calls.close(1);
  }
  function syncPath(path) {
    calls.open(path, 2, 0, 0);
    sync(2, () => {});
  }
  return { volumes, operations, calls, write, sync: syncPath };
}

function randomDisk(seed, steps) {
  const random = createRandom(seed);
  const disk = newDisk();
  const path = () => `/${'abc'[random.below(3)]}`;
  const actions = [
    () => disk.write(path(), 'x'.repeat(random.between(1, 5_000))),
    () => disk.write(path(), `${seed}`, O_TRUNC),
    () => disk.sync(path()),
    () => disk.sync('/'),
    () => disk.calls.rename(path(), path()),
    () => disk.calls.remove(path(), 'file'),
    () => disk.calls.symlink('/a', '/link'),
    () => disk.calls.setAttributes(path(), 0o600, null),
  ];
  for (let step = 0; step < steps; step += 1) {
    try {
      actions[random.below(actions.length)]();
    } catch (error) {
      assert.ok(['ENOENT', 'EEXIST'].includes(error.code), error);
    }
  }
  return disk;
}

const statesOf = ({ operations }, from = 0) =>
  listStates(operations, [{ from, to: operations.length, group: 'use' }], new PathPatterns(), 1);

function filesAfter({ operations }, state) {
  const volumes = new Volumes(settings);
  crash(volumes, operations, state);
  const files = [...volumes.get('data').root.entries].sort();
  return files.map(([name, { contents }]) => `${name}=${Buffer.from(contents.read(0, Infinity))}`).join(' ');
}

test('a replay has the same files as the recorded volumes, and loses the same in a power cut', () => {
  for (let seed = 1; seed <= 40; seed += 1) {
    const { volumes, operations } = randomDisk(seed, 30);
    const twin = new Volumes(settings);
    twin.replay(operations, operations.length);
    assert.is(twin.digest(), volumes.digest(), `seed ${seed}`);
    for (const each of [volumes, twin]) each.get('data').cutPower(createRandom(seed));
    assert.is(twin.digest(), volumes.digest(), `seed ${seed}, after the cut`);
  }
});

test('every listed state is one that a random power cut can leave too', () => {
  const disk = newDisk();
  disk.write('/log', 'old');
  disk.sync('/log');
  const from = disk.operations.length;
  disk.write('/log', 'new');
  disk.write('/next', 'ab');
  disk.calls.rename('/next', '/file');
  const drawn = new Set();
  for (let count = from; count <= disk.operations.length; count += 1) {
    for (let seed = 0; seed < 200; seed += 1) {
      const volumes = new Volumes(settings);
      volumes.replay(disk.operations, count);
      volumes.get('data').cutPower(createRandom(seed));
      drawn.add(volumes.digest());
    }
  }
  const { states } = statesOf(disk, from);
  for (const state of states) {
    const volumes = new Volumes(settings);
    crash(volumes, disk.operations, state);
    assert.ok(drawn.has(volumes.digest()), JSON.stringify(state));
  }
  const found = new Set(states.map((state) => filesAfter(disk, state)));
  for (const files of ['log=old', 'log=old\0\0\0', 'file= log=oldnew', 'file=ab log=old', 'log=oldnew next=ab'])
    assert.ok(found.has(files), files);
});

test('the ends come first, then one state of each kind, and a large kind is only sampled', () => {
  const disk = newDisk();
  for (let record = 0; record < 5_000; record += 1) disk.write('/log', 'x');
  disk.write('/next', 'ab');
  disk.calls.rename('/next', '/file');
  const { total, states } = statesOf(disk);
  assert.ok(total > 20_000 && states.length < 1_100, `${states.length} of ${total}`);
  assert.is(states[0].count, disk.operations.length);
  const kinds = new Set(states.map(({ kind }) => kind));
  assert.is(new Set(states.slice(0, kinds.size).map(({ kind }) => kind)).size, kinds.size);
});

test("kills between a log's commits come early and evenly spread, however many kinds there are", () => {
  const disk = newDisk();
  const commits = [];
  for (let record = 0; record < 64; record += 1) {
    disk.write(`/${'t'.repeat(record + 1)}`, 'x');
    disk.write('/log', 'x');
    commits.push(disk.operations.findLastIndex(({ kind }) => kind === 'data') + 1);
    disk.sync('/log');
  }
  const { states } = statesOf(disk);
  const kills = states.slice(0, 25).filter(({ loses, count }) => loses === 'nothing' && commits.includes(count));
  const quarters = new Set(kills.map(({ count }) => Math.floor(commits.indexOf(count) / 16)));
  assert.is(quarters.size, 4);
  assert.is(new Set(states).size, states.length);
});

test('a recording stops at its limit', () => {
  const recording = new Recording();
  const data = new Uint8Array(programLimits.recordedBytesMax / 512);
  for (let count = 0; count < 600; count += 1) recording.add({ kind: 'data', data });
  recording.add({ kind: 'commit' });
  assert.equal([recording.isFull, recording.operations.length], [true, 512]);
});

test.run();
