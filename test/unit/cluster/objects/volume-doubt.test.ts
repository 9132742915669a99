// What a record remembers about doubtful blocks, and what its copies are told to save.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { saveTasks } from '../../../../actors/agents/replicated/save-tasks.ts';
import { retire } from '../../../../actors/leader/controllers/volume/replicated/placement.ts';
import { withMismatch, withoutExpiredDoubt } from '../../../../actors/leader/controllers/volume/replicated/tables.ts';
import { planDismissal } from '../../../../actors/member/serving/routes/volumes/salvage-requests.ts';
import { newCopy, recordKey } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  doubtText,
  mustReportFirst,
  mustSave,
  withDoubt,
  withoutDoubt,
  withoutSaveOrder,
  withSavedBlocks,
  withSavesMissed,
} from '../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { setAside, undoSalvage } from '../../../../cluster/objects/records/volumes/volume-salvage.ts';
import { createRandom } from '../../../../cluster/random.ts';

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

const mismatchOf = ({ blocks = [5], held = 1, doubtfulBlocks = blocks.length, isDamaged = false } = {}) => ({
  isDamaged,
  doubtfulBlocks,
  listed: { blocks, held },
});

function isRefused({ copies: [primary, { takesDoubtfulFrom, doubted = null }] }, found) {
  return mustReportFirst(mismatchOf(found), { sendsDoubtful: takesDoubtfulFrom === primary.run, doubted });
}

/** One attempt, which ends as the primary decides. */
function resync(record, found) {
  const outcome = isRefused(record, found) ? 'failed' : 'synced';
  return withMismatch(record, { node: 'b', outcome, mismatch: mismatchOf(found) }, { wallMs: 0 });
}

/** The copy has caught up, and has fallen behind again. */
const afterCatchUp = ({ copies: [primary, target], ...rest }) => ({
  ...rest,
  copies: [
    { ...primary, suspect: null },
    { ...withoutSaveOrder(target), doubted: null, takesDoubtfulFrom: null },
  ],
});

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
    const dismissed = withoutDoubt(save(resync(start, { isDamaged })));
    assert.is(resync(dismissed, { isDamaged }).doubt, null);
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
  for (let more = 0; more < 10; more += 1) record = save(resync(afterCatchUp(record)));
  const { saved } = record.doubt;
  assert.equal([saved.length, saved[0], saved.at(-1).name], [8, first, orderOf(record).name]);
});

const many = Array.from({ length: 256 }, (_, block) => block);

test('empty blocks do not let a dismissal cover further ones', () => {
  const dismissed = withoutDoubt(save(resync(start, { blocks: many })));
  assert.equal(orderOf(resync(dismissed, { blocks: [900] })).blocks, [900]);
});

test('a dismissed resync that was interrupted within an empty block goes on, without a new doubt', () => {
  const dismissed = withoutDoubt(resync(start, { blocks: [7], held: 0, isDamaged: true }));
  const halfCopied = { blocks: [7], held: 1, isDamaged: true };
  const next = resync(dismissed, halfCopied);
  assert.equal([isRefused(next, halfCopied), next.doubt], [false, null]);
});

test('no finding is refused twice, unless a doubt that could not list it is dismissed in between', () => {
  const random = createRandom(1);
  const lists = [[1], [2], [1, 2], [2, 1], many, [900, ...many.slice(1)]];
  for (let round = 0; round < 200; round += 1) {
    let record = start;
    for (let attempt = 0; attempt < 6; attempt += 1) {
      const blocks = lists[random.below(lists.length)];
      const found = { blocks, held: [0, 1, blocks.length][random.below(3)], isDamaged: random.chance(1, 3) };
      record = resync(record, found);
      if (mustSave(record.copies[1])) record = save(record);
      assert.not.ok(isRefused(record, found), `round ${round}, attempt ${attempt}`);
      if (random.chance(1, 2)) continue;
      record = withoutDoubt(record);
      const isListed = blocks.every((block) => record.copies[1].doubted.blocks.includes(block));
      assert.is(isRefused(record, found), !isListed, `round ${round}, attempt ${attempt}, dismissed`);
    }
  }
});

