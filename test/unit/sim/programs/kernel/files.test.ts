// Simulated files under power cuts, full disks and failed syncs.

import { constants } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { createFiles } from '../../../../../sim/programs/kernel/files.ts';
import { Volume } from '../../../../../sim/programs/kernel/volume.ts';
import { outcomesOf as outcomesOfSeed } from '../../../../../sim/programs/protocol/outcomes.ts';

const { O_APPEND, O_CREAT, O_RDWR, O_TRUNC } = constants;

function newDisk({ capacityBytes = Infinity, model = 'ext4', seed = 1, observer } = {}) {
  const state = { isFull: false, syncMs: 0, failedSyncs: 0 };
  const clock = { ms: 0 };
  const volume = new Volume({
    nowMs: () => clock.ms,
    capacityBytes,
    model,
    observer,
    writeBack: { dataMs: 30_000, namesMs: 5_000 },
  });
  const { calls, sync, closeAll } = createFiles({
    mounts: [{ disk: { volume, works: () => true }, target: [], inner: [], isReadOnly: false }],
    wallMs: () => clock.ms,
    diskState: () => state,
    random: createRandom(seed),
    outcomes: outcomesOfSeed(seed),
    events: {
      describe: (step) => ({ ...step, id: volume.serial }),
      changed() {},
      failed() {},
      passes: () => false,
      beginSync: () => () => {},
    },
    flushDisk: (done) => done(),
  });
  function write(path, text, flags = O_TRUNC) {
    calls.open(path, 1, O_CREAT | O_RDWR | flags, 0o644);
    calls.write(1, Buffer.from(text), -1);
  }
  function syncPath(path) {
    calls.open(path, 2, 0, 0);
    return syncOpen(2);
  }
  function syncOpen(fd) {
    let outcome;
    sync(fd, (error) => (outcome = error));
    return outcome;
  }
  function read(path) {
    calls.open(path, 3, 0, 0);
    return Buffer.from(calls.read(3, 1e6, 0)).toString();
  }
  return { clock, volume, calls, write, read, state, closeAll, syncOpen, sync: syncPath };
}

function codeOf(action) {
  try {
    return action();
  } catch (failure) {
    return failure.code;
  }
}

/** Everything that a power cut can leave in /file, after it held `old` durably. */
function outcomesOf(act, { old = 'old', model, look = (disk) => disk.read('/file') } = {}) {
  const found = new Set();
  for (let seed = 0; seed < 200; seed += 1) {
    const disk = newDisk({ model });
    disk.write('/file', old);
    disk.sync('/file');
    disk.sync('/');
    act(disk);
    disk.volume.cutPower(createRandom(seed));
    found.add(codeOf(() => look(disk)));
  }
  return [...found].sort();
}

test('a power cut keeps, tears or loses an append that was not synced', () => {
  const append = (disk) => disk.write('/file', 'abc', O_APPEND);
  assert.equal(outcomesOf(append), ['old', 'old\0\0\0', 'oldabc']);
  assert.equal(outcomesOf(append, { model: 'posix' }), ['old', 'old\0\0\0', 'olda', 'oldab', 'oldabc']);
  const appendPages = (disk) => disk.write('/file', 'x'.repeat(9_000), O_APPEND);
  assert.equal(outcomesOf(appendPages, { look: ({ read }) => read('/file').length }), [3, 4_096, 8_192, 9_003]);
});

test('with a data journal, a power cut leaves no zeros in place of what was appended', () => {
  const journaled = (act) => (disk) => {
    disk.volume.journalsData = true;
    act(disk);
  };
  function appendTwice(disk) {
    disk.write('/file', 'a', O_APPEND);
    disk.write('/file', 'b', O_APPEND);
  }
  function replace(disk) {
    disk.write('/next', 'ab');
    disk.calls.rename('/next', '/file');
    disk.sync('/');
  }
  assert.equal(outcomesOf(journaled(appendTwice)), ['old', 'olda', 'oldab']);
  assert.equal(outcomesOf(journaled(replace)), ['ab']);
});

