// Who gets the room beyond the state's limit.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { decodeState, encodeState } from '../../../../../cluster/state/snapshot.ts';
import { contentsOf } from '../../../../../cluster/state/state.ts';
import { memoryProblems } from '../../../../../actors/member/status/memory/memory-problems.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { stateBytes } from '../../../../../cluster/state/capacity.ts';
import { decodeMessage, encodeMessage } from '../../../../../cluster/wire.ts';
import { create, createFullLeader, createLeader, mebibyte, secret, text } from './gated-leader.ts';

const running = 'core/pods/a/running';
const controller = { fence: 1 };
let count = 0;
const lease = (namespace = 'a') => create(`coordination.k8s.io/leases/${namespace}/l${count++}`, { spec: text(500) });
const ownedBy = (name) => ({
  ownerReferences: [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name, uid: name, controller: true }],
});
const pod = (owner) => create(`core/pods/a/p${count++}`, { spec: {} }, ownedBy(owner));

/** Writes until it is refused, and returns by how much of the limit that grew the state. */
function exhaust(leader, make, by) {
  const before = stateBytes(leader.state);
  while (leader.offer(make(), by) === 'taken');
  return (stateBytes(leader.state) - before) / mebibyte;
}

test('one namespace fills the whole limit, is named for it, and leaves others a little', () => {
  const leader = createLeader();
  leader.limit(mebibyte);
  assert.ok(exhaust(leader, () => secret(`s${count++}`, 2_000), { account: 'scanner' }) > 0.995);
  assert.is(leader.why.code, 'StateFull');
  assert.match(
    memoryProblems(leader.state, [])[0].message,
    /to secrets in namespace a \(10\d\d KiB\), written by scanner\./,
  );
  exhaust(leader, () => secret(`s${count++}`, 500, 'b'), { account: 'scanner' });
  assert.is(leader.offer(secret('mine', 4_000, 'b'), { account: 'ann' }), 'taken');
});

test("an account's statuses end at its share, also after an election, and leave it room for a Lease", () => {
  const leader = createFullLeader(5);
  const greedy = { account: 'greedy' };
  const append = () => leader.update(running, { status: `${leader.state.objects.get(running).status}${text(100)}` });
  const taken = exhaust(leader, append, greedy);
  assert.ok(taken > 0.007 && taken <= 0.0075, `${taken}`);
  assert.is(leader.why.code, 'ShareUsed');
  assert.match(leader.why.message, /state is full.*account greedy has had its share/);
  leader.elect();
  assert.is(leader.offer(append(), greedy), 'refused');
  assert.is(leader.offer(append(), { account: 'other' }), 'taken');
  assert.is(leader.offer(lease(), greedy), 'taken');
});

test('a snapshot keeps what each account has taken of its share', () => {
  const leader = createFullLeader(5);
  exhaust(leader, lease, { account: 'greedy' });
  const takenIn = (state) => contentsOf(state).usage.overdraft.byParty.get('account greedy');
  assert.ok(takenIn(leader.state) > 0.01 * mebibyte);
  assert.is(takenIn(decodeState(encodeState(leader.state))), takenIn(leader.state));
});

test('writes in flight count against a share, and whoever deletes them gives it back', () => {
  const leader = createFullLeader(5);
  const by = { account: 'operator' };
  const taken = Array.from({ length: 100 }, () => lease()).filter(
    (op) => leader.propose(leader.command([op], by)) === 'taken',
  );
  assert.ok(taken.length > 15 && taken.length < 25, `${taken.length}`);
  leader.settle();
  assert.is(leader.offer(lease(), by), 'refused');
  leader.write(...taken.slice(0, 2).map(({ key }) => ({ op: 'delete', key })));
  assert.is(leader.offer(lease(), by), 'taken');
});