test('findings that flicker under a busy pod are refused once for each block at most, and stay dismissed', () => {
  const random = createRandom(1);
  const hot = many.slice(0, 50);
  function draw() {
    const blocks = hot.filter(() => random.chance(7, 10));
    return { blocks, held: blocks.length };
  }
  const seen = new Set();
  let record = start;
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const found = draw();
    assert.is(
      isRefused(record, found),
      found.blocks.some((block) => !seen.has(block)),
    );
    record = save(resync(record, found));
    for (const block of found.blocks) seen.add(block);
  }
  assert.is(orderOf(record).blocks.length, hot.length);
  record = withoutDoubt(record);
  for (let attempt = 0; attempt < 100; attempt += 1) record = resync(record, draw());
  assert.is(record.doubt, null);
});

test('the first damage is saved before it is sent, even if the list is full or has been dismissed', () => {
  const full = save(resync(start, { blocks: many, held: 256 }));
  const damage = { blocks: [900, ...many.slice(1)], held: 256, doubtfulBlocks: 257, isDamaged: true };
  const exceeded = save(resync(full, { ...damage, isDamaged: false }));
  const disputed = { ...start, copies: [{ ...start.copies[0], suspect: 'disputed' }, start.copies[1]] };
  const lasting = save(resync(disputed, { blocks: many, held: 256 }));
  for (const record of [full, exceeded, withoutDoubt(full), lasting]) {
    assert.ok(isRefused(record, damage));
    const next = resync(record, damage);
    assert.equal([orderOf(next).blocks[0], orderOf(next).isDone, next.doubt.exceedsLimit], [900, false, true]);
  }
});

const holding = (blocks, more) => ({ blocks, held: blocks.length, ...more });
const textOf = ({ doubt, copies }) => doubtText(doubt, copies);

test('a doubt that returns after a dismissal has the dismissed blocks saved again', () => {
  const dismissed = withoutDoubt(save(resync(start, holding([1, 2]))));
  const returned = save(resync(dismissed, holding([2, 3], { isDamaged: true })));
  const all = holding([1, 2, 3], { isDamaged: true });
  assert.ok(isRefused(returned, all));
  assert.equal(orderOf(resync(returned, all)).blocks, [2, 3, 1]);
});

test('dismissed blocks take no room from further ones', () => {
  for (const count of [250, 256]) {
    const dismissed = withoutDoubt(save(resync(start, holding(many.slice(0, count)))));
    const returned = save(resync(dismissed, holding([300, 301, 302, 303, 304, 305])));
    const next = resync(returned, holding([900]));
    assert.equal([orderOf(next).blocks.length, orderOf(next).isDone, next.doubt.exceedsLimit], [7, false, undefined]);
  }
});

test('the problem says that the limit is exceeded before the first block is sent unsaved', () => {
  const full = save(resync(start, holding(many)));
  assert.not.match(textOf(full), 'unsaved');
  for (const further of [holding([900]), holding(many, { doubtfulBlocks: 257 })]) {
    assert.ok(isRefused(full, further));
    const told = resync(full, further);
    assert.match(textOf(told), 'the rest are replaced unsaved');
    assert.not.ok(isRefused(told, holding([901])));
  }
});

test('the problem says so if a resync finds further blocks only after it has sent them', () => {
  const saved = save(resync(start));
  const after = (found) =>
    textOf(withMismatch(saved, { node: 'b', outcome: 'synced', mismatch: mismatchOf(found) }, { wallMs: 0 }));
  assert.match(after(holding([5, 6], { isDamaged: true })), 'had already been replaced');
  assert.not.match(after(holding([5], { isDamaged: true })), 'had already been replaced');
});

/** A doubt about more blocks than its list holds, and what a later attempt may find beyond that list. */
const overLimit = [256, 0].flatMap((held) => {
  const first = { blocks: many, held, doubtfulBlocks: 1_000, isDamaged: true };
  const further = { blocks: [2_000], held: Math.min(held, 1), isDamaged: true };
  return [further, { ...first, doubtfulBlocks: 1_001 }, first].map((found) => ({ first, found }));
});

