// Single reviews of a replicated volume's record, for what takes too long in a simulation or can't happen in one.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { reviewVolume } from '../../../../../actors/leader/controllers/volume/replicated/machine.ts';
import { absorbReports } from '../../../../../actors/leader/controllers/volume/replicated/reports.ts';
import { withComparison } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { lostBlocks } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';

const store = (run, lastMark) => ({ run, address: { host: '10.0.0.1', port: 10_809 }, lastMark });
const report = {
  store: store('r', 5),
  problem: null,
  serving: 'e3',
  marks: [5],
  hashed: null,
  outgrown: null,
  transfers: [],
  compared: [],
};
const member = (node, reported = {}) => ({
  node,
  id: node,
  inSync: true,
  role: 'member',
  session: { export: 'e3', resync: 'none', pass: 0 },
  run: 'r',
  restarted: false,
  base: 5,
  lastMark: 5,
  caughtUp: null,
  fault: null,
  report: { ...report, ...reported },
});
const stale = (node) => ({ ...member(node), inSync: false, role: 'idle', session: null });
const recordWith = (...copies) => ({
  metadata: { name: 'v' },
  sizeBytes: 100,
  formattedBytes: 100,
  wantedCopies: 3,
  requiredCopies: 2,
  epoch: 3,
  key: 'k',
  phase: 'open',
  primary: 'a',
  mark: 5,
  checkpoint: 5,
  identical: false,
  serial: 9,
  copies,
  attachment: null,
  retired: [],
  comparison: null,
});

function review(record, { down = [], waitedMs = 0, ...facts } = {}) {
  const node = (name) => ({
    name,
    presence: down.includes(name) ? 'down' : 'up',
    isHandingOver: false,
    zone: '',
    engine: 'present',
    freeBytes: () => 1_000,
    cutFrom: [],
  });
  return reviewVolume(record, {
    redundancy: { copies: 3, minCopies: 2 },
    writeThrough: 'never',
    requestedBytes: 100,
    isDeleted: false,
    users: [],
    selectedNode: null,
    node,
    candidates: () => ['a', 'b', 'c', 'd'].map(node),
    isLeased: () => false,
    rebuildsOn: () => 0,
    hasWaited: (_, ms) => waitedMs >= ms,
    reviewAfter() {},
    newKey: () => 'next',
    suffix: () => 'x',
    ...facts,
  });
}

const nodes = (copies) => copies.map(({ node }) => node).join('');
const inSync = ({ copies }) => nodes(copies.filter((copy) => copy.inSync));

test('an absent copy is rebuilt after five minutes, and retired only once its replacement is in sync', () => {
  const record = recordWith(member('a'), member('b'), stale('c')),
    down = ['c'];
  assert.is(nodes(review(record, { down, waitedMs: 299_000 }).copies), 'abc');
  const next = review(record, { down, waitedMs: 300_000 });
  assert.equal([nodes(next.copies), inSync(next), next.retired], ['abcd', 'ab', []]);
  const done = review(recordWith(member('a'), member('b'), stale('c'), member('d')), { down, waitedMs: 300_000 });
  assert.equal([nodes(done.copies), nodes(done.retired)], ['abd', 'c']);
});

test('an unmounted volume that loses too many copies for writes waits for them', () => {
  const record = { ...recordWith(member('a'), member('b'), member('c')), keepsDoubts: true };
  const next = review(record, { down: ['b', 'c'], hasWaited: (label) => label.endsWith(' away') });
  assert.equal([next.phase, next.epoch, inSync(next)], ['open', 3, 'abc']);
});

const away = (node) => ({ ...stale(node), inSync: true });
const finished = (node) => ({ ...stale(node), role: 'learner', base: null, caughtUp: 'e3-9-3' });
const blockedWith = (...copies) => ({ ...recordWith(...copies), phase: 'blocked', keepsDoubts: true });
const withoutFile = (node) => ({
  ...away(node),
  report: { ...report, store: null, problem: { message: 'its file is missing', missing: true } },
});

test('an in-sync copy that returns with doubtful blocks votes before the epoch opens', () => {
  function after(toSave) {
    const record = { ...blockedWith(member('a'), { ...away('b'), toSave }, finished('d')), identical: true };
    const next = review(record);
    return [next.phase, nodes(next.copies.filter(({ role }) => role === 'member')), next.vote];
  }
  assert.equal(after(null), ['fencing', 'abd', null]);
  const vote = { blocks: null, isFinal: false };
  assert.equal(after({ name: 'doubt-1', blocks: [5], isDone: false }), ['fencing', 'abd', vote]);
});

