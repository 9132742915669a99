// What becomes of the lab's tasks under each queue, and how the results report it.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { byPriority, WaitingGangs } from '../../sim/lab/engine/gangs/waiting.ts';
import { Pending } from '../../sim/lab/engine/timeline/pending.ts';
import { drawOutages } from '../../sim/lab/experiment/failures.ts';
import { writeResults } from '../../sim/lab/report.ts';
import { reportText } from '../../sim/lab/results/blocks.ts';
import { outcomeWarnings } from '../../sim/lab/results/outcome-warnings.ts';
import { scaleFor, yAxis } from '../../sim/lab/results/plots.ts';
import { executeRun } from '../../sim/lab/run.ts';
import { kill, load, play } from './lab-study.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-outcomes-'));
test.after(() => rmSync(dir, { recursive: true }));

const job = (name, gang, work, more) => ({ name, gang, work, count: 1, cpu: 4, toleration: '0s', ...more });
const study = (count, tasks, more) => ({
  startup: '0s',
  detection: '0s',
  nodes: [{ count }],
  workload: { tasks },
  ...more,
});
const column = ({ tasks }, field) => Object.fromEntries(tasks.map((task) => [task.name, task[field]]));
const near = (actual, expected, share) =>
  assert.ok(Math.abs(actual / expected - 1) <= share, `${actual} is not near ${expected}`);

function ordering(comparison) {
  const module = join(dir, 'order.mjs');
  writeFileSync(module, `export default { order: (tasks) => tasks.toSorted((a, b) => ${comparison}) };`);
  return { module };
}

async function report(options) {
  const experiment = load(options);
  const results = [];
  for (const run of experiment.runs) results.push(await executeRun(experiment, run));
  return reportText(writeResults(experiment, results, dir));
}

test('every gang and plain task ends with one outcome, and each bad one has a warning', async () => {
  for (const gang of [1, undefined]) {
    const nodes = [{ count: 4 }, { name: 'big', cpu: 8 }];
    const tasks = [
      job('stuck', gang, '1d', { cpu: 8 }),
      job('completed', gang, '10s'),
      job('left', gang, '1d', { for: '10s' }),
      job('never-started', gang, '1s', { cpu: 8 }),
      job('running', gang, '1d'),
      ...(gang ? [job('timed-out', 1, '1d', { timeLimit: '5s' })] : []),
    ];
    const run = await play(study(0, tasks, { nodes, faults: [kill('node big')] }));
    assert.equal(
      run.tasks.map(({ outcome }) => outcome),
      tasks.map(({ name }) => name),
    );
    assert.equal(Object.values(run.result.taskSummary.groups[0].counts), [1, gang ?? 0, 1, 1, 1, 1]);
    assert.is(outcomeWarnings([run.result]).length, tasks.length - 2);
  }
});

test('percentiles and bounded slowdown are taken over tasks, and by their size', async () => {
  const said = await report(study(2, [job('a', 2, '100s'), job('b', 1, '2s'), job('c', 2, '51s')]));
  assert.match(said, /all +p +3 of 3 +67.33 +100 +102 +102 +4.733\n/);
  assert.match(said, /2-4 +p +2 of 2 +51 +0 +102 +102 +2\n/);
  assert.match(readFileSync(join(dir, 'outcomes.csv'), 'utf8'), 'c,w,f,p,1,1,1,1,0,0,0,0,0,100,100,100,100,10.2,');
});

