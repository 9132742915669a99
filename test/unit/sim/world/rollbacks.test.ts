// When the check of replicated volumes forgives the loss of a synced write to rolled-back disks, or the spread of damage.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { recordKey } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { createReplicationCheck } from '../../../../sim/world/check/storage/replicated.ts';
import { timeReach } from '../../../../sim/world/reach.ts';
import { coldBlock, flushFile, newCopyFile } from '../../../../sim/world/ports/replicated/store.ts';
import { calmPlan, createScene } from '../../../scenario/world.ts';

/** Copies a, b and c sync a write to block 1, which the `victims` then lose. The rest describes c, some time later. */
function afterRollback(victims: string, { isShort = false, waitedMs = 60_000, reachableMs = 0, isGone = false }) {
  const verdicts: string[] = [];
  const files = { a: newCopyFile(1), b: newCopyFile(1), c: newCopyFile(1) };
  let nowMs = 0;
  const check = createReplicationCheck((oracle) => verdicts.push(oracle), {
    excuse: (name) => verdicts.push(name),
    fileOf: (_, { node }) => files[node],
    filesOf: () => Object.entries(files).map(([node, file]) => ({ node, file, isGone: isGone && node === 'c' })),
    reachableMs: () => reachableMs,
    nowMs: () => nowMs,
  });
  function store(nodes: string, block: number, value: number): void {
    for (const node of nodes) {
      files[node].blocks[block] = value;
      flushFile(files[node]);
    }
  }
  const copies = ['a', 'b'].map((node) => ({ node, id: node, role: 'member', inSync: true }));
  const record = { metadata: { name: 'v' }, phase: 'open', epoch: 2, primary: 'a', requiredCopies: 2, copies };
  const witness = check.witness('a', 'v', '1');
  store('abc', 0, 1);
  witness.mounted(files.a.blocks);
  store('abc', 1, witness.writes(1));
  witness.acknowledged(1, files.a.blocks[1]);
  witness.flushes()();

  const done = check.rollsBack(record, isShort);
  store(victims, 1, 0);
  for (const node of victims) files[node].isRolledBack = true;
  done();

  // The volume copies a to b, and opens without c.
  nowMs = waitedMs;
  check.overwrites('v', files.b, 1, 0);
  store('b', 1, 0);
  check.committed([
    { key: recordKey('v'), type: 'MODIFIED', object: record, previous: { ...record, phase: 'marking' } },
  ]);
  return verdicts[0];
}

const lost = 'synced-writes-survive';
for (const [what, victims, options, verdict] of [
  ['no copy is good', 'abc', { waitedMs: 1_000, reachableMs: 60_000 }, 'all-copies-rolled-back'],
  ['the good copy stays away', 'ab', {}, 'all-copies-rolled-back'],
  ['the good copy is destroyed', 'ab', { waitedMs: 1_000, isGone: true }, 'all-copies-rolled-back'],
  ['the good copy is within reach', 'ab', { reachableMs: 20_000 }, lost],
  ['the good copy is not awaited', 'ab', { waitedMs: 3_000 }, lost],
  ['a good copy is overwritten after a long rollback', 'a', {}, lost],
  ['the copy that would break a tie stays away', 'a', { isShort: true }, 'short-rollback'],
  ['the copy that would break a tie is within reach', 'a', { isShort: true, reachableMs: 20_000 }, lost],
  ['the copy that would break a tie is awaited too briefly', 'a', { isShort: true, waitedMs: 12_000 }, lost],
]) {
  test(`${what}: ${verdict}`, () => assert.is(afterRollback(victims, options), verdict));
}

/** The damage of copy a overwrites b. The options describe c, which has the good block. No record is at hand. */
function afterDamage({ key, waitedMs = 60_000, reachableMs = 0, behind = '', hasEntries = false, isSaved = false }) {
  const verdicts: string[] = [];
  const files = ['a', 'b', 'c'].map((node) => ({
    node,
    file: { ...newCopyFile(1), tick: { epoch: behind === node ? 1 : 2, count: 1 } },
    key: node === 'c' ? key : 'this epoch',
    isGone: false,
  }));
  for (const { node, file } of files) file.blocks[coldBlock] = node === 'a' ? -1 : 1;
  const check = createReplicationCheck((oracle) => verdicts.push(oracle), {
    filesOf: () => files,
    reachableMs: () => reachableMs,
    nowMs: () => waitedMs,
    excuse: (name) => verdicts.push(name),
  });
  check.damaged('v', coldBlock, true, hasEntries);
  check.overwrites('v', files[1].file, coldBlock, -1, isSaved);
  return verdicts;
}

for (const [what, options, isWrong] of [
  ['takes part', { key: 'this epoch' }, true],
  ['is left out although it is within reach', { reachableMs: 20_000 }, true],
  ['is awaited too briefly', { waitedMs: 12_000 }, true],
  ['stays away', { key: 'an earlier epoch' }, false],
  ['has missed an epoch', { key: 'this epoch', reachableMs: 20_000, behind: 'c' }, false],
  ['is ignored in a rebuild', { key: 'this epoch', behind: 'b' }, true],
  ['is absent from a rebuild', { waitedMs: 1_000, behind: 'b' }, false],
]) {
  test(`damage ${isWrong ? 'must not' : 'may'} spread if a second good copy ${what}`, () =>
    assert.equal(afterDamage(options), [isWrong ? 'good-copies-win' : 'damage-without-majority']));
}

test('without a second good copy, damage replaces a block that has an entry only if that is saved', () => {
  assert.equal(afterDamage({ hasEntries: true }), ['good-copies-win']);
  assert.equal(afterDamage({ hasEntries: true, isSaved: true }), ['damage-without-majority']);
});

test('a crash puts only its own node out of reach', () => {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  const reachableMs = timeReach(scene.world);
  const crash = { kind: 'crash', peers: [3], atMs: scene.world.heap.nowMs(), forMs: 60_000 };
  scene.world.plan.faults.push(crash);
  scene.strike(crash);
  scene.pass(20_000);
  assert.ok(reachableMs('peer-2') > 19_000);
  assert.equal(['peer-3', 'peer-4'].map(reachableMs), [0, null]);
});

test.run();
