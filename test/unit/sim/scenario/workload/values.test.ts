// What the ledger of values and the judge of a register conclude from a history.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { valueName, valuesIn } from '../../../../../sim/scenario/workload/history.ts';
import { Ledger } from '../../../../../sim/scenario/workload/ledger.ts';
import { judgeRegister } from '../../../../../sim/scenario/workload/register.ts';
import { ValueStories } from '../../../../../sim/scenario/workload/value-stories.ts';

function setUp(promises = {}) {
  const ledger = new Ledger({ views: 1, isImmediate: true, allowsRepeats: false, ...promises });
  const timing = (calledMs, returnedMs = calledMs + 1) => ({ client: 1, server: 'db', calledMs, returnedMs });
  return {
    ledger,
    add: (value, atMs, more) => ledger.noteAdd(ledger.send('k', value, atMs), { ...timing(atMs), ...more }),
    read: (values, atMs, more) => ledger.noteRead({ ...timing(atMs), key: 'k', view: 0, values: [...values], ...more }),
    found: () => [...ledger.evidence.keys(), ...[...ledger.owed].map(({ value }) => `owes ${value}`)],
  };
}

test('values are found in any format', () => {
  const [a, b] = [valueName(7), valueName(12_345)];
  assert.equal(valuesIn(`{"value":["${a}"]} <li>${b}</li>${a}${b} value12`), [a, b, a, b]);
});

test('a value is owed once it is acknowledged or seen, but not after an error', () => {
  const { add, read, found } = setUp();
  add('a', 0);
  add('b', 0, { error: 'timeout' });
  add('c', 0, { error: 'timeout' });
  read('b', 5);
  assert.equal(found(), ['owes a']);
  read('', 10);
  assert.equal(found(), ['owes a', 'owes b']);
});

test('a read is stale if it lacks a value that was due and that comes back', () => {
  for (const isImmediate of [true, false]) {
    const { add, read, found } = setUp({ isImmediate });
    add('a', 0);
    read('', 5);
    read('a', 10);
    assert.equal(found(), isImmediate ? ['stale'] : []);
  }
});

test('a slow read from before a loss does not bring the value back', () => {
  const { add, read, found } = setUp();
  add('a', 0);
  read('', 5);
  read('a', 2, { returnedMs: 20 });
  assert.equal(found(), ['owes a']);
});

test('repeats count unless they are allowed, and so do the values of other keys', () => {
  for (const allowsRepeats of [true, false]) {
    const { add, read, found } = setUp({ allowsRepeats });
    add('a', 0);
    read('aa', 5);
    read('a', 10, { key: 'other' });
    assert.equal(found(), allowsRepeats ? ['foreign'] : ['doubled', 'foreign']);
  }
});

test('what one view shows is owed to the others', () => {
  const { add, read, found } = setUp({ views: 2, isImmediate: false });
  add('a', 0, { error: 'status 500' });
  read('a', 5);
  assert.equal(found(), ['owes a']);
  read('a', 10, { view: 1 });
  assert.equal(found(), []);
});

test('a value that a younger one has passed is no backlog, and its story tells when that showed', () => {
  const { ledger, add, read } = setUp({ isImmediate: false });
  for (const [index, value] of ['a', 'b', 'c'].entries()) add(value, 2 * index);
  read('b', 10);
  read('bc', 20);
  assert.equal(ledger.backlog(), []);
  const { summary, atMs, story } = new ValueStories(['']).ofAbsent('lost', [...ledger.owed]);
  assert.equal([summary, atMs], ['a was acknowledged, but no read ever showed it', 11]);
  assert.equal(
    story.map(({ text }) => text),
    [
      'client 1 sends a for k',
      'db acknowledges it',
      'client 1 reads k from db, and gets other values, but not this one',
      'client 1 reads k from db, and still does not see it',
    ],
  );
});

/** Calls that overlap, of which each takes effect at one moment. One that fails may do so later, or never. */
function drawCalls(random, count) {
  return Array.from({ length: count }, (_, index) => {
    const calledMs = random.below(100);
    const returnedMs = calledMs + random.between(1, 30);
    const isRead = random.chance(1, 2);
    const error = !isRead && random.chance(1, 4) ? 'timeout' : undefined;
    const effectMs = random.between(calledMs, returnedMs + (error ? 200 : 0));
    return { client: index, calledMs, returnedMs, effectMs, isRead, error, value: `v${index}` };
  });
}

test('a sound set draws no complaint, however its calls overlap or fail', () => {
  for (let seed = 0; seed < 500; seed += 1) {
    const calls = drawCalls(createRandom(seed), 20);
    const last = { client: 0, calledMs: 999, returnedMs: 1_000, effectMs: 999, isRead: true };
    const { ledger, found } = setUp();
    const entries = new Map(calls.map((call) => [call, call.isRead || ledger.send('k', call.value, call.calledMs)]));
    for (const call of [...calls, last].sort((a, b) => a.returnedMs - b.returnedMs)) {
      const values = calls.filter((each) => !each.isRead && each.effectMs <= call.effectMs).map(({ value }) => value);
      if (call.isRead) ledger.noteRead({ ...call, key: 'k', view: 0, values });
      else ledger.noteAdd(entries.get(call), call);
    }
    assert.equal(found(), [], `seed ${seed}`);
  }
});

test('a sound register is linearizable, however its calls overlap or fail', () => {
  for (let seed = 0; seed < 200; seed += 1) {
    let held = '';
    const inOrder = drawCalls(createRandom(seed), 12).sort((a, b) => a.effectMs - b.effectMs);
    const calls = inOrder.map((call) => {
      if (!call.isRead) held = call.value;
      return { ...call, kind: call.isRead ? 'read' : 'write', value: held };
    });
    assert.is(judgeRegister('k', calls), 'linearizable', `seed ${seed}`);
  }
});

test('a register that goes back names the read that no order explains', () => {
  const calls = ['write a', 'write b', 'read a'].map((text, index) => {
    const [kind, value] = text.split(' ');
    return { kind, value, client: index + 1, server: 'db', calledMs: 10 * index, returnedMs: 10 * index + 2 };
  });
  const { summary, atMs, story } = judgeRegister('k', calls);
  assert.equal(
    [summary, atMs, story.length],
    ['no order of the calls on k explains that client 3 reads a from db', 22, 3],
  );
});

test.run();
