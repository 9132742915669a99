// What makes the lab's seeds differ: lognormal and measured times, and files of outages that repeat or start anywhere.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { drawOutages } from '../../../sim/lab/experiment/failures.ts';
import { drawReplicas } from '../../../sim/lab/experiment/workload.ts';
import { compare } from '../../../sim/lab/results/compare.ts';
import { meanOf } from '../../../sim/lab/results/statistics.ts';
import { executeRun } from '../../../sim/lab/run.ts';
import { load } from '../../sim/lab-study.ts';

const hourMs = 3_600_000;
const near = (actual, expected, share) =>
  assert.ok(Math.abs(actual / expected - 1) <= share, `${actual} is not within ${share} of ${expected}`);
const files = { 'times.csv': 'ticket,Repair (h)\na,1\nb,1\nc,\nd,2\ne,12\n' };
const measured = { measured: 'times.csv', column: 'repair' };
const lognormal = { lognormal: '2h', sigma: 0.8 };

function draw(options, seed = 1) {
  const { failures, clusters, spec } = load({ files, ...options });
  return drawOutages(failures.get('f'), clusters.get('c'), seed, spec.duration);
}

/** Sorted, in hours. */
function sample(work) {
  const { workloads } = load({ files, workload: { tasks: [{ count: 100_000, work }] } });
  return Float64Array.from(drawReplicas(workloads.get('w'), 1, 1), (task) => task.work.ms / hourMs).sort();
}

test('lognormal times have the right mean and quantiles', () => {
  const hours = sample(lognormal);
  near(meanOf([...hours]), 2 * Math.exp(0.8 ** 2 / 2), 0.01);
  for (const [share, z] of [
    [0.01, -2.3263],
    [0.25, -0.6745],
    [0.5, 0],
    [0.9, 1.2816],
    [0.99, 2.3263],
  ])
    near(hours[share * hours.length], 2 * Math.exp(0.8 * z), 0.025);
});

test("measured times have their column's mean and quantiles", () => {
  const hours = sample(measured);
  near(meanOf([...hours]), 4, 0.01);
  assert.equal(
    [0, 49_000, 51_000, 74_000, 76_000, 99_999].map((at) => hours[at]),
    [1, 1, 2, 2, 12, 12],
  );
});

test('with random ages, nodes start in the long-run state of either distribution', () => {
  // The mean rest of a period is E[X²] / 2E[X].
  for (const [downtime, mean, rest] of [
    [measured, 4, 37.5 / 8],
    [lognormal, 2 * Math.exp(0.32), Math.exp(0.96)],
  ]) {
    const failures = { random: [{ uptime: '4h', downtime, ages: 'random' }] };
    const down = draw({ nodes: [{ count: 20_000 }], failures, duration: '1ms' });
    near(down.length / 20_000, mean / (mean + 4), 0.03);
    near(meanOf(down.map(({ untilMs }) => untilMs / hourMs)), rest, 0.04);
  }
});

test('a bad distribution is refused by field', () => {
  for (const [downtime, cause] of [
    [{ lognormal: '1h' }, /downtime: expected .*\{lognormal: MEDIAN, sigma: S\}/],
    [{ ...lognormal, sigma: 0 }, /downtime\.sigma: expected a number above 0/],
    [{ ...lognormal, sigma: '30m' }, /downtime\.sigma: expected a number above 0/],
    [{ ...lognormal, lognormal: '0s' }, /downtime\.lognormal: must be longer/],
    [{ ...lognormal, ...measured }, /downtime: expected a duration/],
    [{ measured: 'times.csv' }, /downtime: expected .*column: NAME/],
    [{ ...measured, column: 'fix' }, /times\.csv:1: expected a CSV file with the columns fix/],
    [{ ...measured, column: 'ticket' }, /times\.csv:2: ticket is "a"; expected a duration/],
  ])
    assert.throws(() => draw({ failures: { random: [{ uptime: '1h', downtime }] } }), cause);
});

