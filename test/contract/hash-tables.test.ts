// The engine's tables of hashes, on two nodes with real QEMU. The tests play the protocol.

import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { stopReplicatedVolumes } from '../../runtime/storage/replicated.ts';
import { tableFile } from '../../runtime/storage/replicated/copy-file.ts';
import { openEngine } from '../../runtime/storage/replicated/engine.ts';
import { request } from '../../runtime/storage/replicated/nbd.ts';
import { volumePaths } from '../../runtime/storage/replicated/paths.ts';
import { addTableBitmap, exportMark, servedExport, tableBitmap } from '../../runtime/storage/replicated/store.ts';
import { readHeader, readRow } from '../../runtime/storage/replicated/table-file.ts';
import { tablePath } from '../../runtime/storage/replicated/table.ts';
import { tool } from '../../runtime/storage/replicated/tools.ts';
import { takeLiveSnapshot } from '../../runtime/storage/tasks/live-snapshot.ts';
import { beforeAll } from '../before-all.ts';
import { until } from '../until.ts';
import { obstacle } from './lone-volume.ts';

const test = suite();
if (obstacle !== null) console.log(`SKIP ${obstacle}`);
/** Each test leaves both copies equal to `contents`. */
const step = obstacle === null ? test : test.skip;

const volume = 'pvc-tables';
const blockBytes = 4 * 2 ** 20;
const stallMs = 60_000;
const key = randomBytes(32).toString('hex');
const table = { id: 'first', unreadable: [] };
let contents = randomBytes(3.25 * blockBytes);
let epoch = 0;
let root;
let a;
let b;

function overwrite(path, offset, bytes) {
  const file = openSync(path, 'r+');
  writeSync(file, bytes, 0, bytes.length, offset);
  fsyncSync(file);
  closeSync(file);
}

function newNode(name) {
  const dir = join(root, name);
  mkdirSync(join(dir, 'volumes'), { recursive: true });
  const paths = volumePaths(dir, volume);
  const engine = openEngine(
    dir,
    () => '127.0.0.1',
    () => {},
  );
  const call = (kind, fields) => engine.call({ call: kind, volume, ...fields });
  async function must(kind, fields) {
    const reply = await call(kind, fields);
    assert.ok(reply.ok, `${kind}: ${reply.message}`);
    return reply;
  }
  const file = join(dir, 'volumes', `${volume}.${name}.img`);
  const rows = () => [0, 1, 2, 3].map((block) => readRow(tablePath(paths), block));
  return {
    file,
    paths,
    call,
    must,
    rows,
    states: () =>
      rows()
        .map(({ state }) => state)
        .join(' '),
    async start() {
      await must('open-store', { copy: name, sizeBytes: contents.length, create: true });
      epoch += 1;
      await must('serve', { export: `e${epoch}`, key, sizeBytes: contents.length });
    },
    shutDown: () => stopReplicatedVolumes(dir, console.log),
    /** From a network namespace that can't reach the store. */
    shutDownOffline() {
      const module = import.meta.resolve('../../runtime/storage/replicated.ts');
      const script = `await (await import('${module}')).stopReplicatedVolumes('${dir}', console.log)`;
      return tool('unshare', '--net', process.execPath, '--input-type=module', '--eval', script);
    },
    target: () => ({ ...servedExport(paths), node: name }),
    rot: (block) => overwrite(file, block * blockBytes + 5_000, randomBytes(8)),
    async write(block, value) {
      await request(servedExport(paths), `write -P ${value} ${block * blockBytes} 4096`, stallMs);
      contents.fill(value, block * blockBytes, block * blockBytes + 4_096);
    },
    publish: (use, fields) => must('publish', { since: null, hashes: true, table: { ...table, ...use }, ...fields }),
    refresh: (other, reads = false) =>
      must('refresh-table', { table, targets: [other.target()], key, isComplete: true, reads }),
  };
}

const electorate = () => ({ node: 'a', targets: [b.target()], abstaining: [], key, table });
const assertWhole = (...nodes) => nodes.forEach(({ file }) => assert.ok(readFileSync(file).equals(contents), file));

async function makeEntries() {
  await Promise.all([a.publish(), b.publish()]);
  await Promise.all([a.refresh(b), b.refresh(a)]);
  assert.equal([a.states(), b.states()], Array(2).fill('valid valid valid valid'));
}

