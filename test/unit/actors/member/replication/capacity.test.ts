// The state's size and limit: what is measured, what the history keeps, and what a full cluster still takes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keepStateLimit } from '../../../../../actors/member/replication/state-limit.ts';
import { memoryProblems } from '../../../../../actors/member/status/memory/memory-problems.ts';
import { growthOf, sizeOf } from '../../../../../cluster/objects/values/size.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { budgetInNonce, levelsInNonce, nonceWithLevels, thisRelease } from '../../../../../cluster/release.ts';
import {
  capacityOf,
  memoryBudgetKey,
  nextLimit,
  stateBytes,
  stateLimit,
  tooSmallToJoin,
} from '../../../../../cluster/state/capacity.ts';
import { findPagedList, keepPagedList, trimPagedLists } from '../../../../../cluster/state/paged-lists.ts';
import { decodeState, encodeState } from '../../../../../cluster/state/snapshot.ts';
import { contentsOf } from '../../../../../cluster/state/state.ts';
import { changesSince, keepChanges, oldestWatchable } from '../../../../../cluster/state/watch.ts';
import { create, createFullLeader, createLeader, mebibyte, secret, text } from './gated-leader.ts';

test('the growth between any two values is the difference of their sizes, which are close to their JSON', () => {
  const random = createRandom(7);
  const pick = (items) => items[random.below(items.length)];
  const scalars = [null, true, 0, 1.5, '', 'a', text(100), 'é"\n'.repeat(30)];
  function draw(depth, like) {
    if (like !== undefined && random.chance(1, 3)) return like;
    if (depth === 0 || random.chance(1, 5)) return pick(scalars);
    const names = ['0', 'a', 'length', '__proto__', 'constructor'].filter(() => random.chance(1, 2));
    if (random.chance(1, 3)) return names.map((_, at) => draw(depth - 1, Array.isArray(like) ? like[at] : undefined));
    const old = (name) => (Object.hasOwn(like ?? {}, name) ? like[name] : undefined);
    return Object.fromEntries(names.map((name) => [name, draw(depth - 1, old(name))]));
  }
  for (let n = 0; n < 3_000; n++) {
    const before = { value: draw(3) };
    const after = { value: draw(3, before.value) };
    const json = JSON.stringify(after);
    assert.is(growthOf(before, after), sizeOf(after) - sizeOf(before), `from ${JSON.stringify(before)} to ${json}`);
    assert.ok(sizeOf(after) >= Buffer.byteLength(json), `${json} is measured too small`);
  }
});

test('the size follows every write, and a snapshot gives the same', () => {
  const leader = createLeader();
  const empty = stateBytes(leader.state);
  leader.write(secret('one', 5_000), secret('two', 7_000, 'b'));
  leader.write(leader.update('core/secrets/a/one', { data: text(100), more: [1, { a: 2 }] }));
  const { usage } = contentsOf(decodeState(encodeState(leader.state)));
  assert.is(stateBytes(leader.state), usage.bytes);
  assert.equal(contentsOf(leader.state).usage.parts.values(), usage.parts.values());
  leader.write({ op: 'delete', key: 'core/secrets/a/one' }, { op: 'delete', key: 'core/secrets/b/two' });
  assert.is(stateBytes(leader.state), empty);
});

test('the history and paged lists are bounded by what was replaced, so small edits of a large object cost little', () => {
  const leader = createLeader();
  const { state } = leader;
  const key = 'core/secrets/a/hot';
  keepChanges(state, 20_000, 100_000);
  leader.write(secret('hot', 10_000));
  keepPagedList(state, { prefix: 'p', revision: 1, after: '', objects: Array.from({ length: 5_000 }) });
  for (let n = 0; n < 100; n++) leader.write(leader.update(key, { n }));
  trimPagedLists(state);
  assert.is(oldestWatchable(state), 0, 'small edits expired the history');
  assert.ok(findPagedList(state, 'p', 1, ''), 'small edits dropped the list');
  for (let n = 1; n <= 100; n++) {
    leader.write(leader.update(key, { data: text(10_000, n) }));
    const kept = changesSince(state, oldestWatchable(state)).filter(
      (change) => change.object.data !== change.previous?.data,
    );
    assert.ok(kept.length <= 10 && kept.length >= Math.min(n, 7), `${kept.length} versions are kept after ${n}`);
  }
  trimPagedLists(state);
  assert.is(findPagedList(state, 'p', 1, ''), undefined);
});