const logged = (trace, more, rows = 'node-1,1h,2h\nnode-2,5h,7h') => ({
  failures: { trace: { format: 'csv', file: 'o.csv', ...trace } },
  files: { 'o.csv': `node,start,end\n${rows}\n` },
  duration: '12h',
  ...more,
});
const hoursOf = (outages) =>
  outages
    .filter(({ fromMs }) => fromMs < 12 * hourMs)
    .map(({ fromMs, untilMs }) => `${fromMs / hourMs}..${untilMs / hourMs}`);

test('a file of outages repeats, and starts at a given point', () => {
  assert.equal(hoursOf(draw(logged({ repeat: '6h' }))), ['1..2', '5..7', '7..8', '11..13']);
  assert.equal(hoursOf(draw(logged({ from: '6h' }))), ['-5..-4', '-1..1']);
  assert.equal(hoursOf(draw(logged({ repeat: '10h', from: '4h' }))), ['-3..-2', '1..3', '7..8', '11..13']);
  assert.throws(() => draw(logged({ repeat: '4h' })), /trace\.repeat: 1 of the outages .* after this period/);
  assert.throws(() => draw(logged({ repeat: '4h' }, {}, 'node-1,1h,')), /trace\.repeat: .* has no end/);
  assert.throws(() => draw(logged({ from: '7h' })), /trace\.from: all outages .* have ended/);
  assert.throws(() => draw(logged({ from: 'random' })), /trace\.from: .* add "repeat"/);
  assert.throws(() => draw(logged({ from: 'anywhere' })), /trace\.from: expected a duration/);
});

test('a seeded start stays within the file, and with repeat every seed meets the same downtime per period', () => {
  const starts = new Set();
  for (let seed = 1; seed <= 40; seed++) {
    const [first] = draw(logged({ from: 'random' }, { duration: '3h' }), seed);
    assert.ok(first.fromMs >= -3 * hourMs && first.fromMs <= hourMs);
    starts.add(first.fromMs);
    const downMs = draw(logged({ repeat: '6h', from: 'random' }), seed)
      .map(({ fromMs, untilMs }) => Math.max(0, Math.min(untilMs, 12 * hourMs) - Math.max(fromMs, 0)))
      .reduce((sum, ms) => sum + ms);
    assert.is(downMs, 6 * hourMs);
  }
  assert.is(starts.size, 40);
});

async function warningsOf(options) {
  const study = load({ seeds: 3, ...options });
  const results = await Promise.all(study.runs.map((run) => executeRun(study, run)));
  return compare(results)[0].warnings.join('\n');
}

test('the results warn of seeds that choose among a few outages', async () => {
  const failures = { faults: [{ at: '1m', kill: 'random node', for: '1m' }] };
  assert.match(await warningsOf({ failures, duration: '5m', seeds: 20 }), /The 20 seeds played only \d different sets/);
  assert.not.match(await warningsOf({ failures, duration: '5m', seeds: 3 }), 'different sets');
});

test('the results warn of a short file, and of seeds that played the same', async () => {
  const short = /outages span only 0\.83% of the run/;
  const same = /All 3 seeds played the same workload and outages/;
  const found = async (trace, more) => {
    const warnings = await warningsOf(logged(trace, { duration: '30d', ...more }));
    return [short.test(warnings), same.test(warnings)];
  };
  assert.equal(await found({}), [true, true]);
  assert.equal(await found({}, { workload: { tasks: [{ count: 2, work: lognormal }] } }), [true, false]);
  assert.equal(await found({ repeat: '1d' }), [false, true]);
  assert.equal(await found({ repeat: '1d', from: 'random' }), [false, false]);
  const early = { duration: '30d', seeds: 1, stopWhenDone: true, workload: { tasks: [{ count: 1, work: '4h' }] } };
  assert.is(await warningsOf(logged({}, early, 'node-1,1m,2m\nnode-2,5h,7h')), '');
});

test.run();
