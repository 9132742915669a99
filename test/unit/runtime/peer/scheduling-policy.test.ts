// Scheduling policies as settings, modules and programs, and what happens when they are wrong.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { builtInPolicies, checkPolicy } from '../../../../actors/leader/scheduler/policies.ts';
import { loadSchedulingPolicy, policySetting } from '../../../../runtime/peer/scheduling-policy.ts';
import { loadPolicy } from '../../../../sim/world/policy/load.ts';
import { startProgram } from '../../../../sim/world/policy/program.ts';
import { patch } from '../../actors/leader/leader-world.ts';
import { apart, asking, cluster, term } from '../../actors/leader/scheduler/placement-world.ts';

test('weights, built-in policies and disabled filters change placements', () => {
  const choice = (policy, spec) => {
    const { add, place } = cluster('ab', policy);
    add('heavy', { nodeName: 'peer-2', ...asking('2') });
    return place('p', spec);
  };
  assert.is(choice({}), 'peer-1');
  assert.is(choice({ weights: { LeastAllocated: -1, BalancedAllocation: 0 } }), 'peer-2');
  for (const name of ['best-fit', 'packing', 'dot-product'])
    assert.is(choice(builtInPolicies.get(name), asking('1')), 'peer-2');
  const packing = builtInPolicies.get('packing');
  assert.is(choice(packing, apart(term('heavy'))), 'peer-1');
  assert.is(choice({ ...packing, disabledFilters: ['PodAntiAffinity'] }, apart(term('heavy'))), 'peer-2');
});

test('a rejection is shown on the pod, preempts nobody in vain, and is retried after a change', () => {
  const reason = (node) => (node.labels.has('audited') ? null : 'node(s) were not audited');
  for (const policy of [
    { filter: (_, node) => reason(node) },
    { evaluate: (_, all) => all.map((n) => reason(n) ?? 0) },
  ]) {
    const { world, add, pod, place, where } = cluster('ab', policy);
    add('low', { nodeName: 'peer-1', ...asking('4') });
    assert.is(place('p', { priority: 5 }), '0/2 nodes are available: 1 Insufficient cpu, 1 node(s) were not audited.');
    assert.not(pod('low').metadata.deletionTimestamp);
    patch(world, 'nodes', 'peer-2', 'metadata: {labels: {audited: "yes"}}');
    assert.is(where('p'), 'peer-2');
  }
});

test('a policy that fails leaves that pod Pending and the scheduler running', () => {
  const answers = {
    nan: () => NaN,
    bad: () => {
      throw new Error('oops');
    },
    good: () => 1,
  };
  const { place, pod } = cluster('a', { score: (candidate) => answers[candidate.pod.metadata.name]() });
  assert.is(place('nan'), 'the scheduling policy failed: the score for peer-1 is NaN; return a finite number');
  assert.is(place('bad'), 'the scheduling policy failed: oops');
  assert.is(pod('bad').status.conditions[0].reason, 'SchedulerError');
  assert.is(place('good'), 'peer-1');
});

test('mistakes in a policy are named', async () => {
  assert.throws(() => checkPolicy(undefined), /export default/);
  assert.throws(() => checkPolicy({ scores: () => 1 }), /unknown field "scores"/);
  assert.throws(() => checkPolicy({ weights: { Spraed: 1 } }), /weights must be a map from LeastAllocated/);
  assert.throws(() => checkPolicy({ disabledFilters: ['NodeResourcesFit'] }), /disabledFilters must be/);
  assert.match(await loadSchedulingPolicy(policySetting('bestfit')).catch(String), 'one of default, random, best-fit');
});

test('the example places alike in a peer, as a simulated module and in Python', async () => {
  const loaded = [
    { policy: await loadSchedulingPolicy(policySetting('examples/policies/zone-spread.mts')), close() {} },
    await loadPolicy({ module: 'zone-spread.mts' }, 'examples/policies'),
    await loadPolicy({ program: ['python3', 'zone_spread.py'] }, 'examples/policies'),
  ];
  for (const { policy, close } of loaded) {
    const { add, pod, where } = cluster('aaab', { ...policy, ties: 'name' });
    const { uid } = pod(add('owner', { schedulerName: 'nobody' })).metadata;
    const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name: 'owner', uid, controller: true }];
    const nodes = [1, 2, 3, 4].map((n) => add(`web-${n}`, {}, { ownerReferences })).map(where);
    // The first replica fills its node.
    const tight = cluster('aab', { ...policy, ties: 'name' });
    const owner = tight.pod(tight.add('owner', { schedulerName: 'nobody' })).metadata;
    const ofOwner = { ownerReferences: [{ ...ownerReferences[0], uid: owner.uid }] };
    const large = [1, 2].map((n) => tight.add(`db-${n}`, asking('3'), ofOwner)).map(tight.where);
    close();
    assert.equal(nodes, ['peer-1', 'peer-4', 'peer-2', 'peer-4']);
    assert.equal(large, ['peer-1', 'peer-3']);
  }
});

test('a simulation reloads a policy module for each run, and reports the line at which the module throws', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-policy-'));
  try {
    writeFileSync(join(dir, 'p.mts'), 'let n = 0;\nexport default { score() { throw new Error(`call ${++n}`); } };');
    for (let run = 0; run < 2; run++) {
      const { policy, close } = await loadPolicy({ module: 'p.mts' }, dir);
      cluster('a', policy).place('p');
      assert.throws(close, /p.mts: call 1, at line 2/);
    }
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a program that is missing, exits, chatters or hangs fails the run', async () => {
  const cases = [
    [['./no-such-program'], /cannot run/],
    [['sh', '-c', 'exit 3'], /ended with status 3/],
    [['sh', '-c', 'read x; echo hello'], /read "hello"; write logs to stderr/],
    [['sh', '-c', `read x; echo '{"scores": [-Infinity]}'`], /only finite numbers/],
    [['sh', '-c', 'read x; echo {}'], /one score or reason for each of 1 nodes/],
  ];
  for (const [program, message] of cases) {
    const { policy, close } = await loadPolicy({ program }, '.');
    cluster('a', policy).place('p');
    assert.throws(close, message);
  }
  const { evaluate, close } = startProgram(['sh', '-c', 'read x; read y'], '.', 50);
  assert.match(cluster('a', { evaluate }).place('p'), 'no answer within 0.05s; flush');
  close();
});

test.run();
