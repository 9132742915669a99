// The firewall rules that carry out the faults of pods on real hosts.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { noRules, podRules } from '../../../../sim/real/pod-rules.ts';
import { createSimPods } from '../../../../sim/world/pods.ts';

const ends = [
  { node: 'a', addresses: ['10.88.0.1', '10.244.0.1'] },
  { node: 'b', addresses: ['10.88.0.2'] },
  { node: 'a', pod: 'db', addresses: ['10.244.0.2'] },
  { node: 'b', pod: 'web', addresses: ['10.244.1.2'] },
  { node: 'b', pod: 'starting', addresses: [] },
  { node: 'b', pod: 'odd', addresses: ['} accept'] },
];

function rulesOn(node, rule) {
  const pods = createSimPods(Date.now, () => true);
  pods.disturb(rule);
  return podRules(node, ends, pods.disturbance, false)
    .split('\n')
    .filter((line) => line.startsWith('ip '));
}

test("an isolated pod reaches neither pods nor nodes, but its node's probes pass", () => {
  const rule = { isCut: true, matches: (from, to) => from.pod === 'db' || to.pod === 'db' };
  assert.equal(rulesOn('a', rule), [
    'ip saddr { 10.88.0.2 } ip daddr { 10.244.0.2 } drop',
    'ip saddr { 10.244.0.2 } ip daddr { 10.88.0.2 } drop',
    'ip saddr { 10.244.0.2 } ip daddr { 10.244.1.2 } drop',
    'ip saddr { 10.244.0.2 } ct direction original drop',
    'ip daddr { 10.244.0.2 } ct direction reply drop',
  ]);
  assert.equal(rulesOn('b', rule), ['ip saddr { 10.244.1.2 } ip daddr { 10.244.0.2 } drop']);
});

test('a packet is exposed to a loss once', () => {
  const rule = { loss: 0.25, matches: (from, to) => from.pod === 'web' && to.pod === 'db' };
  assert.equal(rulesOn('a', rule), []);
  assert.equal(rulesOn('b', rule), [
    'ip saddr { 10.244.1.2 } ip daddr { 10.244.0.2 } numgen random mod 1000000 < 250000 drop',
  ]);
});

test('without a fault, a host has no table', () => {
  assert.is(podRules('a', ends, createSimPods(Date.now, () => true).disturbance, false), noRules);
});

test.run();