async function vote(fields) {
  const repairs = { restarted: [], zeroed: [] };
  return (await a.must('vote', { ...electorate(), isFinal: false, since: null, stallMs, repairs, ...fields })).verdict;
}

async function resync(fields) {
  await b.publish();
  const use = { ...table, round: `resync-${epoch}` };
  const ranges = {
    kind: 'tables',
    table: use,
    isDisputed: false,
    hasAbsentCopy: false,
    sendsDoubtful: false,
    ...fields,
  };
  return a.call('resync', { target: b.target(), key, ranges, bytesPerSecond: null, stallMs });
}

async function crash(node) {
  await node.must('close-store');
  await node.start();
}

beforeAll(test, async () => {
  if (obstacle !== null) return;
  root = mkdtempSync(join(tmpdir(), 'shoal-tables-'));
  [a, b] = ['a', 'b'].map(newNode);
  for (const node of [a, b]) {
    await node.start();
    overwrite(node.file, 0, contents);
  }
});

test.after(async () => {
  if (obstacle !== null) return;
  for (const node of [a, b]) await node?.shutDown();
  rmSync(root, { recursive: true });
});

step('a refresh makes entries only where the copies agree, and hashes a written block once it has cooled', async () => {
  await a.write(1, 1);
  await b.publish();
  await a.refresh(b, true);
  assert.is(a.states(), 'valid none valid valid');
  await Promise.all([b.write(1, 1), a.write(2, 2), b.write(2, 2)]);
  await Promise.all([b.publish(), a.must('unmark', { marks: [] })]);
  await a.refresh(b, true);
  assert.is(a.states(), 'valid valid written valid');
  await a.refresh(b, true);
  assert.is(a.states(), 'valid valid valid valid');
});

step('a refresh does not end the snapshot of a backup that has no room for a copy', async () => {
  const scratch = join(root, 'live');
  const snapshot = await takeLiveSnapshot(a.paths, scratch, contents.length, () => true);
  try {
    await Promise.all([a.write(0, 8), b.write(0, 8)]);
    await a.refresh(b, true);
    assert.is(a.states(), 'written valid valid valid');
    await snapshot.confirm();
  } finally {
    await snapshot.close();
    await tool('umount', '--lazy', '--no-canonicalize', `${scratch}.img`);
  }
});

step('a fold that is repeated has the writes since its first attempt', async () => {
  const { bitmap, generation } = readHeader(tablePath(a.paths));
  await Promise.all([a.write(1, 9), b.write(1, 9)]);
  await addTableBitmap(a.paths, tableBitmap(generation + 1));
  await exportMark(a.paths, bitmap);
  await Promise.all([a.write(2, 9), b.write(2, 9)]);
  await a.publish({}, { blocks: [] });
  assert.is(a.states(), 'written written written valid');
  await makeEntries();
});

step('a new export keeps what has been read, and a write during a read voids its hash', async () => {
  const before = a.rows()[0].readAt;
  const use = { ...table, round: 'slow' };
  const slow = a.call('publish', { since: null, hashes: true, table: use, bytesPerSecond: blockBytes / 50 });
  await until('the first block', () => a.rows()[0].readAt > before, stallMs);
  await Promise.all([a.write(1, 3), b.write(1, 3)]);
  await a.start();
  assert.is((await slow).reason, 'aborted');
  const { readAt } = a.rows()[0];
  await Promise.all([a.publish(use), b.publish()]);
  assert.equal(
    a.rows().map((row) => row.readAt > readAt),
    [false, true, true, true],
  );
  assert.is(a.rows()[1].found, b.rows()[1].found);
});

step("a resync leaves a stale copy the block that matches the source's entry, and two copies repair it", async () => {
  await makeEntries();
  a.rot(0);
  await a.write(2, 4);
  await Promise.all([crash(b), a.publish({ round: 'scrub' }), a.must('mark', { mark: 'now' })]);
  assert.equal(await resync(), { ok: true, bytes: blockBytes, mismatch: { isDamaged: true, doubtfulBlocks: 0 } });
  assertWhole(b);
  await b.publish();
  const { verdict } = await a.must('compare', { ...electorate(), witnesses: [], since: 'now' });
  assert.equal([verdict.outvoted, verdict.blocks, verdict.isDecidedByEntries], [['a'], [0], true]);
  assert.equal(readdirSync((await vote({ blocks: [0] })).savedIn), ['a-at-0']);
  assertWhole(a, b);
});

