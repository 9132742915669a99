// What a run of the lab measures: its window, after a warm-up, and the window's tasks to their end.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { drawOutages } from '../../sim/lab/experiment/failures.ts';
import { drawReplicas, drawTasks } from '../../sim/lab/experiment/workload.ts';
import { pack } from '../../sim/lab/model/packed.ts';
import { compare } from '../../sim/lab/results/compare.ts';
import { kill, load, play } from './lab-study.ts';

const instant = { startup: '0s', detection: '0s', nodes: [{ count: 1 }] };
const models = [{}, { queue: 'priority' }];
const hourMs = 3_600_000;

test('a task is followed through later outages, while averages over time cover the window', async () => {
  for (const policy of models) {
    const workload = { tasks: [{ count: 1, work: '1500s', cpu: 2 }] };
    const run = await play({ ...instant, policy, workload, faults: [kill('all', '100s', '1200s')] });
    assert.equal([run.completionTime, run.makespan, run.tasks[0].lost], [2800, 2800, 1200]);
    assert.equal([run.unavailability, run.cpuAllocated, run.nodeOutages], [0, 50, []]);
  }
});

test('tasks that arrive after the window compete with the measured ones, and are not measured', async () => {
  const tasks = [
    { name: 'long', count: 1, work: '1500s', cpu: 4, checkpoint: { every: '1s' } },
    { name: 'late', count: 1, every: '1200s', work: '100s', cpu: 4, priority: 1 },
    { name: 'early', count: 1, every: '10s', work: '100s', cpu: 4, priority: 1 },
  ];
  for (const policy of models) {
    const run = await play({ ...instant, policy, workload: { tasks } });
    assert.equal(
      run.tasks.map(({ name, completed }) => `${name} ${completed}`),
      ['long 1700', 'early 110'],
    );
    assert.is(run.makespan, undefined);
  }
});

test('a task that outlasts the limit leaves the times unknown, and an endless one is measured over the window', async () => {
  for (const policy of models) {
    const tasks = [
      { name: 'endless', count: 1, work: '100d', cpu: 1 },
      { name: 'short', count: 1, work: '2000s', cpu: 1 },
    ];
    const run = await play({ ...instant, policy, workload: { tasks } });
    assert.equal(
      run.tasks.map(({ ran }) => ran),
      [1000, 2000],
    );
    assert.equal([run.waitingTime, run.completionTime, run.boundedSlowdown], [0, undefined, undefined]);
    const backlog = await play({ ...instant, policy, workload: { tasks: [{ count: 5, work: '3000s', cpu: 4 }] } });
    assert.equal([backlog.tasksCompleted, backlog.waitingTime, backlog.waitingTimeP95], [60, undefined, undefined]);
  }
});

test('no task is followed beyond the end of the recorded outages', async () => {
  const completion = async (more) =>
    (
      await play({
        ...instant,
        workload: { tasks: [{ count: 1, work: '700s' }] },
        failures: { trace: { format: 'csv', file: 'o.csv', ...more } },
        files: { 'o.csv': 'node,start,end\nnode-1,10,20\nnode-1,600,900\n' },
      })
    ).completionTime;
  assert.equal([await completion({}), await completion({ repeat: '2000s' })], [undefined, 1600]);
});

test('a task that exceeds the cluster is rejected on arrival, and counts in no mean', async () => {
  const nodes = [{ count: 2, zones: ['a', 'b'] }];
  for (const [policy, big] of [
    [{}, { cpu: 8 }],
    [{ queue: 'in-order' }, { cpu: 8 }],
    [{ queue: 'in-order' }, { cpu: 4, gang: { size: 2, within: 'zone' } }],
  ]) {
    const tasks = [
      { count: 1, work: '100s', ...big },
      { count: 4, work: '100s', cpu: 4 },
    ];
    const run = await play({ ...instant, nodes, policy, workload: { tasks } });
    assert.equal([run.waitingTime, run.completionTime, run.tasksCompleted], [50, 150, 80]);
    assert.is(run.tasks[0].outcome, 'never-started');
  }
});

