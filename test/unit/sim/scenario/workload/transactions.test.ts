// The check of transactions, on the textbook anomalies and against a judge that tries every order.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { isolationLevels } from '../../../../../sim/scenario/file/workload-schema.ts';
import { findViolation } from '../../../../../sim/scenario/workload/transactions.ts';

/** `x+1` adds 1 to x, and `x=12` reads x as [1, 2]. A last word names another outcome. They all overlap in time. */
const historyOf = (...texts) =>
  texts.map((text, index) => ({
    name: `T${index + 1}`,
    steps: [...text.matchAll(/(\w)([+=])(\d*)/g)].map(([, key, sign, digits]) =>
      sign === '+' ? { kind: 'add', key, value: digits } : { kind: 'read', key, values: [...digits] },
    ),
    outcome: /aborted|unknown/.exec(text)?.[0] ?? 'committed',
    calledMs: 0,
    returnedMs: 1,
  }));

const anomalies = [
  ['read-committed', /^write cycle \(G0\): T1 → T2 → T1/, 'x+1 y+2', 'x+3 y+4', 'x=13 y=42'],
  ['read-committed', /^aborted read \(G1a\)/, 'x+1 aborted', 'x=1'],
  ['read-committed', /^intermediate read \(G1b\)/, 'x+1 x+2', 'x=1'],
  ['read-committed', /^circular information flow \(G1c\)/, 'x+1 y=2', 'y+2 x=1'],
  ['read-committed', /lists of x that diverge/, 'x+1', 'x+2', 'x=1', 'x=2'],
  ['read-committed', /read 1 in x twice/, 'x+1', 'x=11'],
  ['read-committed', /where nobody had added it/, 'x+1', 'y=1'],
  ['read-committed', /without its own 1/, 'x+1 x='],
  ['snapshot', /^lost update \(G-single\)/, 'x= x+1', 'x+2', 'x=21'],
  ['snapshot', /^read skew \(G-single\)/, 'x+1 y+2', 'x= y=2'],
  ['snapshot', /^read skew/, 'x+1 y+2 unknown', 'x= y=2'],
  ['snapshot', /^long fork \(G-nonadjacent\)/, 'x+1', 'y+2', 'x=1 y=', 'x= y=2'],
  ['serializable', /^write skew \(G2-item\)/, 'x= y+1', 'y= x+2'],
];

test('each anomaly is refused from its level on, and allowed below', () => {
  for (const [weakest, summary, ...texts] of anomalies) {
    for (const [index, level] of isolationLevels.entries()) {
      const violation = findViolation(historyOf(...texts), level);
      if (index < isolationLevels.indexOf(weakest)) assert.is(violation, undefined, `${texts} at ${level}`);
      else assert.match(violation?.summary ?? 'none', summary, `${texts} at ${level}: ${violation?.summary}`);
    }
  }
});

test('only strict serializability minds a read that misses an earlier commit', () => {
  const [writer, reader] = historyOf('x+1', 'x=');
  const later = { ...reader, calledMs: 2, returnedMs: 3 };
  assert.is(findViolation([writer, later], 'serializable'), undefined);
  assert.equal(findViolation([writer, later], 'strict-serializable').reasons.toSorted(), [
    'T1 had committed before T2 began',
    'T2 read x without 1, which T1 added',
  ]);
  assert.is(findViolation([{ ...writer, outcome: 'unknown' }, later], 'strict-serializable'), undefined);
});

test('of several cycles, a shortest one is reported', () => {
  const history = historyOf('a= b+1', 'b= c+2', 'c= a+3', 'x= y+4', 'y= x+5');
  assert.is(findViolation(history, 'serializable').summary, 'write skew (G2-item): T4 → T5 → T4');
});

const keys = ['x', 'y'];
const addsTo = ({ steps }, key) => steps.flatMap((step) => (step.kind === 'add' && step.key === key ? step.value : []));

