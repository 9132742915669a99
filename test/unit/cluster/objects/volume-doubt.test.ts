// What a record remembers about doubtful blocks, and what its copies are told to save.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { saveTasks } from '../../../../actors/agents/replicated/save-tasks.ts';
import { retire } from '../../../../actors/leader/controllers/volume/replicated/placement.ts';
import { withMismatch } from '../../../../actors/leader/controllers/volume/replicated/tables.ts';
import { newCopy } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  doubtText,
  settledBlocks,
  withoutDoubt,
  withoutSaveOrder,
  withSavedBlocks,
  withSavesMissed,
} from '../../../../cluster/objects/records/volumes/volume-doubt.ts';

const start = {
  serial: 0,
  retired: [],
  primary: 'a',
  keepsDoubts: true,
  copies: [
    { ...newCopy('a', '1', true), run: 'r' },
    { ...newCopy('b', '2', false), role: 'learner' },
  ],
};
const orderOf = ({ copies }) => copies[1].toSave;

function resync(
  record,
  { blocks = [5], held = 1, doubtfulBlocks = blocks.length, outcome = 'failed', isDamaged = false } = {},
) {
  const mismatch = { isDamaged, doubtfulBlocks, listed: { blocks, held } };
  return withMismatch(record, { node: 'b', outcome, mismatch }, { wallMs: 0 });
}

function save(record) {
  const { name, blocks } = orderOf(record);
  const report = { saved: { name, directory: `/${name}`, blocks: blocks.length, missed: 0 } };
  return withSavedBlocks({ ...record, copies: [record.copies[0], { ...record.copies[1], report }] });
}

test('a target saves only the blocks in which it holds data', () => {
  assert.equal(orderOf(resync(start, { blocks: [5, 1, 2] })).blocks, [5]);
});

test('no attempt of the same resync brings a dismissed doubt back', () => {
  for (const isDamaged of [false, true]) {
    const dismissed = withoutDoubt(resync(start, { isDamaged }));
    for (const outcome of ['failed', 'synced']) assert.is(resync(dismissed, { outcome, isDamaged }).doubt, null);
  }
});

test('after a dismissal, a further block, proof of damage or a further crash is a new doubt, and is saved anew', () => {
  const dismissed = withoutDoubt(save(resync(start)));
  const crashed = { ...dismissed, copies: [{ ...dismissed.copies[0], run: 'next' }, dismissed.copies[1]] };
  for (const record of [
    resync(dismissed, { blocks: [5, 6], held: 2 }),
    resync(dismissed, { isDamaged: true }),
    resync(crashed),
  ])
    assert.equal([Boolean(record.doubt), orderOf(record).isDone, orderOf(record).blocks[0]], [true, false, 5]);
});

test('a doubt that has seen damage never ends by itself', () => {
  const passing = resync(start);
  assert.type(passing.doubt.endsAtMs, 'number');
  assert.is(resync(resync(passing, { isDamaged: true })).doubt.endsAtMs, undefined);
});

test('the blocks of a retired copy are deleted when the doubt ends, and those of no other copy', () => {
  const saved = save(resync(start));
  const deleted = { ...retire(saved, [saved.copies[1]]), retired: [] };
  assert.equal(withoutDoubt(deleted).retired, [{ node: 'b', id: '2' }]);
  // After a salvage, the copy's file is a leftover, which retiring it would delete.
  assert.equal(withoutDoubt({ ...saved, copies: [saved.copies[0]] }).retired, []);
});

test('a node reports missed blocks only after four attempts', () => {
  const record = resync(start);
  const attempt = (memory, missed) => {
    const [task] = saveTasks({ node: 'b', record, memory, status: { store: { copy: '2' } } });
    return task.done(memory, { ok: true, saved: { name: orderOf(record).name, blocks: 1 - missed, missed } });
  };
  const third = attempt(attempt(attempt({}, 1), 1), 1);
  assert.equal([third.saved, attempt(third, 0).saved.blocks, attempt(third, 1).saved.missed], [undefined, 1, 1]);
});

test('the problem says if more blocks were in doubt than are saved', () => {
  const { doubt, copies } = save(resync(start, { doubtfulBlocks: 1_000 }));
  assert.match(doubtText(doubt, copies), 'More blocks were in doubt than the 256');
});

test('the oldest saved blocks outlast later doubts', () => {
  let record = save(resync(start));
  const [first] = record.doubt.saved;
  for (let more = 0; more < 10; more += 1)
    record = save(resync({ ...record, copies: record.copies.map(withoutSaveOrder) }));
  const { saved } = record.doubt;
  assert.equal([saved.length, saved[0], saved.at(-1).name], [8, first, orderOf(record).name]);
});

const many = Array.from({ length: 256 }, (_, block) => block);

test('empty blocks do not let a dismissal cover further ones', () => {
  const dismissed = withoutDoubt(save(resync(start, { blocks: many })));
  assert.equal(settledBlocks(dismissed.copies[1], 'r'), [0]);
  assert.equal(orderOf(resync(dismissed, { blocks: [900] })).blocks, [900]);
});

test('the blocks of a warning give way to damaged ones', () => {
  const full = resync(start, { blocks: many, held: 256 });
  for (const record of [full, save(full)]) {
    const next = resync(record, { blocks: [900], isDamaged: true });
    assert.equal([orderOf(next).blocks[0], orderOf(next).isDone, next.doubt.exceedsLimit], [900, false, true]);
  }
  let record = start;
  for (const isDamaged of [...Array(8).fill(false), true, true])
    record = save(resync({ ...record, copies: record.copies.map(withoutSaveOrder) }, { isDamaged }));
  assert.is(record.doubt.saved.filter(({ isPassing }) => !isPassing).length, 2);
});

test('a copy that is overwritten before it has saved is not said to have saved', () => {
  const ordered = resync(start);
  const { doubt, copies } = save(withSavesMissed(ordered, ordered.copies));
  assert.match(doubtText(doubt, copies), 'b could not save its version');
});

test.run();