test('a file that was being rewritten may be empty', () => {
  assert.equal(
    outcomesOf((disk) => disk.write('/file', 'ab')),
    ['', '\0\0', 'ab', 'old'],
  );
});

test('an overwrite is torn between sectors, in any order', () => {
  const outcomes = outcomesOf((disk) => disk.write('/file', 'n'.repeat(1024), 0), { old: 'o'.repeat(1024) });
  const sectors = outcomes.map((text) => text.replaceAll(/(.)\1{511}/g, '$1'));
  assert.equal(sectors, ['nn', 'no', 'on', 'oo']);
});

test('a rename needs a sync of the file before it, and of the folder after it', () => {
  const replace = (syncsFile, syncsFolder) => (disk) => {
    disk.write('/next', 'ab');
    if (syncsFile) disk.sync('/next');
    disk.calls.rename('/next', '/file');
    if (syncsFolder) disk.sync('/');
  };
  assert.equal(outcomesOf(replace(false, true), { model: 'posix' }), ['', '\0\0', 'a', 'ab']);
  assert.equal(outcomesOf(replace(false, true)), ['\0\0', 'ab']);
  assert.equal(outcomesOf(replace(false, false)), ['ab', 'old']);
  assert.equal(outcomesOf(replace(true, false)), ['ab', 'old']);
  assert.equal(outcomesOf(replace(true, true)), ['ab']);
});

test('names are written back after 5 s, and data after 30 s', () => {
  const removeAndWait = (ms) => (disk) => {
    disk.calls.remove('/file', 'file');
    disk.clock.ms += ms;
  };
  assert.equal(outcomesOf(removeAndWait(4_999)), ['ENOENT', 'old']);
  assert.equal(outcomesOf(removeAndWait(5_000)), ['ENOENT']);
  const writeAndWait = (disk) => {
    disk.write('/file', 'new');
    disk.clock.ms += 30_000;
  };
  assert.equal(outcomesOf(writeAndWait), ['new']);
});

test('a rewritten file is safe 5 s after its process has ended, and until then a new block is whole or zero', () => {
  const rewrite = (ends) => (disk) => {
    disk.write('/file', 'n'.repeat(1_000));
    if (ends) disk.closeAll();
    disk.clock.ms += 5_000;
  };
  assert.equal(outcomesOf(rewrite(true)), ['n'.repeat(1_000)]);
  assert.equal(outcomesOf(rewrite(false)), ['', '\0'.repeat(1_000), 'n'.repeat(1_000)]);
});

test('the journal is committed before removed files take too much memory', () => {
  const { calls, write, volume } = newDisk();
  for (let round = 0; round < 10; round += 1) {
    write('/file', 'x');
    calls.truncate(1, 40 * 2 ** 20);
    calls.remove('/file', 'file');
  }
  const losesAll = { ...createRandom(1), below: () => 0 };
  assert.is(volume.cutPower(losesAll).filter(({ change }) => change.kind === 'remove').length, 2);
});

test('a full volume refuses growth until a file is removed', () => {
  const { calls, write } = newDisk({ capacityBytes: 10 });
  write('/a', '12345678');
  assert.is(
    codeOf(() => write('/b', '123')),
    'ENOSPC',
  );
  write('/a', 'overwrite', 0);
  calls.remove('/a', 'file');
  write('/b', '123');
  assert.equal(calls.space('/'), [10, 7]);
});

test('calls on files fail with the codes of Linux', () => {
  const { calls, write } = newDisk();
  calls.makeFolder('/a/b', 0o755, true);
  write('/file', 'x');
  calls.symlink('loop', '/loop');
  const attempts = {
    ENOTEMPTY: () => calls.remove('/a', 'folder'),
    EISDIR: () => calls.rename('/file', '/a'),
    ENOTDIR: () => calls.stat('/file/x', true),
    EINVAL: () => calls.rename('/a', '/a/b/c'),
    EEXIST: () => calls.makeFolder('/a', 0o755, false),
    ELOOP: () => calls.stat('/loop', true),
    EBADF: () => calls.read(99, 1, 0),
    ENAMETOOLONG: () => write(`/${'n'.repeat(256)}`, ''),
  };
  assert.equal(Object.values(attempts).map(codeOf), Object.keys(attempts));
});