test('a full cluster refuses growth, and takes what heals it', () => {
  const leader = createFullLeader();
  const byController = { fence: 1 };
  const byClient = { account: 'alice' };
  const podOf = (owner) =>
    create(
      `core/pods/a/of-${owner}`,
      { spec: {} },
      { ownerReferences: [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: owner, uid: owner, controller: true }] },
    );
  const running = 'core/pods/a/running';
  for (const [what, answer, op, more] of [
    ['a Secret', 'refused', () => secret('new', 10), byClient],
    [
      'a bare pod, as the pods did not fill the cluster',
      'taken',
      () => create('core/pods/a/bare', { spec: {} }),
      byClient,
    ],
    ['a Job of a CronJob', 'taken', () => create('batch/jobs/a/next'), byController],
    ['a pod of a runaway workload', 'refused', () => podOf('typo'), byController],
    ['a large edit', 'refused', () => leader.update(running, { more: text(10_000) }), byClient],
    ['a replacement pod', 'taken', () => podOf('web'), byController],
    ['a status', 'taken', () => leader.update(running, { status: { message: text(5_000) } })],
    ['a small edit', 'taken', () => leader.update(running, { more: 'x' }), byClient],
    [
      'a rewrite of the same size',
      'taken',
      () => leader.update('core/secrets/a/big', { data: text(mebibyte, 1) }),
      byClient,
    ],
    ['a Node', 'taken', () => create('core/nodes//new')],
    ['a Lease', 'taken', () => create('coordination.k8s.io/leases/a/new')],
    ['a volume record', 'taken', () => create('_shoal/replicatedvolumes//new')],
    ['a certificate', 'taken', () => secret('tls', 5_000), byController],
    ['a create that fails for another reason', 'taken', () => secret('big', 10), byClient],
  ]) {
    assert.is(leader.offer(op(), more), answer, what);
  }
  assert.is(leader.offer({ op: 'delete', key: 'core/secrets/a/big' }), 'taken');
  assert.is(leader.offer(secret('new', 900_000)), 'taken', 'there is no room after a deletion');
});

test('the reserve ends too, with room left for statuses, and then for deletions', () => {
  const leader = createFullLeader();
  const key = 'core/pods/a/running';
  let leases = 0;
  const nextLease = () => create(`coordination.k8s.io/leases/a/l${leases}`, { spec: text(1_000) });
  while (leader.offer(nextLease(), { account: `client-${leases}` }) === 'taken') leases += 1;
  let bytes = 2_000;
  while (leader.offer(leader.update(key, { status: text(bytes) })) === 'taken') bytes += 2_000;
  assert.ok(leases > 20 && bytes > 20_000, `${leases} Leases and a status of ${bytes} bytes were taken`);
  assert.ok(stateBytes(leader.state) <= 1.12 * mebibyte);
  leader.limit(1_000);
  const metadata = { ...leader.state.objects.get(key).metadata, deletionTimestamp: 'now', finalizers: ['f'] };
  assert.is(leader.offer(leader.update(key, { metadata })), 'taken');
});

test('writes that are not applied yet count, and a repeated command gets the same answer', () => {
  const leader = createLeader();
  leader.limit(mebibyte);
  const first = leader.command([secret('first', 600_000), secret('beside', 1)]);
  const second = leader.command([secret('second', 600_000)]);
  assert.is(leader.propose(first), 'taken');
  leader.isSettled = false;
  assert.is(leader.propose(second), 'later', 'a new leader may have it in its log');
  leader.isSettled = true;
  assert.is(leader.propose(second), 'refused');
  assert.is(leader.propose(first), 'taken', 'repeated while in the log');
  leader.settle();
  assert.is(leader.propose(first), 'taken', 'repeated once applied');
  leader.write({ op: 'delete', key: 'core/secrets/a/first' });
  assert.is(leader.propose(second), 'refused', 'its client was told that nothing changed');
});

