// The lab's verdicts and intervals are wrong no more often than they claim, and real differences are still found.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom, uniform } from '../../cluster/random.ts';
import { builtInPolicies } from '../../actors/leader/scheduler/policies.ts';
import { LabCluster } from '../../sim/lab/engine/cluster.ts';
import { Timeline } from '../../sim/lab/engine/timeline.ts';
import { drawRun } from '../../sim/lab/experiment/draw.ts';
import { partsOf } from '../../sim/lab/experiment/load.ts';
import { resample } from '../../sim/lab/model/distribution.ts';
import { compare } from '../../sim/lab/results/compare.ts';
import { executeRun } from '../../sim/lab/run.ts';
import { load } from './lab-study.ts';

const range = (length) => [...Array(length).keys()];
const report = (text) => process.env.SHOAL_CALIBRATION && console.log(text);

/** For each seed, a run of each policy. All place pods at random, each by its own draws, and meet the same outages. */
function poolOf(options, seeds, startupsMs) {
  const study = load(options);
  const parts = partsOf(study, study.runs[0]);
  const policy = { ...builtInPolicies.get('random'), repair: false };
  return range(seeds).map((seed) => {
    const { replicas, outages } = drawRun(parts, seed);
    return startupsMs.map((startupMs, at) => {
      const cluster = new LabCluster(parts.nodes, { policy, seed: 100 * seed + at });
      const { duration: durationMs, detection: detectionMs } = study.spec;
      const timeline = new Timeline(cluster, { durationMs, detectionMs, startupMs, timings: parts.settings.timings });
      const { downtime } = timeline.run(replicas, outages).metrics;
      return { metrics: { downtime }, evidence: { ...timeline.evidence(), isRandom: true, halts: null } };
    });
  });
}

/** `runsOf` returns one seed's run of each policy. */
const studyOf = (seeds, runsOf) =>
  compare(range(seeds).flatMap((seed) => runsOf().map((run, at) => ({ ...run, seed, policy: `p${at}` }))))[0];

/** The % of 400 studies that call any policy better than another. */
function falseAlarms(name, seeds, runsOf) {
  const count = range(400).filter(() => studyOf(seeds, runsOf).differences.some(({ better }) => better)).length;
  report(`${name}: ${count / 4}%`);
  return count / 4;
}

const failing = (uptime, replicas) => ({
  duration: '10d',
  nodes: [{ count: 4 }],
  workload: { services: [{ name: 'web', count: 3, replicas }] },
  failures: { random: [{ uptime: { exponential: uptime }, downtime: '1m' }] },
});

for (const [losses, options] of [
  ['frequent', failing('1d', 1)],
  ['rare', failing('2d', 2)],
]) {
  test(`equal policies with ${losses} losses rarely get a winner`, () => {
    const pool = poolOf(options, 40, Array(12).fill(5000));
    const random = createRandom(1);
    for (const policies of [2, 12]) {
      // Dealing each seed's runs anew makes the policies equal also within the pool.
      const runsOf = () => resample(pool[random.below(pool.length)], random).take(policies).toArray();
      assert.ok(falseAlarms(`${losses}, ${policies} policies`, 10, runsOf) <= 7);
    }
  });
}

test('a policy that loses rarely and much is no better than one that loses often and little', () => {
  const random = createRandom(1);
  function runOf(outages, chance) {
    const costs = range(outages).map(() => (uniform(random) < chance ? 1 / chance : 0));
    const evidence = { isRandom: true, outages, halts: null, costs: { downtime: costs } };
    return { metrics: { downtime: costs.reduce((sum, cost) => sum + cost) }, evidence };
  }
  // The chances are those of random placement and of copysets on 30 nodes, of which six fail.
  for (const [policies, outages] of [
    [2, 1],
    [2, 10],
    [2, 30],
    [12, 1],
    [12, 10],
    [12, 30],
  ]) {
    const runsOf = () => range(policies).map((at) => runOf(outages, at % 2 === 0 ? 0.39 : 0.049));
    assert.ok(falseAlarms(`lopsided, ${policies} policies, ${outages} outages a seed`, 10, runsOf) <= 7);
  }
});

test('a difference of a fifth is found in nine of ten studies of ten seeds and a month', () => {
  const options = {
    ...failing('10d', 1),
    duration: '30d',
    nodes: [{ count: 30 }],
    workload: { services: [{ name: 'web', count: 40 }] },
  };
  // A failover takes 15 s under one policy, and 18 s under the other.
  const pool = poolOf(options, 60, [5000, 8000]);
  const random = createRandom(1);
  const found = range(400).filter(() => studyOf(10, () => pool[random.below(pool.length)]).winner === 'p0').length;
  report(`found: ${found / 4}%`);
  assert.ok(found >= 360, `${found} of 400`);
});

/** In how many of 100 studies of ten seeds the metric's interval holds the value. */
async function coverage(metric, due, options) {
  const study = load({ seeds: 1000, startup: '0s', rowsPerRun: 0, ...options });
  let held = 0;
  for (let first = 0; first < 1000; first += 10) {
    const results = [];
    for (const run of study.runs.slice(first, first + 10)) results.push(await executeRun(study, run));
    const [low, high] = compare(results).find((each) => each.metric === metric).policies[0].interval;
    if (low <= due && due <= high) held += 1;
  }
  report(`${metric}: ${held} of 100`);
  return held;
}

test("the intervals hold Erlang's wait of M/M/2", async () => {
  const load = 0.5;
  const tasks = [{ every: { exponential: '100s' }, work: { exponential: '100s' }, cpu: 1 }];
  const options = { duration: '4h', nodes: [{ count: 2, cpu: 1 }], workload: { tasks }, policy: { queue: 'in-order' } };
  assert.ok((await coverage('waitingTime', (100 * load ** 2) / (1 - load ** 2), options)) >= 90);
});

test("the intervals hold Daly's completion time, although the job outlasts the duration", async () => {
  const stretch = (seconds) => 3600 * Math.expm1(seconds / 3600);
  const options = {
    duration: '2h',
    nodes: [{ count: 1 }],
    workload: { tasks: [{ count: 1, work: '4h', checkpoint: { every: '30m', takes: '2m' } }] },
    failures: { random: [{ uptime: { exponential: '1h' }, downtime: '1ms' }] },
  };
  assert.ok((await coverage('completionTime', 7 * stretch(1920) + stretch(1800), options)) >= 90);
});

test('the intervals hold the unavailability of a renewal process', async () => {
  // A Weibull time of shape 1/2 has a mean of twice its scale.
  const rule = { uptime: { weibull: '270m', shape: 0.5 }, downtime: '1h' };
  const options = { duration: '2d', nodes: [{ count: 1 }], failures: { random: [rule] } };
  assert.ok((await coverage('unavailability', 10, options)) >= 90);
});

test.run();
