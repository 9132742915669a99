// The rules by which entries decide between copies. E is the entry, W a later write, and R rot.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  afterAgreement,
  afterRead,
  afterUncleanStop,
  afterWrite,
  blankRow,
  planBlock,
} from '../../../../cluster/objects/records/volumes/hash-table.ts';
import { decideBlock, withEntries } from '../../../../cluster/objects/records/volumes/volume-votes.ts';

const entered = (entry = 'E') => ({ ...blankRow, state: 'valid', entry, found: entry });
const valid = (found) => afterRead(entered(), found, 2);
const unproven = (found) => afterRead(afterUncleanStop(entered()), found, 2);
const written = (found, row = entered()) => afterRead(afterWrite(row, 2), found, 2);
const fresh = (found) => afterRead(blankRow, found, 2);

function winner(...rows) {
  const ballots = rows.map(({ found }, at) => ({ node: `${at}`, value: found, abstains: false }));
  return decideBlock(withEntries(ballots, rows), { isRecent: false, isFinal: false, usesEntries: true }).winner?.value;
}

test('an entry breaks a tie', () => {
  assert.is(winner(valid('R'), valid('E')), 'E');
  assert.is(winner(unproven('R'), unproven('E')), 'E');
  assert.is(winner(valid('R'), written('E')), 'E');
});

test('a majority beats an entry, unless it rests on copied damage', () => {
  assert.is(winner(unproven('W'), fresh('W'), unproven('E')), 'W');
  assert.is(winner(valid('W'), valid('W'), valid('E')), 'W');
  assert.is(winner(valid('R'), written('R'), valid('E')), 'E');
});

test('an entry does not favour a copy that may have lost a tracked write', () => {
  assert.is(winner(written('W'), valid('E')), undefined);
  assert.is(winner(written('W', blankRow), unproven('E')), undefined);
  assert.is(winner(unproven('W'), written('E')), undefined);
});

test('a read that a write has overtaken is ignored', () => {
  assert.is(afterRead(afterWrite(entered(), 3), 'E', 2).found, null);
});

test('while a copy is away, copied rot makes no entry', () => {
  for (const source of [valid('R'), unproven('R')]) {
    assert.is(afterAgreement(source, [written('R')], false).entry, 'E');
    assert.is(afterAgreement(written('R'), [source], false).entry, null);
  }
  assert.is(afterAgreement(unproven('W'), [unproven('W')], false).entry, 'W');
  assert.is(afterAgreement(written('W'), [], true).entry, null);
});

test("a write explains a difference only if it has ended the target's entry", () => {
  const isDoubtful = (source) => planBlock(source, valid('E'), { isWritten: false, isDisputed: false }).isDoubtful;
  assert.is(isDoubtful(written('W')), false);
  assert.is(isDoubtful(written('R', entered('older'))), true);
  assert.is(isDoubtful(written('R', valid('R'))), true, 'a repair is no such write');
  assert.is(isDoubtful(written('R', valid('unreadable'))), true);
});

test('a block that the source got by a resync, after the target had left, is doubtful', () => {
  assert.ok(planBlock(written('R', blankRow), valid('E'), { isWritten: false }).isDoubtful);
});

test('a block that has rotted to zeros is doubtful for a new copy too', () => {
  for (const source of [valid('zeros'), unproven('zeros')])
    assert.ok(planBlock(source, fresh('zeros'), { isWritten: false, hasAbsentCopy: true }).isDoubtful);
});

test.run();
