// The lab's gangs: how they start, fail and wait, and what a policy may decide about them.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { FailureHistory } from '../../sim/lab/engine/history.ts';
import { drawReplicas } from '../../sim/lab/experiment/workload.ts';
import { compare } from '../../sim/lab/results/compare.ts';
import { outcomeWarnings } from '../../sim/lab/results/outcome-warnings.ts';
import { executeRun } from '../../sim/lab/run.ts';
import { kill, load, play, timesOf } from './lab-study.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-gangs-'));
test.after(() => rmSync(dir, { recursive: true }));

function write(name, text) {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

/** Each pod fills one of the default nodes. */
const job = (name, gang, work, more) => ({ name, gang, work, count: 1, cpu: 4, toleration: '0s', ...more });
const instant = { startup: '0s', detection: '0s' };
const run = (count, tasks, more) => play({ ...instant, nodes: [{ count }], workload: { tasks }, ...more });
const startsOf = ({ tasks }) => Object.fromEntries(tasks.map(({ name, started }) => [name, started]));
const parts = ['timeUseful', 'timeLost', 'timeCheckpoints', 'timeRestarts', 'timeWaiting', 'timeIdle'];
const near = (actual, expected, margin = 1e-6) =>
  assert.ok(Math.abs(actual - expected) <= margin, `${actual} is not within ${margin} of ${expected}`);
const byName = { scheduler: { ties: 'name' } };

test('a gang that loses a pod keeps its other nodes, and returns to its last checkpoint', async () => {
  const checkpoint = { every: '100s', takes: '10s', restore: '20s' };
  const result = await run(3, [job('a', { size: 2, restart: '7s' }, '300s', { checkpoint, toleration: '30s' })], {
    startup: '5s',
    faults: [kill('node node-1', undefined, '150s')],
    policy: byName,
  });
  const bound = result.events.filter(({ event }) => event === 'bound').map(({ time, node }) => `${time} ${node}`);
  assert.equal(bound, ['0 node-1', '0 node-2', '180 node-3']);
  // Evicted at 180 s, restarted at 212 s, and then 200 s of work with one checkpoint.
  assert.is(result.tasks[0].completed, 422);
  const { useful, lost, checkpoints, restarts, waiting, failures } = result.gangs[0];
  assert.equal([useful, lost, checkpoints, restarts, waiting, failures], [600, 70, 40, 74, 60, 1]);
  near(result.ettr, (100 * 300) / 422);
  near(result.timeIdle, 100 - (100 * 2 * 422) / 3000);
});

test('without a replacement a gang waits for the repair, or gives up its nodes after hold', async () => {
  const faults = [kill('node node-1', '400s')];
  const other = job('b', 1, '50s');
  assert.equal(startsOf(await run(2, [job('a', 2, '200s'), other], { faults })), { a: 0, b: 700 });
  const held = await run(2, [job('a', { size: 2, hold: '60s' }, '200s'), other], { faults });
  assert.equal([startsOf(held).b, held.tasks[0].completed], [160, 700]);
});

test('an elastic gang goes on with fewer pods, and grows at a checkpoint', async () => {
  const tasks = [job('a', { size: 4, min: 2 }, '500s', { checkpoint: { every: '100s' } })];
  const result = await run(4, tasks, { faults: [kill(['node node-1', 'node node-2'], '150s')] });
  // At half its speed from 100 s until the checkpoint at 300 s.
  assert.equal([timesOf(result, 'bound').slice(4), result.tasks[0].completed, result.timeLost], [[300, 300], 600, 0]);
});

test('a gang lies within one rack, and is repaired only there', async () => {
  const cluster = { nodes: [{ count: 6 }], rackSize: 3, voters: 'external' };
  const tasks = [job('a', { size: 2, within: 'rack' }, '500s', { count: 3 })];
  const faults = [kill('node node-1'), kill('node node-2', '100s', '200s')];
  const { events } = await run(6, tasks, { cluster, faults, policy: byName });
  const nodesOf = (gang) =>
    events.filter(({ event, name }) => event === 'bound' && name === gang).map(({ time, node }) => `${time} ${node}`);
  assert.equal(nodesOf('a#1'), ['0 node-1', '0 node-2', '100 node-3', '300 node-2']);
  assert.equal(nodesOf('a#2'), ['0 node-4', '0 node-5']);
  assert.equal(nodesOf('a#3'), ['500 node-4', '500 node-5']);
});

test('spares take only replacements, and a repaired node becomes one', async () => {
  const tasks = [job('a', 2, '600s'), job('b', 1, '10s')];
  const faults = [kill('node node-2', '50s'), kill('node node-3', undefined, '200s')];
  const result = await run(3, tasks, { faults, policy: { ...byName, spares: 1 } });
  assert.equal([timesOf(result, 'bound'), result.timeWaiting], [[0, 0, 100, 200, 800], 0]);
});

test('spares are nodes that a gang can use', async () => {
  const nodes = [{ name: 'head', count: 2, cpu: 2 }, { count: 3 }];
  const tasks = [job('a', 2, '600s'), job('b', 1, '600s')];
  const mixed = await run(5, tasks, { nodes, faults: [kill('node node-2')], policy: { ...byName, spares: 1 } });
  assert.equal([startsOf(mixed).b, mixed.timeWaiting], [700, 0]);
});

test('a share of spares that is a whole number is not rounded up', async () => {
  assert.is(startsOf(await run(375, [job('a', 375 - 33, '1s')], { policy: { spares: '8.8%' } })).a, 0);
});

test('preemption takes whole gangs, and no more than it needs', async () => {
  const urgent = (size) => job('urgent', size, '100s', { priority: 9, every: '100s' });
  const tasks = [job('old', 2, '500s'), job('new', 3, '500s')];
  const victimsOf = ({ events }) => events.filter(({ event }) => event === 'preempted').map(({ name }) => name);
  assert.equal(victimsOf(await run(5, [...tasks, urgent(1)])), ['new#1', 'new#1', 'new#1']);
  assert.equal(victimsOf(await run(5, [...tasks, urgent(6)])), []);
  const single = { name: 'pod', count: 1, every: '100s', for: '10s', cpu: 4, priority: 9 };
  assert.equal(victimsOf(await run(2, [tasks[0], single])), ['old#1', 'old#1']);
  const workload = { services: [{ name: 'web', cpu: 4 }], tasks: [urgent(2)] };
  assert.equal(victimsOf(await run(2, [], { workload })), ['web']);
  const picky = write('picky.mjs', 'export default { score: (pod) => (pod.priority > 0 ? "never" : 0) };');
  assert.equal(victimsOf(await run(5, [...tasks, urgent(1)], { policy: { scheduler: { module: picky } } })), []);
});

test('each discipline lets other tasks pass a large gang differently, and a time limit ends a task', async () => {
  const limited = (name, size, work, timeLimit = work) => job(name, size, work, { timeLimit });
  const tasks = [
    limited('a', 2, '100s'),
    limited('big', 3, '100s'),
    limited('long', 1, '900s', '300s'),
    limited('short', 1, '90s'),
  ];
  const under = (queue) => run(3, tasks, { policy: { queue } });
  assert.equal(startsOf(await under('priority')), { a: 0, big: 300, long: 0, short: 100 });
  assert.equal(startsOf(await under('in-order')), { a: 0, big: 100, long: 200, short: 200 });
  const backfilled = await under('backfill');
  assert.equal(startsOf(backfilled), { a: 0, big: 100, long: 200, short: 0 });
  assert.equal([timesOf(backfilled, 'timed-out'), backfilled.tasksCompleted], [[500], 75]);
});

/** EASY backfilling on a count of nodes. Returns each job's start, and the first time that it was promised. */
function easy(nodes, jobs) {
  const starts = new Map();
  const promises = new Map();
  for (let now = 0; starts.size < jobs.length; now++) {
    const running = () => jobs.filter((each) => starts.get(each) + each.work > now);
    const free = () => running().reduce((left, { size }) => left - size, nodes);
    let shadow = null;
    let extra = 0;
    for (const each of jobs.filter((one) => one.arrival <= now && !starts.has(one))) {
      const fits = each.size <= free();
      if (shadow === null && fits) starts.set(each, now);
      else if (shadow === null) {
        const freeAt = (time) =>
          running().reduce((n, one) => n + (starts.get(one) + one.limit <= time ? one.size : 0), free());
        for (shadow = now; freeAt(shadow) < each.size;) shadow++;
        extra = freeAt(shadow) - each.size;
        if (!promises.has(each)) promises.set(each, shadow);
      } else if (fits && (now + each.limit <= shadow || each.size <= extra)) {
        starts.set(each, now);
        if (now + each.limit > shadow) extra -= each.size;
      }
    }
  }
  return { starts, promises };
}

test('backfilling starts 1,000 random queues as an independent implementation does, and keeps its promises', async () => {
  const experiment = load({
    ...instant,
    nodes: [{ count: 8 }],
    workload: { tasks: [job('a', 1, '1s', { timeLimit: '1s' })] },
    policy: { queue: 'backfill' },
  });
  const { template } = experiment.workloads.get('w').tasks[0];
  let passed = 0;
  for (let seed = 1; seed <= 1000; seed++) {
    const random = createRandom(seed);
    let arrival = 0;
    const jobs = Array.from({ length: 12 }, () => {
      const work = 1 + random.below(20);
      arrival += random.below(4);
      return {
        arrival,
        work,
        limit: work + random.below(2) * random.below(20),
        size: 1 + random.below(1 + random.below(8)),
      };
    });
    const traced = jobs.map((each) => ({
      template,
      fromMs: each.arrival * 1000,
      untilMs: Infinity,
      work: { ms: each.work * 1000, limitMs: each.limit * 1000, gang: { size: each.size } },
    }));
    const workloads = new Map([['w', { groups: [], tasks: [], traced }]]);
    const { details } = await executeRun({ ...experiment, workloads }, experiment.runs[0]);
    const started = details.tasks.map((row) => row[3]);
    const { starts, promises } = easy(8, jobs);
    assert.equal(
      started,
      jobs.map((each) => starts.get(each)),
      `seed ${seed}`,
    );
    for (const [each, time] of promises) assert.ok(started[jobs.indexOf(each)] <= time, `seed ${seed}`);
    if (started.some((time, at) => time < started[at - 1])) passed += 1;
  }
  assert.ok(passed > 900, `only ${passed} queues had a backfilled job`);
});

test('in random runs no gang is ever partly placed, and the parts of the time add up', async () => {
  const picky = write('odd.mjs', 'export default { score: (pod, node) => (node.name.endsWith("3") ? "odd" : 0) };');
  const seen = new Set();
  for (let seed = 1; seed <= 60; seed++) {
    const random = createRandom(seed);
    const pick = (...choices) => choices[random.below(choices.length)];
    const tasks = ['a', 'b', 'c', 'd'].map((name) => {
      const size = 1 + random.below(6);
      const gang = {
        size,
        min: pick(size, 1 + random.below(size)),
        within: pick(undefined, 'rack'),
        hold: pick(undefined, '30s'),
      };
      const sizes = {
        cpu: pick(1, 2, 4),
        gpu: pick(0.5, 1, 2),
        priority: pick(0, 0, 5),
        toleration: pick('0s', '20s'),
      };
      const times = { every: { exponential: '150s' }, timeLimit: '150%', for: pick(undefined, '400s') };
      return job(name, gang, { exponential: '150s' }, { count: 8, ...sizes, ...times });
    });
    const outages = { uptime: { exponential: '600s' }, downtime: { exponential: '60s' }, permanent: 0.1 };
    const result = await play({
      seeds: [seed],
      cluster: {
        nodes: [{ count: pick(12, 36), resources: { 'nvidia.com/gpu': 2 } }],
        rackSize: 6,
        voters: pick(undefined, 'external'),
      },
      workload: {
        tasks,
        services: [{ name: 'web', replicas: 2, gpu: 1, priority: 3 }],
        checkpoint: { every: '40s', takes: '3s' },
      },
      failures: { random: [outages, { ...outages, action: pick('isolate', 'pause') }] },
      policy: {
        queue: pick('priority', 'in-order', 'backfill'),
        spares: pick(0, 2),
        scheduler: pick('default', { module: picky }),
      },
    });
    near(
      parts.reduce((sum, part) => sum + result[part], 0),
      100,
    );
    const held = new Map();
    for (const [, events] of Map.groupBy(
      result.events.filter(({ name }) => name !== 'web'),
      ({ time }) => time,
    )) {
      for (const [at, { name, event, node, replica }] of events.entries()) {
        seen.add(event);
        const nodes = held.get(name) ?? new Map();
        held.set(name, nodes);
        if (event === 'bound') nodes.set(replica, node);
        if (['evicted', 'preempted', 'gave-way', 'left'].includes(event)) nodes.delete(replica);
        if (events.slice(at + 1).some((later) => later.name === name && later.event === event)) continue;
        const { size, min, within } = tasks.find((task) => name.startsWith(task.name)).gang;
        if (event === 'bound')
          assert.ok(nodes.size >= min && nodes.size <= size, `seed ${seed}: ${name} has ${nodes.size}`);
        if (event === 'preempted' || event === 'gave-way') assert.is(nodes.size, 0, `seed ${seed}: ${name}`);
        const racks = new Set(nodes.values().map((each) => Math.ceil(Number(each.slice(5)) / 6)));
        if (within) assert.ok(racks.size <= 1, `seed ${seed}: ${name} spans racks`);
      }
    }
  }
  for (const event of ['evicted', 'preempted', 'gave-way', 'timed-out', 'completed']) assert.ok(seen.has(event), event);
});

test("the useful share of a gang's time follows Daly's formula", async () => {
  const checkpoint = { every: '20m', takes: '3m', restore: '4m' };
  const failures = { random: [{ uptime: { exponential: '8h' }, downtime: '1s' }] };
  const more = { failures, startup: '2m', duration: '400d', rowsPerRun: 0 };
  const { ettr, timeBetweenFailures } = await run(10, [job('a', 8, '999d', { checkpoint })], more);
  near(ettr, (100 * 20) / (60 * Math.exp(6 / 60) * (Math.exp(23 / 60) - 1)), 1);
  near(timeBetweenFailures, 1, 0.04);
});

const decisions = { tasks: [job('a', 1, '150s'), job('b', 2, '150s')], checkpoint: { every: '1h', takes: '10s' } };

function assertDecided(result) {
  assert.equal(startsOf(result), { a: 220, b: 0 });
  // b saves every 40 s until its node fails, and every 80 s from then on.
  assert.equal([result.tasks[1].lost, result.checkpointInterval], [20, 80 / 60]);
}

const decide = (scheduler) =>
  run(2, [], { workload: decisions, faults: [kill('node node-1', '30s', '120s')], policy: { scheduler } });

test('a module with parameters orders the queue and sets intervals, and sees only the past', async () => {
  const module = write(
    'decide.mjs',
    `export default ({ parameters, nowMs, failuresOf }) => ({
      order: (queue) => queue.toSorted((a, b) => b.pods - a.pods),
      checkpointEveryMs(task, nodes) {
        parameters.calls = (globalThis.seenByPolicy ??= []).push([nowMs(), [...failuresOf('node-1')], task]);
        return parameters.seconds * 1000 * (1 + nodes.flatMap(failuresOf).length);
      },
    });`,
  );
  assertDecided(await decide({ module, parameters: { seconds: 40 } }));
  const [first, second] = globalThis.seenByPolicy;
  delete globalThis.seenByPolicy;
  assert.equal(
    [first.slice(0, 2), second.slice(0, 2)],
    [
      [0, []],
      [150_000, [{ startMs: 120_000, endMs: 150_000 }]],
    ],
  );
  assert.not.match(JSON.stringify(first), /150000|work/);
});

test('a program decides the same, and is sent nothing new unless the study asks', async () => {
  const program = (name, body) => [
    process.execPath,
    write(
      name,
      `require('readline').createInterface({ input: process.stdin }).on('line', (line) => { const m = JSON.parse(line); console.log(JSON.stringify(${body})); });`,
    ),
  ];
  const deciding = program(
    'decide.cjs',
    `m.queue ? { order: m.queue.sort((a, b) => b.pods - a.pods).map((task) => task.id) }
      : { checkpointEveryMs: m.parameters.seconds * 1000 * (1 + m.nodes.flatMap((node) => node.failures).length) }`,
  );
  const asking = { answers: ['order', 'checkpoints'], nodeFailures: true, parameters: { seconds: 40 } };
  assertDecided(await decide({ program: deciding, ...asking }));
  const released = program(
    'old.cjs',
    `Object.keys(m).join() === 'pod,nodes' && !line.includes('failures') && { scores: m.nodes.map(() => 1) }`,
  );
  assert.is((await decide({ program: released })).tasksCompleted, 100);
});

test('a policy that keeps a node closed for a while is asked again', async () => {
  const module = write(
    'late.mjs',
    'export default ({ nowMs }) => ({ filter: () => (nowMs() < 500_000 ? "wait" : null) });',
  );
  assert.is(startsOf(await run(2, [job('a', 2, '10s')], { policy: { scheduler: { module } } })).a, 600);
});

test('wrong answers and settings are refused with their cause', async () => {
  const failureOf = (options) =>
    run(2, decisions.tasks, options).then(
      () => 'no failure',
      ({ message }) => message,
    );
  const withModule = (text, more) => ({
    workload: decisions,
    policy: { scheduler: { module: write('bad.mjs', text), ...more } },
  });
  assert.match(
    await failureOf(withModule('export default { order: (q) => [q[0], q[0]] }')),
    'each of the 2 waiting tasks once',
  );
  assert.match(
    await failureOf(withModule('export default { checkpointEveryMs: () => NaN }')),
    'bad.mjs: checkpointEveryMs is NaN',
  );
  assert.match(await failureOf(withModule('export default {}', { parameters: { a: 1 } })), 'export a function');
  assert.match(await failureOf({ policy: { queue: 'backfill' } }), 'a has no time limit');
  assert.match(
    await failureOf({ workload: { services: [{ name: 'web' }] }, policy: { spares: 1 } }),
    'no workload has one',
  );
  assert.match(await failureOf({ workload: { tasks: [job('a', { size: 2, within: 'rack' }, '1s')] } }), 'rackSize');
  assert.match(
    await failureOf({ workload: { tasks: [job('a', { size: 2, min: 3 }, '1s')] } }),
    'min must not exceed size',
  );
  assert.match(outcomeWarnings([(await run(2, [job('a', 3, '1s')])).result])[0], '1 task never started (a)');
});

test('gangs load from CSV', async () => {
  const csv = '\uFEFFname;cpu;work;Gang size;gang_min;time limit\r\na;4;100;4;2;1m\r\nb;4;30;;;\r\n';
  const result = await run(2, [], { workload: { trace: { format: 'csv', file: 'g.csv' } }, files: { 'g.csv': csv } });
  assert.equal([timesOf(result, 'timed-out'), startsOf(result)], [[120], { a: 0, b: 120 }]);
});

test("CSV takes Slurm's time limits, and says when it ignores one", () => {
  const csv = 'name,cpu,work,gangSize,timeLimit\na,4,100,2,2-12:00:00\nb,4,30,,UNLIMITED\n';
  const study = load({ workload: { trace: { format: 'csv', file: 'g.csv' } }, files: { 'g.csv': csv } });
  assert.is(study.workloads.get('w').traced[0].work.limitMs, 60 * 3_600_000);
  assert.match(study.notes.join(), 'In 1 row of g.csv without a gangSize, these columns were ignored: timeLimit.');
});

async function compareAll(options) {
  const study = load({ ...instant, ...options });
  const results = [];
  for (const each of study.runs) results.push(await executeRun(study, each));
  return Object.fromEntries(compare(results).map((each) => [each.metric, each]));
}

test('a gang that never fails hides no other time between failures, and few failures are pointed out', async () => {
  const { timeBetweenFailures } = await compareAll({
    workload: { tasks: [job('a', 1, '1d')] },
    faults: [kill('node node-2')],
    policy: byName,
    sweep: { setting: 'workloads.w.tasks[0].gang', values: [1, 2] },
  });
  const [{ policy, mean }, ...others] = timeBetweenFailures.policies;
  assert.equal([policy, mean, others], ['p@2', 1000 / 3600, []]);
  assert.equal(timeBetweenFailures.verdicts[0].unknown, ['p@1']);
  assert.match(timeBetweenFailures.warnings[0], 'only 1 failure');
});

test('if one policy needs the queue of gangs, all run their tasks in it', async () => {
  const module = (name, body) => ({ scheduler: { module: write(name, `export default ${body}`) } });
  const studyWith = (other) => ({
    workload: { tasks: [{ count: 1, work: '500s' }] },
    faults: [{ at: '100s', isolate: 'all', for: '1s' }],
    policies: { plain: 'default', other },
  });
  const lost = async (other) =>
    (await compareAll(studyWith(other))).workLost.policies.map(({ mean }) => Math.round(mean));
  assert.equal(await lost({ queue: 'priority' }), [17, 17]);
  assert.equal(await lost(module('ranks.mjs', '() => ({ rank: () => 0 })')), [17, 17]);
  assert.equal(await lost(module('scores.mjs', '{ score: () => 0 }')), [0, 0]);
  const withProgram = load(studyWith({ scheduler: { program: ['true'], answers: ['rank'] } }));
  assert.match(withProgram.notes[0], 'The policy other needs the queue of gangs');
  assert.is.not(withProgram.runs[0].id, load(studyWith('packing')).runs[0].id);
});

test("a range of time limits hides a task's work, and a fixed share is pointed out", () => {
  const scheduler = { module: write('any.mjs', 'export default {}') };
  const studyOf = (timeLimit) =>
    load({
      workload: { tasks: [job('a', 1, { exponential: '1h' }, { count: 50, timeLimit })] },
      policy: { scheduler },
    });
  const worksOf = (study) => drawReplicas(study.workloads.get('w'), 1, 1000).map(({ work }) => work);
  const [fixed, ranged] = [studyOf('150%'), studyOf('100%..300%')];
  assert.match(fixed.notes.join(), 'a policy can tell its work');
  assert.equal(ranged.notes, []);
  assert.equal(...[fixed, ranged].map((study) => worksOf(study).map(({ ms }) => ms)));
  const shares = worksOf(ranged).map(({ ms, limitMs }) => limitMs / ms);
  near(Math.min(...shares), 1.1, 0.1);
  near(Math.max(...shares), 2.9, 0.1);
  assert.throws(() => studyOf('300%..100%'), /timeLimit/);
});

test("a policy that edits a node's failures doesn't change the record", () => {
  const history = new FailureHistory();
  history.note('a', 1, 2);
  history.note('a', 3, null);
  assert.throws(() => history.failuresOf('a').reverse());
  history.note('a', 3, 4);
  assert.equal(history.failuresOf('a'), [
    { startMs: 1, endMs: 2 },
    { startMs: 3, endMs: 4 },
  ]);
});

test.run();
