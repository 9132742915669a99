// Verdicts that luck or a task left out must not decide.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { stages } from '../../sim/lab/model/outcomes.ts';
import { pack } from '../../sim/lab/model/packed.ts';
import { compare } from '../../sim/lab/results/compare.ts';
import { comparisonTable } from '../../sim/lab/results/text.ts';
import { executeRun } from '../../sim/lab/run.ts';
import { kill, load } from './lab-study.ts';

async function comparisonOf(metric, options) {
  const study = load({ seeds: 6, nodes: [{ count: 20 }], faults: [kill('node node-3')], ...options });
  const results = await Promise.all(study.runs.map((run) => executeRun(study, run)));
  return compare(results).find((each) => each.metric === metric);
}

test('a policy that a fixed outage happened to miss in a few seeds is no winner', async () => {
  // One loses a pod in every seed, and the other all twenty in one seed of twenty.
  const policies = { apart: 'default', together: 'best-fit' };
  const pods = { count: 20, cpu: '100m' };
  for (const [metric, workload] of Object.entries({
    downtime: { services: [{ name: 'web', ...pods }] },
    podsMoved: { services: [{ name: 'web', ...pods }] },
    workLost: { tasks: [{ work: '500s', ...pods }] },
  })) {
    const { policies: results, verdicts } = await comparisonOf(metric, { policies, workload });
    assert.is(results[1].mean, 0, metric);
    assert.equal([verdicts[0].winner, verdicts[0].doubt, verdicts[0].seedsNeeded], [null, 'few-outages', 30], metric);
  }
});

test('a fixed outage that hits both policies alike in every seed decides', async () => {
  const policies = { fast: {}, slow: { timings: 'kubernetes' } };
  const workload = { services: [{ name: 'web', count: 20, cpu: '100m' }] };
  assert.is((await comparisonOf('downtime', { policies, workload })).winner, 'fast');
});

test('a policy that never starts the largest gang wins none of its metrics', () => {
  const runOf = (policy, seed, stage, metrics) => ({
    policy,
    seed,
    metrics,
    taskSummary: { stages: pack(Uint8Array.of(stages.completed, stage)) },
  });
  const runs = [0, 1, 2].flatMap((seed) => [
    runOf('fair', seed, stages.completed, { ettrLargest: 80 + seed, failuresLargest: 20 + seed }),
    runOf('starving', seed, 0, { ettrLargest: 99, failuresLargest: 0 }),
  ]);
  assert.equal(
    compare(runs).map(({ winner, verdicts }) => [winner, verdicts[0].doubt]),
    [
      [null, 'unserved'],
      [null, 'unserved'],
    ],
  );
});

test('the table says why a policy is better although the interval includes zero', () => {
  const rowFor = (last) => {
    const runs = [10, 11, 12, 13, 14, last].flatMap((downtime, seed) => [
      { policy: 'good', seed, metrics: { downtime: 1 } },
      { policy: 'bad', seed, metrics: { downtime } },
    ]);
    return comparisonTable(compare(runs)[0]).rows[2].slice(-2);
  };
  assert.equal(rowFor(15), ['+11.5 ± 2', 'worse']);
  assert.equal(rowFor(1000), ['+175.7 ± 420', 'worse, with outliers capped']);
});

test.run();