test("a survivor's unreadable block counts as lost once the other copies' files are missing", () => {
  const survivor = { ...member('a'), unreadable: [5] };
  assert.equal(lostBlocks(blockedWith(survivor, away('b'), withoutFile('c'))), []);
  assert.equal(lostBlocks(blockedWith(survivor, withoutFile('b'), withoutFile('c'))), [5]);
});

test('a copy that has often failed is replaced while it is out of sync, but not once it works again', () => {
  const fault = { message: 'its disk has failed', count: 9, waiting: false };
  const withThird = (copy) => review(recordWith(member('a'), member('b'), { ...copy, fault }));
  assert.is(nodes(withThird(stale('c')).copies), 'abcd');
  const { copies, retired } = withThird(member('c'));
  assert.equal([nodes(copies), retired], ['abc', []]);
});

test("nodes that join don't raise a new volume's minimum above the copies of the epoch that is opening", () => {
  const alone = { ...recordWith(member('a')), checkpoint: 0, requiredCopies: 1 };
  const opened = review({ ...alone, phase: 'marking' });
  assert.equal([opened.phase, inSync(opened), opened.requiredCopies], ['open', 'a', 1]);
  assert.is(review({ ...alone, phase: 'blocked' }).requiredCopies, 2);
});

test('a stale copy is never promoted, however long the others are away', () => {
  const next = review(
    { ...recordWith(member('a'), member('b'), stale('c')), phase: 'fencing' },
    { down: ['a', 'b'], waitedMs: Infinity },
  );
  assert.equal([next.phase, next.primary, nodes(next.copies), inSync(next)], ['blocked', null, 'abc', 'ab']);
});

test('a copy whose disk was rolled back is out of sync', () => {
  const next = review(recordWith(member('a', { store: store('s', 2), marks: [] }), member('b'), member('c')));
  assert.equal([next.primary, inSync(next)], ['b', 'bc']);
});

test('under a record from an older backup, only the copy with the latest mark is in sync', () => {
  const reported = (lastMark) => ({ store: store('s', lastMark), marks: [] });
  const next = review(recordWith(member('a', reported(5)), member('b', reported(40)), member('c', reported(20))));
  assert.equal([next.primary, inSync(next)], ['b', 'b']);
  assert.is(inSync(review(next)), 'b');
});

/** It needs no new epoch to catch up with this release. */
const currentRecord = () => ({
  ...recordWith(member('a'), member('b'), member('c')),
  openedEpoch: 3,
  repairsBlocks: true,
  tables: 't',
});

test('a comparison starts at a new checkpoint and reports each copy', () => {
  const asked = review(withComparison(currentRecord(), 'q'));
  assert.equal([asked.phase, asked.mark], ['checkpointing', 6]);
  const reporting = (record, change) => ({
    ...record,
    copies: record.copies.map((copy) => ({ ...copy, report: { ...copy.report, ...change } })),
  });
  const running = review(reporting(asked, { marks: [5, 6] }));
  assert.equal([running.phase, running.comparison.state], ['open', 'running']);
  const results = [
    { node: 'b', differingBytes: 0, skippedBytes: 0 },
    { node: 'c', differingBytes: 64, skippedBytes: 0 },
  ];
  const { comparison } = review(
    reporting(running, { compared: results.map((result) => ({ ...result, id: 'q/6', failure: null })) }),
  );
  assert.equal([comparison.state, comparison.results], ['done', results]);
});

test('a scrub starts when it is due, unless another one reads from the same node', () => {
  const record = { ...currentRecord(), scrubAtMs: 1_000 };
  const reviewAt = (wallMs, busy) => review(record, { wallMs, isScrubbing: (node) => node === busy });
  assert.is(reviewAt(999).comparison, null, 'it is not due yet');
  assert.is(reviewAt(1_000, 'b').comparison, null, 'b is busy');
  assert.is(reviewAt(1_000, 'd').comparison.origin, 'scrub');
});

test('a volume of an earlier release gets ticks with a new epoch', () => {
  const record = recordWith(member('a'), member('b'), member('c'));
  const { epoch, openedEpoch } = review(record);
  assert.equal({ epoch, openedEpoch }, { epoch: 4, openedEpoch: 0 });
});

