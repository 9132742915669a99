// The building blocks of scenario files: durations, node groups and the fault timeline.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { expandFaults, faultRule, targetNodes } from '../../sim/scenario/file/faults.ts';
import { check, locator } from '../../sim/scenario/file/read.ts';
import { expandNodes, nodeGroup } from '../../sim/scenario/file/nodes.ts';
import { duration, timings } from '../../sim/scenario/file/values.ts';

const parse = (schema, value) =>
  check(
    value,
    schema,
    locator(() => 'input'),
  );
const nodes = expandNodes(
  [
    { count: 4, zones: ['a', 'b'] },
    { name: 'big', cpu: 1.5 },
  ].map((g) => parse(nodeGroup, g)),
);

test('a duration is the sum of its parts, and needs a unit', () => {
  const random = createRandom(1);
  for (let round = 0; round < 200; round += 1) {
    const [h, m, s, ms] = [30, 99, 99, 999].map((bound) => random.below(bound));
    assert.is(parse(duration, `${h}h${m}m${s}.5s${ms}ms`), ((h * 60 + m) * 60 + s) * 1000 + 500 + ms);
  }
  for (const bad of [30, '30', '-1s', '1 s', '', null]) assert.throws(() => parse(duration, bad), /with a unit/);
});

test('timings are a preset or single values', () => {
  const rest = { restartGraceSeconds: 120, evictionIntervalSeconds: 10, rebalanceIntervalSeconds: 0 };
  assert.equal(parse(timings, 'kubernetes'), { nodeGraceSeconds: 50, tolerationSeconds: 300, ...rest });
  assert.equal(parse(timings, { toleration: '1m' }), { nodeGraceSeconds: 0, tolerationSeconds: 60, ...rest });
  assert.throws(() => parse(timings, { grace: '1s' }), /grace: unknown field; expected one of nodeGrace, toleration/);
});

test('nodes are numbered and take their zones in turn', () => {
  assert.equal(
    targetNodes('zone b', nodes).map(({ name }) => name),
    ['node-2', 'node-4'],
  );
  assert.equal(
    targetNodes('node big', nodes).map(({ capacity }) => capacity.cpuMilli),
    [1500],
  );
});

test('repeating faults follow the seed, the mean interval and the time window', () => {
  const rules = [parse(faultRule, { every: '1s', at: '100s', until: '1100s', kill: ['random node', 'random node'] })];
  const draw = (seed) => expandFaults(rules, nodes, seed, 2_000_000);
  assert.equal(draw(1), draw(1));
  assert.not.equal(draw(1), draw(2));
  assert.ok(Math.abs(draw(1).length - 1000) < 100);
  assert.ok(draw(1).every(({ atMs, targets }) => atMs > 100_000 && atMs < 1_100_000 && new Set(targets).size === 2));
});

test.run();