/** Interleaves a few transactions on a store that is sloppy in drawn ways. A last one may read everything. */
function drawHistory(random, hasLastRead) {
  const versions = [Object.fromEntries(keys.map((key) => [key, []]))];
  const [isStale, rereads, checksWrites, garbles] = [3, 3, 2, 3].map((odds) => random.chance(1, odds));
  const drawVersion = () => (isStale ? random.below(versions.length) : versions.length - 1);
  const all = Array.from({ length: random.between(2, 4) }, (_, index) => ({ name: `T${index}`, steps: [] }));
  const sizes = new Map(all.map((each) => [each, random.between(1, 3)]));
  let now = 0;

  function end(transaction) {
    const written = keys.filter((key) => addsTo(transaction, key).length > 0);
    const hasConflict = written.some((key) => versions[transaction.version][key] !== versions.at(-1)[key]);
    const commits = !(checksWrites && hasConflict) && random.chance(9, 10);
    const changes = written.map((key) => [key, [...versions.at(-1)[key], ...addsTo(transaction, key)]]);
    if (commits) versions.push({ ...versions.at(-1), ...Object.fromEntries(changes) });
    const known = commits ? 'committed' : 'aborted';
    Object.assign(transaction, { returnedMs: now, outcome: random.chance(1, 8) ? 'unknown' : known });
  }

  function read(transaction, key) {
    if (rereads) transaction.version = drawVersion();
    const values = [...versions[transaction.version][key], ...addsTo(transaction, key)];
    const stray = all.flatMap((each) => addsTo(each, keys[random.below(keys.length)])).slice(0, random.below(2));
    if (garbles && random.chance(1, 3)) values.splice(random.below(values.length + 1), random.below(2), ...stray);
    return { kind: 'read', key, values };
  }

  for (let open = all; open.length > 0; open = open.filter(({ outcome }) => outcome === undefined)) {
    const transaction = open[random.below(open.length)];
    const key = keys[random.below(keys.length)];
    now += 1;
    transaction.calledMs ??= now;
    transaction.version ??= drawVersion();
    if (transaction.steps.length === sizes.get(transaction)) end(transaction);
    else transaction.steps.push(random.chance(1, 2) ? { kind: 'add', key, value: `${now}` } : read(transaction, key));
  }
  const steps = keys.map((key) => ({ kind: 'read', key, values: versions.at(-1)[key] }));
  const last = { name: 'last', steps, outcome: 'committed', calledMs: now + 1, returnedMs: now + 2 };
  return hasLastRead ? [...all, last] : all;
}

/** Whether the transaction can commit next. `states` has the store after each commit so far, as text. */
function canFollow(transaction, states, level) {
  function fitsIn(state, step, index) {
    const own = addsTo({ steps: transaction.steps.slice(0, index) }, step.key);
    return step.kind === 'add' || step.values.join() === [...state[step.key], ...own].join();
  }
  const { steps } = transaction;
  if (level === 'read-committed')
    return steps.every((step, index) => states.some((state) => fitsIn(state, step, index)));
  const isUnchanged = (state) =>
    steps.every(({ kind, key }) => kind === 'read' || state[key].length === states.at(-1)[key].length);
  const snapshots = level === 'snapshot' ? states.filter(isUnchanged) : states.slice(-1);
  return snapshots.some((state) => steps.every((step, index) => fitsIn(state, step, index)));
}

/** The definitions of the levels, without any graph: it tries every order of commits, and every outcome that is open. */
function hasOrder(left, level, states = [Object.fromEntries(keys.map((key) => [key, []]))]) {
  const due = left.filter(({ outcome }) => outcome === 'committed');
  if (due.length === 0) return true;
  return left.some((next) => {
    if (next.outcome === 'aborted' || !canFollow(next, states, level)) return false;
    if (level === 'strict-serializable' && due.some(({ returnedMs }) => returnedMs < next.calledMs)) return false;
    const state = Object.fromEntries(keys.map((key) => [key, [...states.at(-1)[key], ...addsTo(next, key)]]));
    return hasOrder(left.toSpliced(left.indexOf(next), 1), level, [...states, state]);
  });
}

for (const level of isolationLevels) {
  test(`${level}: the check agrees with an exhaustive judge on 10,000 histories`, () => {
    const random = createRandom(isolationLevels.indexOf(level));
    let refused = 0;
    for (let count = 0; count < 10_000; count += 1) {
      const history = drawHistory(random, level === 'snapshot' || count % 2 === 0);
      const isAllowed = hasOrder(history, level);
      refused += Number(!isAllowed);
      if (isAllowed !== (findViolation(history, level) === undefined))
        assert.unreachable(`the judge says ${isAllowed} of ${JSON.stringify(history)}`);
    }
    assert.ok(refused > 300 && refused < 7_000, `${refused} were refused`);
  });
}

// Without a last read, the order of some writes is unknown, and a violation of snapshot isolation may hide in it.
test('snapshot: a history without a last read is refused only if no order explains it', () => {
  const random = createRandom(9);
  for (let count = 0; count < 3_000; count += 1) {
    const history = drawHistory(random, false);
    if (findViolation(history, 'snapshot') !== undefined) assert.not(hasOrder(history, 'snapshot'));
  }
});

test.run();