function afterDismissal(found) {
  const record = resync(start, found);
  return withoutDoubt(orderOf(record) ? save(record) : record);
}

test('an attempt that has sent unlisted blocks raises the doubt again, if that was dismissed meanwhile', () => {
  for (const { first, found } of overLimit) {
    const transfer = { node: 'b', outcome: 'synced', mismatch: mismatchOf(found) };
    assert.equal(withMismatch(afterDismissal(first), transfer, { wallMs: 0 }).doubt?.causes, ['resync']);
  }
});

test('after a dismissal, an attempt sends unlisted blocks only once the doubt stands again', () => {
  for (const { first, found } of overLimit) {
    const dismissed = afterDismissal(first);
    assert.ok(isRefused(dismissed, found));
    const next = resync(dismissed, found);
    assert.equal([next.doubt.causes, isRefused(next, found)], [['resync'], false]);
  }
});

test('neither the owner nor time ends a doubt while an attempt may send unlisted blocks', () => {
  function endings(found, session) {
    const raised = resync(start, { ...found, isDamaged: false });
    const { copies, ...rest } = orderOf(raised) ? save(raised) : raised;
    const record = { ...rest, metadata: { name: 'data' }, copies: [copies[0], { ...copies[1], session }] };
    const state = { objects: new Map([[recordKey('data'), record]]) };
    const { ops, problem } = planDismissal(state, { volume: 'data', id: record.doubt.id });
    if (ops === undefined) assert.match(problem.message, 'the copy on b is still catching up');
    return [ops !== undefined, withoutExpiredDoubt(record, { wallMs: record.doubt.endsAtMs }) !== record];
  }
  const running = { export: 'e1', resync: 'hashes', pass: 0 };
  for (const { first } of overLimit) {
    assert.equal(endings(first, running), [false, false]);
    assert.equal(endings(first, null), [true, true]);
  }
  assert.equal(endings(holding(many.slice(1)), running), [true, true]);
});

test('a dismissal covers the listed blocks of a doubt that has exceeded the limit', () => {
  for (const { first } of overLimit) {
    const rest = { ...first, doubtfulBlocks: many.length };
    assert.equal([isRefused(afterDismissal(first), rest), resync(afterDismissal(first), rest).doubt], [false, null]);
  }
});

test('an absent copy that is still in sync must save the blocks that a new copy gets in doubt', () => {
  const absent = { ...newCopy('c', '3', true), lastMark: 5 };
  const record = { ...start, copies: [{ ...start.copies[0], role: 'member' }, start.copies[1], absent] };
  assert.equal(resync(record, { held: 0, isDamaged: true }).copies[2].toSave.blocks, [5]);
});

test('a further doubtful block stops an attempt even if the target is empty there', () => {
  const further = { blocks: [5, 9], held: 0 };
  const record = resync(start, { held: 0 });
  assert.equal([isRefused(record, further), isRefused(resync(record, further), further)], [true, false]);
});

test('the end of a warning deletes no blocks that a stale or retired copy has saved', () => {
  const expire = (record) => withoutExpiredDoubt(record, { wallMs: record.doubt.endsAtMs });
  const warned = save(resync(start));
  const retired = { ...retire(warned, [warned.copies[1]]), retired: [] };
  for (const record of [warned, retired]) {
    const ended = expire(record);
    assert.equal([ended.doubt.hasEnded, ended.doubt.saved, ended.retired], [true, record.doubt.saved, []]);
  }
  assert.equal(withoutDoubt(expire(retired)).retired, [{ node: 'b', id: '2' }]);
  assert.match(doubtText(expire(retired).doubt, []), /^Blocks of an earlier warning are kept until .* saved on b/);
  const { hasEnded, causes, saved } = resync(afterCatchUp(expire(warned)), { isDamaged: true }).doubt;
  assert.equal([hasEnded, causes, saved], [undefined, ['resync'], warned.doubt.saved]);
  assert.is(expire({ ...warned, copies: warned.copies.map((copy) => ({ ...copy, inSync: true })) }).doubt, null);
});