test('one tick less is what a power cut leaves, and two are a rollback', () => {
  const restarted = (node, count) =>
    member(node, { store: { ...store('s', 5), tick: { epoch: 3, count } }, marks: [] });
  const record = { ...recordWith(restarted('a', 7), restarted('b', 8), restarted('c', 9)), openedEpoch: 3 };
  assert.is(inSync(review(record)), 'bc');
});

/** An epoch with these members in the given phase. None of them has taken the mark that it was last asked for. */
const epochIn = (phase, ...copies) => ({
  ...recordWith(...copies),
  phase,
  mark: phase === 'marking' || phase === 'checkpointing' ? 6 : 5,
  vote: phase === 'comparing' ? { blocks: null, isFinal: false } : null,
});
const idle = (node) => ({ ...member(node), role: 'idle', session: null });
const failing = (node) => member(node, { problem: { missing: false, message: 'input/output error' } });
const epochOf = ({ phase, epoch, primary, copies }) => ({
  phase,
  epoch,
  primary,
  members: nodes(copies.filter(({ role }) => role === 'member')),
});

for (const phase of ['blocked', 'fencing', 'comparing', 'syncing', 'marking', 'open', 'checkpointing']) {
  // A blocked epoch has only its primary as a member.
  const other = phase === 'blocked' ? idle : member;

  test(`${phase}: deleting a volume retires its copies and drops its key`, () => {
    const next = review(epochIn(phase, member('a'), other('b'), other('c')), { isDeleted: true });
    assert.equal([next.phase, next.copies, nodes(next.retired), next.key], ['deleted', [], 'abc', '']);
  });

  test(`${phase}: when the primary fails, the other copies start a new epoch`, () => {
    const next = review(epochIn(phase, failing('a'), other('b'), other('c')));
    assert.equal(epochOf(next), { phase: 'fencing', epoch: 4, primary: 'b', members: 'bc' });
    assert.is(next.key, 'next');
  });

  test(`${phase}: when a failure leaves too few copies, writes wait and no copy leaves the in-sync set`, () => {
    const next = review(epochIn(phase, failing('a'), other('b'), stale('c')));
    assert.equal(epochOf(next), { phase: 'blocked', epoch: 4, primary: 'b', members: 'b' });
    assert.is(inSync(next), 'ab');
  });
}

for (const phase of ['open', 'checkpointing']) {
  test(`${phase}: a member whose node is down leaves the write set`, () => {
    const next = review(epochIn(phase, member('a'), member('b'), member('c')), { down: ['c'] });
    assert.equal(epochOf(next), { phase: 'fencing', epoch: 4, primary: 'a', members: 'ab' });
  });

  test(`${phase}: a primary whose node is down is replaced at the cost of writes only if a copy can learn from its successor`, () => {
    const record = epochIn(phase, member('a'), member('b'), stale('c'));
    assert.equal(epochOf(review(record, { down: ['a', 'c'] })), epochOf(record));
    assert.equal(epochOf(review(record, { down: ['a'] })), { phase: 'blocked', epoch: 4, primary: 'b', members: 'b' });
  });
}

test('a blocked volume takes the first in-sync copy that returns as its primary, and starts an epoch with the second', () => {
  const record = { ...epochIn('blocked', idle('a'), idle('b'), idle('c')), primary: null };
  const first = review(record, { down: ['a', 'c'] });
  assert.equal(epochOf(first), { phase: 'blocked', epoch: 4, primary: 'b', members: 'b' });
  assert.equal(epochOf(review(first, { down: ['a'] })), { phase: 'fencing', epoch: 5, primary: 'b', members: 'bc' });
});

test('an in-sync copy that returns during a vote gets to take part in it', () => {
  const record = epochIn('comparing', member('a'), member('b'), idle('c'));
  assert.equal(epochOf(review(record, { down: ['c'] })), epochOf(record));
  assert.equal(epochOf(review(record)), { phase: 'fencing', epoch: 4, primary: 'a', members: 'abc' });
});

test('when a vote finds no majority, it is repeated and the primary wins', () => {
  const verdict = { outvoted: [], undecidedBytes: 4_096, blocks: [], savedIn: '/saved' };
  const voted = (id) => member('a', { finding: { id, verdict, failure: null } });
  const tied = review(epochIn('comparing', voted('e3/first'), member('b'), stale('c')));
  assert.equal([tied.phase, tied.vote.isFinal], ['comparing', true]);
  const decided = review({ ...tied, copies: tied.copies.with(0, voted('e3/final')) });
  assert.equal([decided.phase, decided.vote], ['syncing', null]);
  assert.match(decided.overruled, 'so that on a won');
});

