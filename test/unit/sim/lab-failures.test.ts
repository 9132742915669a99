// The lab's models of failures, and its reader of the InfiniteHBD trace.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../cluster/random.ts';
import { FailureHistory } from '../../../sim/lab/engine/history.ts';
import { drawOutages } from '../../../sim/lab/experiment/failures.ts';
import { layersOf } from '../../../sim/lab/results/lines.ts';
import { medianOf, percentilesOf } from '../../../sim/lab/results/statistics.ts';
import { parseInfiniteHbd } from '../../../sim/lab/traces/infinitehbd.ts';
import { BadInput } from '../../../sim/world/artefact.ts';
import { load } from '../../sim/lab-study.ts';

const dayMs = 86_400_000;

function draw(options, seed = 1) {
  const { failures, clusters, spec } = load({ nodes: [{ count: 20 }], duration: '100d', ...options });
  return drawOutages(failures.get('f'), clusters.get('c'), seed, spec.duration);
}

const drawRandom = (rule, more) =>
  draw({ failures: { random: [{ uptime: { exponential: '10d' }, downtime: '1m', ...rule }] }, ...more });
const countsOf = (outages) => [...Map.groupBy(outages, ({ node }) => node).values()].map(({ length }) => length);

test('lemons and selected nodes fail at their own rates', () => {
  const counts = countsOf(drawRandom({ lemons: { share: '10%', factor: 30 } }));
  assert.equal([counts.filter((n) => n > 240 && n < 360).length, counts.filter((n) => n < 25).length], [2, 18]);
  const nodes = [{ count: 3 }, { name: 'old', labels: { age: 'old' } }];
  assert.equal(
    new Set(drawRandom({ nodeSelector: { age: 'old' } }, { nodes }).map(({ node }) => node)),
    new Set(['old']),
  );
  assert.throws(() => drawRandom({ nodeSelector: { age: 'new' } }), /matches no node/);
});

test('a node that is lost for good never fails again', () => {
  const outages = drawRandom({ permanent: '50%' });
  const lost = outages.filter(({ untilMs }) => untilMs === Infinity);
  assert.ok(lost.length >= 18 && outages.length > 25);
  for (const { node, fromMs } of lost)
    assert.not.ok(outages.some((each) => each.node === node && each.fromMs > fromMs));
});

test('a share of the nodes fails together, and is drawn anew each time', () => {
  const groups = [...Map.groupBy(drawRandom({ share: '25%' }), ({ fromMs }) => fromMs).values()];
  assert.ok(groups.length > 3);
  assert.equal(new Set(groups.map((group) => countsOf(group).join())), new Set(['1,1,1,1,1']));
  assert.ok(countsOf(groups.flat()).length > 10);
});

const event = (id, day, type, kind = 'gpu') => ({
  node_id: id,
  event_time: day,
  event_type: `fault_${type}`,
  fault_type: { Class: kind },
});
const events = [
  event('a', 1, 'start'),
  event('a', 2, 'start', 'link'),
  event('a', 3, 'end', 'link'),
  event('b', 3, 'end'),
  event('b', 3, 'start'),
  event('a', 5, 'end'),
  event('b', 9.5, 'start'),
];

const replay = (trace, more, seed) =>
  draw(
    {
      duration: '6d',
      failures: { trace: { format: 'infinitehbd', file: 't.json', servers: 20, ...trace } },
      files: { 't.json': `\uFEFF${JSON.stringify(events, null, 1).replaceAll('\n', '\r\n')}` },
      ...more,
    },
    seed,
  );

test('a trace of faults keeps overlaps, faults without length, and servers that never fail', () => {
  const spans = replay({}, { duration: '10d' }).map(({ fromMs, untilMs }) => [fromMs / dayMs, untilMs - fromMs]);
  assert.equal(spans, [
    [1, 4 * dayMs],
    [2, dayMs],
    [3, 1],
    [9.5, Infinity],
  ]);
  assert.equal(countsOf(replay({}, { duration: '10d' })), [2, 2]);
  assert.ok(new Set([1, 2, 3, 4].map((seed) => replay({}, {}, seed)[0].node)).size > 1);
  assert.throws(() => replay({ from: '5d' }), /covers only 10 days/);
  assert.throws(() => replay({ servers: 10 }), /too few for 20 nodes/);
  assert.throws(() => replay({ servers: 1 }), /names 2 servers/);
});

test('a policy knows the faults from before the run, but not when a present one ends', () => {
  const outages = replay({ from: '4d' });
  const history = new FailureHistory();
  history.recall(outages, 0);
  assert.equal(history.failuresOf(outages[0].node), [{ startMs: -3 * dayMs, endMs: null }]);
  assert.equal(history.failuresOf(outages[2].node), [{ startMs: -dayMs, endMs: 1 - dayMs }]);
  history.note(outages[0].node, 0, dayMs);
  assert.equal(history.failuresOf(outages[0].node), [{ startMs: -3 * dayMs, endMs: dayMs }]);
});

test('a damaged trace is refused, or gives faults that end after they begin', () => {
  const text = JSON.stringify(events);
  const random = createRandom(1);
  let refused = 0;
  for (let round = 0; round < 500; round++) {
    const at = random.below(text.length);
    const damaged =
      text.slice(0, at) + ['', '-', '9', '"', 'e9', ','][random.below(6)] + text.slice(at + random.below(3));
    try {
      assert.ok(parseInfiniteHbd(damaged, 't.json').every(({ fromMs, untilMs }) => fromMs >= 0 && untilMs >= fromMs));
    } catch (error) {
      assert.instance(error, BadInput);
      assert.match(error.message, /^t\.json: /);
      refused += 1;
    }
  }
  assert.ok(refused > 100);
});

test('the median is the usual one, and p50 is still a value that occurred', () => {
  assert.equal(
    [medianOf([4, 1, 9, 2]), medianOf([9, 1, 4]), medianOf([7]), percentilesOf([4, 1, 9, 2]).p50],
    [3, 4, 7, 2],
  );
});

test('a line is drawn wider for each that would hide it', () => {
  const line = (...ys) => ys.map((y, at) => ({ x: 50 * at, y }));
  assert.equal(layersOf([line(0, 0, 0), line(0, 0, 40), line(0, 0, 0)], 2), [
    [2, 1],
    [1, 0],
    [0, 0],
  ]);
  assert.equal(layersOf(Array(7).fill(line(0, 0)), 2).flat(), [4, 4, 4, 3, 2, 1, 0]);
});

test.run();