test('a list that is full of empty blocks lets no repeated finding undo a dismissal', () => {
  const shifted = { blocks: many.map((block) => block + 1), held: 0, isDamaged: true };
  const record = resync(resync(start, { ...shifted, blocks: many }), shifted);
  assert.is(resync(withoutDoubt(record), shifted).doubt, null);
});

test('whatever an attempt sends is saved, or was dismissed, or is said to be unsaved', () => {
  const random = createRandom(1);
  const pool = Array.from({ length: 400 }, (_, block) => block);
  for (let round = 0; round < 100; round += 1) {
    const candidates = pool.slice(0, [4, 256, 270, 400][round % 4]);
    let record = start;
    let saved = new Set();
    let reported = new Set();
    let doubtful = [];
    for (let attempt = 0; attempt < 20; attempt += 1) {
      const percent = [10, 70, 100][random.below(3)];
      if (random.chance(2, 3)) doubtful = candidates.filter(() => random.chance(percent, 100));
      const found = holding(doubtful.slice(0, 256), {
        doubtfulBlocks: doubtful.length,
        isDamaged: random.chance(1, 9),
      });
      if (isRefused(record, found)) {
        record = resync(record, found);
        if (mustSave(record.copies[1])) record = save(record);
        saved = new Set([...saved, ...(orderOf(record)?.blocks ?? [])]);
        reported = new Set([...reported, ...found.blocks]);
      } else {
        // The attempt sends its blocks, and is interrupted before it reports.
        const isCovered = record.doubt
          ? record.doubt.exceedsLimit || doubtful.every((block) => saved.has(block))
          : doubtful.length <= 256 && doubtful.every((block) => reported.has(block));
        assert.ok(isCovered, `round ${round}, attempt ${attempt}`);
      }
      if (random.chance(1, 4)) [record, saved] = [withoutDoubt(record), new Set()];
    }
  }
});

test('warnings and damage never push out the saved blocks of each other', () => {
  const entriesOf = ({ doubt }, isDamaged) => doubt.saved.filter(({ isPassing = false }) => isPassing !== isDamaged);
  function afterTen(first, isDamaged) {
    let record = first;
    for (let more = 0; more < 10; more += 1) record = save(resync(afterCatchUp(record), { isDamaged }));
    return record;
  }
  for (const isDamaged of [false, true]) {
    const before = afterTen(start, isDamaged);
    const after = afterTen(before, !isDamaged);
    assert.equal(entriesOf(after, isDamaged), before.doubt.saved);
    assert.is(after.doubt.saved.length, 16);
  }
});

test('a copy that is overwritten before it has saved is not said to have saved', () => {
  const ordered = resync(start);
  const missed = withSavesMissed(ordered, ordered.copies);
  const [primary, target] = missed.copies;
  const { doubt, copies } = withSavedBlocks({
    ...missed,
    copies: [primary, { ...target, report: save(ordered).copies[1].report }],
  });
  assert.match(doubtText(doubt, copies), 'b could not save its version');
});

test('such a copy keeps what it had saved before, and saves the rest for a later doubt', () => {
  const saved = save(resync(start, { blocks: [1, 2], held: 2 }));
  const voted = withDoubt(saved, { cause: 'vote', suspects: ['a'], blocks: [3], holders: [saved.copies[1]] });
  const missed = withSavesMissed(voted, voted.copies);
  assert.match(
    doubtText(missed.doubt, missed.copies),
    'What b held in 2 blocks is saved on b in /doubt-1. It could not save 1 more.',
  );
  const later = save(resync(missed, { blocks: [3] }));
  assert.equal(
    later.doubt.saved.map(({ blocks, missed }) => [blocks, missed]),
    [
      [2, 1],
      [1, 0],
    ],
  );
});

test('undoing a salvage keeps a dismissal made meanwhile, unless a copy has yet to save', () => {
  function undone(record) {
    const salvaged = withoutDoubt({ ...record, copies: [record.copies[0]] });
    return undoSalvage(salvaged, setAside(record), 'its copy is missing');
  }
  const ordered = resync(start);
  assert.equal([undone(ordered).doubt, orderOf(undone(ordered))], [ordered.doubt, orderOf(ordered)]);
  assert.is(undone(save(ordered)).doubt, null);
});

test.run();