test("the limit follows the budget, but leaves a larger state a tenth to grow, and doesn't grow with it", () => {
  assert.equal(
    [256, 448, 4_144, 16_000].map((budget) => capacityOf(budget * mebibyte) / mebibyte),
    [57, 99, 896, 1_792],
  );
  const leader = createLeader();
  const small = 16 * mebibyte;
  const review = (budget) => {
    const limit = nextLimit(leader.state, budget);
    leader.limit(limit);
    return limit / mebibyte;
  };
  for (let n = 0; n < 10; n++) leader.write(secret(`s${n}`, 1_040_000));
  assert.is(review(small), 11, 'after an upgrade');
  leader.write(secret('more', 1_000_000));
  assert.is(review(small), 11, 'after more writes');
  assert.is(review(100 * mebibyte), 22, 'without the small member');
  assert.is(review(small), 12, 'once it is back');
});

test('a joiner states its budget, and needs room for the state or for the limit', () => {
  const nonce = nonceWithLevels('f'.repeat(32), thisRelease, 448 * mebibyte);
  assert.match(nonce, /^[0-9a-f]{32}$/);
  assert.is(levelsInNonce(nonce).maxLevel, thisRelease.maxLevel);
  assert.is(budgetInNonce(nonce), 448 * mebibyte);
  assert.is(budgetInNonce(nonceWithLevels('f'.repeat(32), thisRelease)), null);
  assert.is(budgetInNonce('f'.repeat(32)), null);
  const leader = createLeader();
  for (let n = 0; n < 5; n++) leader.write(secret(`s${n}`, 900_000));
  assert.match(tooSmallToJoin(leader.state, 16 * mebibyte), /takes 4.3 MiB, and this machine can hold 4 MiB/);
  assert.is(tooSmallToJoin(leader.state, 32 * mebibyte), null);
  leader.limit(4 * mebibyte);
  assert.is(tooSmallToJoin(leader.state, 16 * mebibyte), null, 'a machine like the others was refused');
});

test('status warns from 70% on, names what takes the room, and names a member that is too small', () => {
  const leader = createLeader();
  const node = (name, budget) => create(`core/nodes//${name}`, {}, { annotations: { [memoryBudgetKey]: `${budget}` } });
  const members = ['large', 'old', 'small'].map((name) => ({ name, liveness: 'alive' }));
  const problems = () => memoryProblems(leader.state, members);
  leader.write(node('large', 64 * mebibyte), node('small', 32 * mebibyte), node('old', 'nonsense'));
  leader.limit(8 * mebibyte);
  for (let n = 0; n < 5; n++) leader.write(secret(`s${n}`, mebibyte));
  assert.equal(problems(), []);
  leader.write(create('example.test/things/b/one', { data: text(mebibyte) }));
  const message =
    "The cluster's state is 75% full (6 MiB of 8 MiB). The most goes to secrets in namespace a (5 MiB). " +
    'Largest kinds: secrets (5 MiB), things.example.test (1 MiB). ' +
    'Largest namespaces: a (5 MiB), b (1 MiB). Delete objects, or restart the members with more memory, starting with small.';
  assert.equal(problems(), [{ reason: 'StateNearlyFull', subject: 'cluster', message }]);
  leader.write(secret('last', mebibyte));
  assert.equal(
    problems().map(({ reason }) => reason),
    ['StateFull'],
  );
  leader.write(secret('beyond', mebibyte));
  leader.limit(9 * mebibyte);
  assert.match(problems()[1].message, /^small has memory for a state of 8 MiB/);
});

test('the limit rises only once the smallest member has been down for 15 minutes', () => {
  const leader = createFullLeader();
  leader.write(create('core/nodes//small', {}, { annotations: { [memoryBudgetKey]: `${256 * mebibyte}` } }));
  let [nowMs, isLive, review] = [0, true, null];
  const core = {
    state: leader.state,
    config: { heapBytesMax: 1024 * mebibyte },
    random: createRandom(1),
    ports: { clock: { nowMs: () => nowMs, wallMs: () => nowMs } },
    arm: (_name, _ms, work) => (review = work),
  };
  keepStateLimit(
    core,
    (ops, _term, done) => done(leader.write(...ops)),
    () => [{ name: 'small', isLive }],
  )(1);
  function limitAt(minutes) {
    nowMs = minutes * 60_000;
    review();
    return stateLimit(leader.state) / mebibyte;
  }
  assert.is(limitAt(60), 57);
  isLive = false;
  assert.is(limitAt(74), 57);
  assert.is(limitAt(75), 226);
});

test.run();