step('after an unclean stop, entries break ties only in the final vote, and the losers are saved', async () => {
  await makeEntries();
  a.rot(1);
  b.rot(3);
  for (const node of [a, b]) await crash(node).then(() => node.publish());
  assert.is((await vote({ blocks: null })).undecidedBytes, 8_192);
  const { outvoted, undecidedBytes, savedIn } = await vote({ blocks: null, isFinal: true });
  assert.equal([outvoted, undecidedBytes, readdirSync(savedIn).length], [['a', 'b'], 0, 2]);
  assertWhole(a, b);
});

step('an entry from before an unclean stop never undoes a write, and what the target held is saved', async () => {
  await makeEntries();
  const old = Buffer.from(contents);
  await a.write(0, 5);
  await crash(a);
  const { reason, mismatch } = await resync();
  assert.equal([reason, mismatch.isDamaged, mismatch.doubtfulBlocks], ['doubtful', false, 1]);
  assert.ok(readFileSync(b.file).equals(old));
  assert.is((await resync({ sendsDoubtful: true })).bytes, blockBytes);
  assert.ok(readFileSync(join(mismatch.saved.directory, 'b-at-0')).equals(old.subarray(0, blockBytes)));
  assertWhole(a, b);
});

step('a target saves its own doubtful blocks, and a resync waits for all of them', async () => {
  await makeEntries();
  const old = Buffer.from(contents);
  await a.write(0, 8);
  await a.write(3, 9);
  await crash(a);
  const after = (...blocks) => ({ sendsDoubtful: true, doubted: { blocks, held: blocks.length, isDamaged: false } });
  const { reason, mismatch } = await resync(after(0));
  assert.equal([reason, mismatch.listed, mismatch.saved], ['doubtful', { blocks: [0, 3], held: 2 }, undefined]);
  const save = async (name, blocks, keeps = []) => (await b.must('save-blocks', { name, blocks, keeps })).saved;
  await save('first', [0, 3]);
  assert.is((await resync(after(0, 3))).ok, true);
  assertWhole(a, b);
  const { directory, blocks, missed } = await save('first', [0, 3]);
  assert.equal([blocks, missed, directory.startsWith(join(root, 'b'))], [2, 0, true]);
  assert.ok(readFileSync(join(directory, 'at-0')).equals(old.subarray(0, blockBytes)));
  assert.ok(readFileSync(join(directory, `at-${3 * blockBytes}`)).equals(old.subarray(3 * blockBytes)));
  await save('second', [1], ['first']);
  await save('third', [1], ['second']);
  assert.equal(readdirSync(join(directory, '..')), ['second', 'third']);
});

step('a sealed table has the last writes, and is trusted once, if the copy is unchanged', async () => {
  const load = () => b.publish({}, { blocks: [] }).then(b.states);
  await makeEntries();
  await Promise.all([a.write(1, 6), b.write(1, 6)]);
  await b.shutDownOffline().then(b.start);
  await Promise.all([a.write(2, 7), b.write(2, 7)]);
  assert.is(await load(), 'valid written written valid');
  await crash(b);
  assert.is(await load(), 'unproven written unproven unproven');
  await makeEntries();
  await b.shutDown();
  b.rot(0);
  await b.start();
  assert.is(await load(), 'none none none none');
  assert.equal(await resync(), { ok: true, bytes: blockBytes });
  assertWhole(b);
});

step('a table that is damaged or has another name is rebuilt, and growth ends the last entry', async () => {
  await makeEntries();
  overwrite(tableFile(b.file), 2_048 + 48 + 5, randomBytes(8));
  await crash(b).then(() => b.publish());
  assert.is(b.states(), 'valid none valid valid');
  await b.publish({ id: 'second' });
  assert.is(b.states(), 'none none none none');
  contents = Buffer.concat([contents, Buffer.alloc(50 * blockBytes)]);
  for (const node of [a, b]) await node.start();
  assert.equal(await resync(), { ok: true, bytes: 0 });
  assert.is(a.states(), 'valid valid valid written');
  await b.must('delete-copy', { copy: 'b' });
  assert.not.ok(existsSync(tableFile(b.file)));
});

test.run();
