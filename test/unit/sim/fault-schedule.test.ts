// The words for faults, and what a seed draws from them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../cluster/random.ts';
import { aimedAt, expandFaults, faultRule, targetError } from '../../../sim/scenario/file/faults.ts';
import { check, locator } from '../../../sim/scenario/file/read.ts';
import { expandNodes, nodeGroup } from '../../../sim/scenario/file/nodes.ts';
import { choosePods } from '../../../sim/scenario/file/pod-target.ts';
import { durationRange } from '../../../sim/scenario/file/values.ts';

const parse = (schema, value) =>
  check(
    value,
    schema,
    locator(() => 'input'),
  );
const nodes = expandNodes([{ name: 'app', count: 3 }, { name: 'judge' }].map((group) => parse(nodeGroup, group)));
const draw = (rule, seed = 1) => expandFaults([parse(faultRule, rule)], nodes, seed, 300_000);

test('a range has two durations in order', () => {
  const random = createRandom(1);
  for (let round = 0; round < 100; round += 1) {
    const [seconds, ms] = [random.below(10), random.below(10_000)];
    const read = durationRange.safeParse(`${seconds}s..${ms}ms`).data;
    assert.equal(read, seconds * 1000 <= ms ? [seconds * 1000, ms] : undefined);
  }
  assert.equal(parse(durationRange, '1.5s .. 1m'), [1500, 60_000]);
  for (const bad of ['1..20s', '1s..', '..1s', '1s..2s..3s', '1s...2s'])
    assert.throws(() => parse(durationRange, bad), /a range/);
  for (const bad of [5, '5', '']) assert.throws(() => parse(durationRange, bad), /with a unit/);
});

test('lengths, delays and nodes of a group are drawn for each occurrence', () => {
  const rule = {
    every: '1s',
    when: { prints: 'x' },
    after: '0s..2ms',
    kill: 'random node of group app',
    for: '1s..20s',
  };
  const faults = draw(rule);
  const lengths = faults.map(({ forMs }) => forMs).sort((a, b) => a - b);
  assert.ok(lengths[0] >= 1000 && lengths[0] < 2000 && lengths.at(-1) > 19_000 && lengths.at(-1) <= 20_000);
  assert.equal([...new Set(faults.map(({ afterMs }) => afterMs))].sort(), [0, 1, 2]);
  assert.equal([...new Set(faults.flatMap(({ targets }) => targets))].sort(), [
    'node app-1',
    'node app-2',
    'node app-3',
  ]);
  assert.equal(draw(rule), faults);
  assert.not.equal(draw(rule, 2), faults);
  assert.match(targetError('random node of group db', nodes), 'there is no group "db"');
});

test('a random pair is two nodes', () => {
  const faults = draw({ every: '3s', isolate: 'random node', from: 'random node', direction: 'in' });
  assert.ok(faults.length > 50);
  for (const { targets, apartFrom, direction } of faults)
    assert.equal([new Set([...targets, ...apartFrom]).size, direction], [2, 'in']);
});

test('no pod is chosen twice', () => {
  const choose = (targets, seed) =>
    choosePods(targets, (target) => (target === 'pod app=x' ? [...'abcd'] : []), seed, 5);
  const amounts = { '3 pods': 3, '9 pods': 4, '50% of pods': 2, '1% of pod': 1, '0% of pods': 0, 'all pods': 4 };
  const pairs = new Set();
  for (let seed = 1; seed <= 100; seed += 1) {
    pairs.add(choose(['pod app=x', 'pod app=x'], seed).flat().sort().join(''));
    for (const [amount, count] of Object.entries(amounts))
      assert.is(new Set(choose([`${amount} app=x`], seed).flat()).size, count);
  }
  assert.equal([...pairs].sort(), ['ab', 'ac', 'ad', 'bc', 'bd', 'cd']);
  assert.equal(choose(['pod app=y'], 1), [[]]);
});

test('the pod that printed a line takes the place of "that pod"', () => {
  const [fault] = draw({ when: { printed: 'leading' }, isolate: 'that pod', from: ['that node', 'pod db-0'] });
  const { targets, apartFrom } = aimedAt(fault, { namespace: 'shop', pod: 'web-1', node: 'app-2' });
  assert.equal([targets, apartFrom], [['pod shop/web-1'], ['node app-2', 'pod db-0']]);
});

test('fields that make no sense together are refused', () => {
  for (const [rule, message] of [
    [{ pause: 'that pod' }, '"that pod" needs a line to wait for'],
    [{ kill: 'that node', when: { apiVersion: 'v1', kind: 'Pod', for: 'create' } }, '"that node" needs a line'],
    [{ kill: 'all', when: { prints: 'a', printed: 'b' } }, 'give exactly one of prints, printed'],
    [{ kill: 'all', when: { prints: { regex: '(' } } }, 'missing closing )'],
    [{ kill: 'all', when: { prints: 'a', pod: 'A B' } }, 'expected NAME'],
    [{ kill: 'all', after: '1s' }, '"after" needs "when"'],
    [{ kill: 'all', for: '0s..1s' }, 'must be longer than 0s'],
    [{ kill: 'all', from: 'leader' }, '"from" and "direction" go with "isolate"'],
    [{ degrade: 'all', by: { loss: 0.1 }, direction: 'in' }, '"from" and "direction" go with "isolate"'],
    [{ isolate: 'leader', from: 'pod web-0' }, 'isolate the pod from the node'],
    [{ isolate: 'pod web-0', from: '2 pods app=x' }, 'write "pod app=x"'],
    [{ drain: 'pod web-0' }, 'name its node'],
    [{ degrade: 'pod web-0', by: { engine: 'down' } }, 'a pod can only be degraded by'],
    [{ crash: '2 pods app=x', for: '1s' }, '"for" does not apply'],
    [{ pause: '2 pods Web' }, 'expected "pod NAME"'],
  ])
    assert.throws(
      () => parse(faultRule, { at: '1s', ...rule }),
      (error) => error.message.includes(message),
      message,
    );
});

test.run();