test("one namespace's clients and new pods together leave room for others' Leases", () => {
  const leader = createFullLeader(5);
  for (let n = 0; n < 9; n++) exhaust(leader, lease, { account: `a${n}` });
  exhaust(leader, () => pod(`scaled-${count}`), controller);
  assert.is(leader.offer(lease('b'), { account: 'b' }), 'taken');
});

test("many accounts take neither another namespace's room nor Shoal's own", () => {
  const leader = createFullLeader(5);
  leader.write(pod('web'), pod('web'), pod('web'));
  for (let n = 0; n < 9; n++) exhaust(leader, lease, { account: `a${n}` });
  assert.match(leader.why.message, 'namespace a has had its share');
  assert.is(leader.offer(lease('b'), { account: 'b' }), 'taken');
  for (let n = 0; n < 9; n++) exhaust(leader, () => create(`core/nodes//n${count++}`), { account: `n${n}` });
  assert.ok(stateBytes(leader.state) < 1.0501 * mebibyte);
  assert.is(leader.offer(pod('web'), { account: 'system:kube-controller-manager' }), 'refused');
  // A client can make controllers write, by scaling its workloads up.
  exhaust(leader, () => pod(`scaled-${count}`), controller);
  assert.is(leader.offer(secret('tls', 3_000, 'b'), controller), 'taken');
  assert.is(leader.offer(pod('web'), controller), 'taken');
  assert.is(leader.offer(leader.update(running, { status: text(2_000) })), 'taken');
  exhaust(leader, () => pod('web'), controller);
  assert.is(leader.offer(create('core/nodes//joined')), 'taken');
});

test('a replacement uses the reserve for healing, also if the lost pod is already gone', () => {
  const leader = createFullLeader(5);
  exhaust(leader, () => create(`core/endpoints/a/e${count++}`), controller);
  assert.is(leader.offer(pod('web'), controller), 'refused');
  leader.write(leader.update('apps/replicasets/a/web', { status: { replicas: 3 } }));
  assert.is(leader.offer(pod('web'), controller), 'taken');
});

test('each step of a deletion is taken beyond every reserve, and nothing else', () => {
  const leader = createFullLeader(5);
  leader.limit(1_000);
  const by = { account: 'ann' };
  const edit = (change) =>
    leader.update(running, { metadata: { ...leader.state.objects.get(running).metadata, ...change } });
  const budget = leader.update('apps/replicasets/a/web', { status: { disruptedPods: { running: 'now' } } });
  assert.is(
    leader.propose(leader.command([budget, edit({ deletionTimestamp: 'now', finalizers: ['a', 'b'] })], by)),
    'taken',
  );
  leader.settle();
  assert.is(leader.offer(leader.update(running, { status: text(500) }), by), 'refused');
  assert.is(leader.offer(leader.update(running, { status: text(500) }), controller), 'taken');
  assert.is(leader.offer(edit({ finalizers: ['a'], annotations: { cleaned: text(200) } }), by), 'taken');
  assert.is(leader.offer({ op: 'delete', key: running }, by), 'taken');
});

test('no debt is left once the objects that random writers grew are gone', () => {
  const leader = createFullLeader(5);
  const random = createRandom(3);
  const ops = Array.from({ length: 5 }, () => lease());
  const overdraft = () => contentsOf(leader.state).usage.overdraft.byParty;
  const before = overdraft().values();
  leader.write(...ops);
  for (let n = 0; n < 500; n++)
    leader.offer(leader.update(ops[random.below(5)].key, { spec: text(random.below(9_000)) }), {
      account: `u${random.below(3)}`,
    });
  assert.ok(overdraft().get('namespace a') > 0);
  leader.write(...ops.map(({ key }) => ({ op: 'delete', key })));
  assert.equal(overdraft().values(), before);
});

test("a refusal's code travels with it", () => {
  const heard = (code) =>
    decodeMessage(encodeMessage({ kind: 'not-appended', ids: [], leader: null, reason: '', code }));
  for (const code of ['Retry', 'StateFull', 'ShareUsed']) assert.is(heard(code).code, code);
});

test.run();