test('an endless stream fills the cluster before time 0, and one with a count starts empty', async () => {
  const stream = { every: '100s', work: '400s', cpu: 1 };
  for (const policy of models) {
    const warm = await play({ ...instant, nodes: [{ cpu: 5 }], policy, workload: { tasks: [stream] } });
    assert.equal([Math.round(warm.cpuAllocated), warm.tasks.length], [80, 9]);
    if (policy.queue) assert.equal([warm.timeUseful, warm.timeIdle].map(Math.round), [80, 20]);
    const cold = await play({
      ...instant,
      nodes: [{ cpu: 5 }],
      policy,
      workload: { tasks: [{ ...stream, count: 99 }] },
    });
    assert.is(cold.cpuAllocated, 60);
  }
  assert.match(
    load({ ...instant, workload: { tasks: [{ ...stream, cpu: 2 }] } }).notes[0],
    'about 200% of the cluster',
  );
});

test('the failover of an outage that began before time 0 is not counted', async () => {
  const run = await play({
    policy: { scheduler: { ties: 'name' } },
    failures: { trace: { format: 'csv', file: 'o.csv' } },
    files: { 'o.csv': 'node,start,end\nnode-1,-12,500\n' },
  });
  assert.equal([run.downtime, run.podsMoved], [3, 0]);
});

test('a task without work starts out ready, also if some node starts out down', async () => {
  const run = await play({
    workload: { tasks: [{ count: 2, for: '1h' }] },
    policy: { scheduler: { ties: 'name' } },
    failures: { trace: { format: 'csv', file: 'o.csv' } },
    files: { 'o.csv': 'node,start,end\nnode-3,-12,500\n' },
  });
  assert.is(run.unavailability, 0);
});

test('drawing further into the future or the past only adds outages and tasks', () => {
  const rule = { uptime: { weibull: '2h', shape: 0.7 }, downtime: { exponential: '20m' } };
  const flap = { down: { exponential: '1m' }, up: { exponential: '2m' } };
  const { failures, clusters, workloads } = load({
    workload: { tasks: [{ every: { exponential: '10m' }, work: { exponential: '1m' }, timeLimit: '110%..300%' }] },
    failures: {
      random: [rule, { ...rule, flap }, { ...rule, permanent: '20%' }, { ...rule, share: '50%' }],
      faults: [{ at: '1m', every: '1h', kill: 'random node', for: '1m' }],
    },
  });
  for (let seed = 1; seed <= 20; seed++) {
    const outages = (from, until) =>
      drawOutages(failures.get('f'), clusters.get('c'), seed, 5 * hourMs, {
        fromMs: from * hourMs,
        untilMs: until * hourMs,
      })
        .filter(({ untilMs }) => untilMs > 0)
        .map((each) => JSON.stringify(each));
    assert.equal([...outages(0, 5), ...outages(5, 9)].sort(), outages(-3, 9).sort());
    const later = drawTasks(workloads.get('w'), seed, { fromMs: 5 * hourMs, untilMs: 9 * hourMs });
    assert.equal(
      [...drawReplicas(workloads.get('w'), seed, 5 * hourMs), ...later],
      drawReplicas(workloads.get('w'), seed, 9 * hourMs),
    );
  }
});

test('a seed is never left out for its result', () => {
  const taskSummary = { stages: pack(new Uint8Array()) };
  const runs = Object.entries({ safe: [9, 9, 9], risky: [5, undefined, 5], slow: [12, 13, 14] }).flatMap(
    ([policy, values]) =>
      values.map((makespan, seed) => ({ policy, seed, taskSummary, metrics: makespan ? { makespan } : {} })),
  );
  const [{ policies, verdicts, winner }] = compare(runs);
  assert.equal([policies.map(({ n }) => n), verdicts[0].unknown, winner], [[3, 3], ['risky'], null]);
});

test.run();