test('damage on both copies that is too much for one vote is repaired in batches', () => {
  const blocks = [...Array(65).keys()];
  const verdict = { outvoted: ['a', 'b'], undecidedBytes: 0, blocks, savedIn: null, isDecidedByEntries: true };
  const compared = [{ id: 'c/5', node: 'b', failure: null }];
  const found = (id) => ({ compared, finding: { id, verdict, failure: null } });
  const comparison = { id: 'c', since: 5, state: 'running' };
  const record = { ...recordWith(member('a', found('c/5')), member('b')), tables: 't', wantedCopies: 2, comparison };
  const started = review(record, { redundancy: { copies: 2, minCopies: 1 } });
  assert.equal(started.vote.blocks, blocks);
  const primary = { ...started.copies[0], report: { ...report, ...found('e4/first') } };
  const voted = review({ ...started, phase: 'comparing', copies: started.copies.with(0, primary) });
  assert.equal([voted.phase, voted.damagedBlocks, voted.copies[1].suspect], ['syncing', [], 'damaged']);
});

test("a complaint about a copy's port ends when a store restarts or either node is down, but its back-off stays", () => {
  const fault = { message: 'node a gets no answer from it', isUnreachable: true, count: 2, waiting: true };
  function faultAfter(run, down) {
    const node = (name) => ({ presence: name === down ? 'down' : 'up' });
    const record = recordWith(member('a', { store: store(run, 5) }), { ...stale('b'), fault });
    return absorbReports(record, { hasWaited: () => false, node }).copies[1].fault;
  }
  assert.equal(faultAfter('r', 'c'), fault);
  for (const down of ['a', 'b']) assert.equal(faultAfter('r', down), faultAfter('next'));
  assert.equal(faultAfter('next'), { ...fault, isUnreachable: false, message: 'it was out of reach before a restart' });
});

test('a copy that has failed before gets one try at breaking a tie, before the primary wins', () => {
  const verdict = { outvoted: [], undecidedBytes: 64, blocks: [] };
  const fault = { message: 'the store does not answer', count: 3, waiting: false };
  const copies = [
    member('a', { finding: { id: 'e3/first', verdict, failure: null } }),
    member('b'),
    { ...stale('c'), inSync: true, fault },
  ].map((copy) => ({ ...copy, base: null }));
  const vote = { blocks: null, isFinal: false };
  const tied = { ...recordWith(...copies), phase: 'comparing', openedEpoch: 2, vote };
  const facts = { waitedMs: 60_000 };
  const runoff = review(tied, facts);
  assert.equal([runoff.phase, runoff.copies[2].role, runoff.vote.isFinal], ['fencing', 'member', false]);

  const failedAgain = review(runoff, { down: ['c'] });
  assert.equal([failedAgain.epoch, failedAgain.copies[2].role], [5, 'idle']);
  const last = review({ ...tied, vote: failedAgain.vote }, facts);
  assert.equal([last.phase, last.vote.isFinal], ['comparing', true]);
});

const fewer = (copies) => ({ redundancy: { copies, minCopies: 1 } });
const repairing = (...copies) => ({ ...recordWith(...copies), openedEpoch: 3, repairsBlocks: true });
const members = ({ copies }) => nodes(copies.filter(({ role }) => role === 'member'));

test('a stale copy is not deleted while no current one can read a block', () => {
  const retiredBeside = (unreadable) =>
    nodes(review(repairing({ ...member('a'), unreadable }, stale('b')), { ...fewer(1), down: ['b'] }).retired);
  assert.equal([retiredBeside([7]), retiredBeside([])], ['', 'b']);
});

test('a surplus copy repairs the others before it leaves, and one that fails reads leaves first', () => {
  const spoiled = review(repairing({ ...member('a'), unreadable: [7] }, { ...member('b'), unreadable: [8] }), fewer(1));
  assert.equal([members(spoiled), spoiled.vote?.blocks], ['ab', [7, 8]]);
  assert.is(members(review(repairing(member('a', { hasReadError: true }), member('b')), fewer(1))), 'b');
});

test.run();
