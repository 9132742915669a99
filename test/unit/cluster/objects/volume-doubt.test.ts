// What a record remembers about doubtful blocks, and what its copies are told to save.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withMismatch } from '../../../../actors/leader/controllers/volume/replicated/tables.ts';
import { newCopy } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  doubtText,
  withoutDoubt,
  withoutSaveOrder,
  withSavedBlocks,
} from '../../../../cluster/objects/records/volumes/volume-doubt.ts';

const start = {
  serial: 0,
  primary: 'a',
  keepsDoubts: true,
  copies: [
    { ...newCopy('a', '1', true), run: 'r' },
    { ...newCopy('b', '2', false), role: 'learner' },
  ],
};
const orderOf = ({ copies }) => copies[1].toSave;

function resync(record, { blocks = [5], held = 1, doubtfulBlocks = blocks.length, outcome = 'failed' } = {}) {
  const mismatch = { isDamaged: false, doubtfulBlocks, listed: { blocks, held } };
  return withMismatch(record, { node: 'b', outcome, mismatch }, {});
}

function save(record) {
  const { name, blocks } = orderOf(record);
  const report = { saved: { name, directory: `/${name}`, blocks: blocks.length, missed: 0 } };
  return withSavedBlocks({ ...record, copies: [record.copies[0], { ...record.copies[1], report }] });
}

test('a target saves only the blocks in which it holds data', () => {
  assert.equal(orderOf(resync(start, { blocks: [5, 1, 2] })).blocks, [5]);
});

test('after a dismissal, the same block is saved anew', () => {
  assert.is(orderOf(resync(withoutDoubt(save(resync(start))))).isDone, false);
});

test('the end of a resync does not bring a dismissed doubt back', () => {
  const dismissed = withoutDoubt(resync(start, { held: 0 }));
  assert.is(resync(dismissed, { held: 0, outcome: 'synced' }).doubt, null);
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

test.run();