test('on ext4 a file that grew implies the earlier changes of names, and POSIX orders nothing', () => {
  function act(disk) {
    disk.calls.symlink('x', '/first');
    disk.calls.symlink('x', '/second');
    disk.write('/file', '!', O_APPEND);
  }
  const look = ({ calls, read }) =>
    `${calls
      .list('/', 0)
      .slice(1)
      .map(([name]) => name)} ${read('/file').length}`;
  assert.equal(outcomesOf(act, { look }), [' 3', 'first 3', 'first,second 3', 'first,second 4']);
  assert.is(outcomesOf(act, { look, model: 'posix' }).length, 8);
});

test("a file's sync stores its name on ext4, but POSIX needs a sync of its own folder", () => {
  const create = (synced) => (disk) => {
    disk.calls.makeFolder('/other', 0o755, false);
    disk.write('/new', 'ab');
    disk.sync('/new');
    disk.sync(synced);
  };
  const look = ({ read }) => read('/new');
  assert.equal(outcomesOf(create('/new'), { look }), ['ab']);
  assert.equal(outcomesOf(create('/other'), { look, model: 'posix' }), ['ENOENT', 'ab']);
  assert.equal(outcomesOf(create('/'), { look, model: 'posix' }), ['ab']);
});

test('a failed sync is reported once to each descriptor, and only writing again saves the data', () => {
  const failThen = (rewrites) => (disk) => {
    disk.write('/file', 'newer', 0);
    disk.state.failedSyncs = 1;
    assert.is(disk.sync('/file'), 'EIO');
    disk.state.failedSyncs = 0;
    assert.equal([1, 1, 2].map(disk.syncOpen), ['EIO', null, null]);
    assert.is(disk.read('/file'), 'newer');
    if (rewrites) disk.write('/file', 'newer', 0);
    disk.sync('/file');
  };
  assert.equal(outcomesOf(failThen(false)), ['old\0\0']);
  assert.equal(outcomesOf(failThen(true)), ['newer']);
});

test('a full disk fills the last block of a file, and may take more whole blocks of a write', () => {
  const counts = new Set();
  for (let seed = 0; seed < 50; seed += 1) {
    const { calls, state, write } = newDisk({ seed });
    write('/file', 'x'.repeat(96));
    state.isFull = true;
    counts.add(calls.writeSome(1, Buffer.alloc(10_000), -1));
    assert.is(
      codeOf(() => calls.writeSome(1, Buffer.alloc(1), -1)),
      'ENOSPC',
    );
  }
  assert.equal([...counts].sort(), [4_000, 8_096]);
});

test('a power cut that reports no loss has changed nothing, and a change that the observer keeps is not lost', () => {
  function play(seed, model, keptId) {
    const random = createRandom(seed);
    const { calls, read, write, sync, volume } = newDisk({ model, observer: { keeps: ({ id }) => id === keptId } });
    const path = () => `/${random.below(3)}`;
    const steps = [
      () => write(path(), `${random.u32()}`.repeat(random.between(1, 900)), [0, O_APPEND, O_TRUNC][random.below(3)]),
      () => calls.rename(path(), path()),
      () => calls.remove(path(), 'file'),
      () => calls.close(1),
      () => sync(path()),
    ];
    for (let count = 0; count < 12; count += 1) codeOf(steps[random.below(steps.length)]);
    const look = () => ['/0', '/1', '/2'].map((each) => codeOf(() => read(each)));
    const before = look();
    const lost = volume.cutPower(random).map(({ change }) => change.id);
    if (lost.length === 0) assert.equal(look(), before);
    return lost;
  }
  for (let seed = 0; seed < 300; seed += 1) {
    const model = ['ext4', 'posix'][seed % 2];
    for (const id of play(seed, model)) assert.not(play(seed, model, id).includes(id), `seed ${seed}`);
  }
});

test.run();