test('only a gang of several pods gets the advice about "hold"', async () => {
  const warningFor = async (gang) => {
    const { result } = await play(study(2, [job('a', gang, '1h')], { faults: [kill('all')] }));
    return outcomeWarnings([result])[0];
  };
  assert.match(await warningFor(2), 'unless it has "hold"');
  assert.match(await warningFor(undefined), /lacked nodes at the end \(a\)[^"]*$/);
});

test('a policy wins nothing by the end of the run, or by leaving a task out', async () => {
  const policies = { fifo: { queue: 'in-order' }, lifo: { scheduler: ordering('b.id - a.id') } };
  const options = (more, metric) =>
    study(1, [job('long', 1, '900s', more), job('short', 1, '200s')], { policies, seeds: 6, metrics: [metric] });
  assert.match(
    await report(options({}, 'completionTime')),
    /fifo +1000 ± 0 .*\n +lifo +650 ± 0 .* better\n +Winner: lifo/,
  );
  const leaving = await report(options({ for: '950s' }, 'completionTime'));
  assert.match(leaving, /lifo +unknown\n +No winner, because the result is unknown for lifo/);
  assert.match(leaving, 'completionTime is unknown, because 6 tasks left or timed out');
  assert.match(await report(options({ for: '950s' }, 'waitingTime')), 'No winner: lifo leads, but left out 6 tasks');
  assert.not.match(readFileSync(join(dir, 'summary.csv'), 'utf8'), /waitingTime,.*,true,/);
});

test('the chart of nodes has a panel for each policy of a long sweep', async () => {
  const sweep = { setting: 'startup', values: ['1s', '2s', '3s', '4s', '5s', '6s'], tradeoff: null };
  await report(study(1, [job('a', 1, '70s')], { policies: { a: {}, b: {}, c: {} }, sweep }));
  const chart = readFileSync(join(dir, 'c_w_f_nodes.svg'), 'utf8');
  assert.equal(chart.match(/\w@\w+/g), ['a@1s', 'a@6s', 'b@1s', 'b@6s', 'c@1s', 'c@6s']);
});

test('the chart of nodes shows a task, an outage and idle time where they were', async () => {
  await report(study(1, [job('a', 1, '70s')], { duration: '280s', faults: [kill('node node-1', '20s')] }));
  const chart = readFileSync(join(dir, 'c_w_f_nodes.svg'), 'utf8');
  for (const stripe of ['M0,0.5H70" stroke="#56b4e9', 'M100,0.5H120" stroke="#b00000', 'M70,0.5H100M120,0.5H280'])
    assert.match(chart, stripe);
});

test('a logarithmic axis has a place for zero, and long labels are shortened', () => {
  assert.equal([0, 10, 100, 1000].map(scaleFor([0, 10, 1000], [0, 300], true)).map(Math.round), [0, 100, 200, 300]);
  assert.match(yAxis(scaleFor([0, 22e6], [300, 0], false), 76, 600).at(-1).markup, '>22M<');
});

test('a task that requeues goes to the back, and times out only if it saved nothing', async () => {
  const limited = (every) => job('a', 1, '200s', { timeLimit: '100s', requeue: true, checkpoint: { every } });
  // Each attempt saves 80 s.
  assert.equal(column(await play(study(1, [limited('40s'), job('b', 1, '50s')])), 'completed'), { a: 290, b: 150 });
  assert.equal(column(await play(study(1, [limited('150s')])), 'outcome'), { a: 'timed-out' });
  assert.throws(() => load(study(1, [job('a', 1, '1s', { requeue: true })])), /a timeLimit and a checkpoint/);
});

test('backfilling tries other nodes if the best one is reserved', async () => {
  const tasks = [
    ['a', 3, '900s'],
    ['b', 1, '100s'],
    ['big', 4, '100s'],
    ['small', 1, '500s'],
    ['late', 1, '500s'],
  ].map(([name, cpu, work]) => job(name, 1, work, { cpu, timeLimit: work }));
  const run = await play(study(2, tasks, { policy: { queue: 'backfill' } }));
  assert.equal(column(run, 'started'), { a: 0, b: 0, big: 100, small: 0, late: 200 });
});

test('under least attained service a new gang preempts one that has run for long', async () => {
  const tasks = [job('old', 2, '500s', { checkpoint: { every: '30s' } }), job('new', 1, '50s', { every: '100s' })];
  const scheduler = { module: 'least-attained-service.mts', parameters: { podHours: 0.05 } };
  const under = async (queue) => column(await play(study(2, tasks, { policy: { queue, scheduler } })), 'completed');
  assert.equal(await under('preemptive'), { old: 560, new: 150 });
  assert.equal(await under('priority'), { old: 500, new: 550 });
});

test('preemptive last-come-first-served has the response time of queueing theory', async () => {
  const tasks = [job('a', 1, '10m', { count: 6000, every: { exponential: '20m' }, checkpoint: { every: '1ms' } })];
  const policy = { queue: 'preemptive', scheduler: ordering('b.id - a.id') };
  // S / (1 - load). Without preemption it would be 900 s.
  near((await play(study(1, tasks, { policy, duration: '100d', rowsPerRun: 0 }))).completionTime, 1200, 0.08);
});

test('nodes of random ages fail at the long-run rate from the start', () => {
  const dayMs = 86_400_000;
  const nodes = Array.from({ length: 20_000 }, (_, at) => ({
    name: `${at}`,
    labels: { 'kubernetes.io/hostname': `${at}` },
  }));
  // Each has a mean of 150 days.
  for (const uptime of [{ weibull: '118.5d', shape: 0.7 }, { weibull: '169.26d', shape: 2 }, '150d']) {
    const rule = { uptime, downtime: '50d' };
    const isFixed = uptime === '150d';
    assert.is(/All nodes are new/.test(load({ failures: { random: [rule] } }).notes[0]), isFixed);
    const { failures } = load({ failures: { random: [{ ...rule, ...(isFixed && { ages: 'random' }) }] } });
    const outages = drawOutages(failures.get('f'), nodes, 1, 30 * dayMs);
    near(outages.filter(({ fromMs }) => fromMs > 0).length, (20_000 * 30) / 200, 0.05);
    near(outages.filter(({ fromMs }) => fromMs <= 0).length, 20_000 / 4, 0.05);
    const earlier = drawOutages(failures.get('f'), nodes, 1, dayMs, { fromMs: -30 * dayMs, untilMs: 0 });
    near(earlier.filter(({ untilMs }) => untilMs < 0).length, (20_000 * 30) / 200, 0.05);
  }
});

test('a scan of the queue visits the gangs of a sorted list, except those that it is told to skip', () => {
  const random = createRandom(1);
  const templates = [0, 0, 5].map((priority) => ({ spec: { priority } }));
  const waiting = new WaitingGangs();
  const all = [];
  for (let id = 1; id <= 400; id++) {
    all.push({
      id,
      turn: id,
      template: templates[random.below(3)],
      shape: { size: 1 },
      work: { limitMs: random.below(50) },
    });
    waiting.add(all.at(-1));
    waiting[random.below(4) === 0 ? 'add' : 'delete'](all[random.below(id)]);
    const limitMsMax = random.below(50) - 1;
    const sorted = [...waiting.values()].sort(byPriority);
    const isFirst = (gang) => sorted.find(({ template }) => template === gang.template) === gang;
    const visited = [];
    waiting.scan((gang) => {
      visited.push(gang);
      return { limitMsMax };
    });
    assert.equal(
      visited,
      sorted.filter((gang) => isFirst(gang) || gang.work.limitMs <= limitMsMax),
    );
  }
});

test('of the pending tasks that share a template, only the oldest is offered', () => {
  const random = createRandom(1);
  const templates = [{}, {}, {}];
  const slots = Array.from({ length: 12 }, (_, id) => ({ id, template: templates[id % 3], group: null }));
  const pending = new Pending();
  const plain = new Set();
  for (let step = 0; step < 1000; step++) {
    const [action, slot] = [random.below(2) ? 'add' : 'delete', slots[random.below(12)]];
    for (const each of [pending, plain]) each[action](slot);
    const oldest = [...Map.groupBy(plain, ({ template }) => template).values()].map(([first]) => first);
    assert.equal(
      pending.firsts().map((waiter) => waiter.slot),
      oldest,
    );
  }
});

test.run();
