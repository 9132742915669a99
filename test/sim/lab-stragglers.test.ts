// The lab's slow nodes against closed forms, and what a policy sees of them and may do about them.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { cellCodes } from '../../sim/lab/model/node-chart.ts';
import { unpack } from '../../sim/lab/model/packed.ts';
import { fullRun } from '../../sim/lab/verify/verify.ts';
import { kill, load, play, timesOf } from './lab-study.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-stragglers-'));
test.after(() => rmSync(dir, { recursive: true }));

let files = 0;
function write(text) {
  const file = join(dir, `policy-${(files += 1)}.mjs`);
  writeFileSync(file, text);
  return file;
}

/** Each pod fills one of the default nodes. */
const job = (gang, work, more) => ({ gang, work, count: 1, cpu: 4, toleration: '0s', ...more });
const byName = (scheduler, more) => ({ scheduler: { ties: 'name', ...scheduler }, ...more });
const run = (count, tasks, more) =>
  play({ startup: '0s', detection: '0s', nodes: [{ count }], workload: { tasks }, policy: byName(), ...more });
const slow = (node, slowdown, length, at = '100s') => ({ at, degrade: `node ${node}`, by: { slowdown }, for: length });
const near = (actual, expected, margin = 1e-6) =>
  assert.ok(Math.abs(actual - expected) <= margin, `${actual} is not within ${margin} of ${expected}`);
const bindings = ({ events }) =>
  events.filter(({ event }) => event === 'bound').map(({ time, node }) => `${time} ${node}`);
const parts = ['timeUseful', 'timeLost', 'timeSlow', 'timeCheckpoints', 'timeRestarts', 'timeWaiting', 'timeIdle'];
const timeOf = (result) => parts.reduce((sum, part) => sum + result[part], 0);
const checking = (body, more) => byName({ module: write(`export default { checkProgress: ${body} };`) }, more);
const leaveSlowest = `(_, { speed, nodes }) =>
  speed < 1 ? { avoid: { [nodes.find(({ busy }) => busy === 1).name]: 300_000 }, restart: true } : null`;

for (const [kind, gang] of [
  ['task', undefined],
  ['gang', 1],
]) {
  test(`a ${kind} under alternating speeds ends when its speeds add up to its work`, async () => {
    const rule = { action: 'slow', factor: 4, uptime: '100s', downtime: '200s' };
    const result = await run(1, [job(gang, '1030s')], { failures: { random: [rule] }, duration: '1h' });
    // Six periods of 300 s do 150 s of work each. The rest takes 100 s at full speed and 120 s at a quarter.
    const [{ completed, slow: cost, lost, interruptions }] = result.tasks;
    assert.equal([completed, cost, lost, interruptions], [2020, 990, 0, 0]);
    near(result.slownessLoss, (100 * 990) / 2020);
    assert.equal([result.podsMoved, result.quorumLost, timesOf(result, 'unready')], [0, 0, []]);
  });

  test(`slowness stretches a ${kind}'s work and checkpoints, but not its restart`, async () => {
    const checkpoint = { every: '100s', takes: '10s', restore: '20s' };
    const faults = [slow('node-1', 2, undefined, '0s'), kill('node node-1', '50s', '300s')];
    const [task] = (await run(1, [job(gang, '200s', { checkpoint })], { faults })).tasks;
    // Saved at 220 s, killed 40 s of work later, back at 350 s, and restored at 370 s.
    assert.equal([task.completed, task.lost, task.slow], [570, 40, 250]);
  });

  test(`of overlapping slowdowns, a ${kind} feels the worst`, async () => {
    const faults = [slow('node-1', 2, '300s'), slow('node-1', 5, '100s', '200s')];
    assert.is((await run(1, [job(gang, '500s')], { faults })).tasks[0].slow, 50 + 80 + 50);
  });
}

test('a gang of independently slow nodes is at full speed only while all of them are', async () => {
  const rule = { action: 'slow', factor: 3, uptime: { exponential: '9h' }, downtime: { exponential: '1h' } };
  for (const size of [1, 4, 16]) {
    const more = { failures: { random: [rule] }, duration: '1000d', rowsPerRun: 0 };
    const result = await run(size, [job(size, '9999d')], more);
    const healthy = 0.9 ** size;
    near(result.ettr, 100 * (healthy + (1 - healthy) / 3), 0.7);
    near(result.timeUseful + result.timeSlow, 100);
    assert.is(result.nodesDown, 0);
  }
});

test("Daly's formula holds on slow nodes, with the interval and the checkpoint stretched", async () => {
  const checkpoint = { every: '10m', takes: '90s', restore: '4m' };
  const faults = [{ at: '0s', degrade: 'all', by: { slowdown: 2 } }];
  const failures = { faults, random: [{ uptime: { exponential: '8h' }, downtime: '1s' }] };
  const more = { failures, startup: '2m', duration: '400d', rowsPerRun: 0 };
  const result = await run(10, [job(8, '999d', { checkpoint })], more);
  near(result.ettr, (100 * 10) / (60 * Math.exp(6 / 60) * (Math.exp(23 / 60) - 1)), 0.5);
  near(timeOf(result), 100);
});

test('restarting at break-even loses at most twice the better of waiting and restarting, plus a window', async () => {
  const [restart, window] = [300, 20];
  const tasks = [job({ size: 2, restart: `${restart}s` }, '10000s', { checkpoint: { every: '1ms' } })];
  const patient = (patience) =>
    byName({ module: 'stragglers.mts', parameters: { patience } }, { progressWindow: `${window}s` });
  for (const factor of [1.25, 2, 10]) {
    for (const length of [10, 200, 330, 590, 650, 1490, 1600, 8000]) {
      const lossUnder = async (policy) => {
        const faults = [slow('node-2', factor, `${length}s`, '107s')];
        return (await run(3, tasks, { faults, policy, duration: '1d' })).tasks[0].completed - 10_000;
      };
      const rate = 1 - 1 / factor;
      const waiting = await lossUnder(byName());
      const atOnce = await lossUnder(patient(0));
      const breakEven = await lossUnder(patient(1));
      near(waiting, rate * length, 0.002);
      // The first window with a loss ends 13 s into the slowdown.
      near(atOnce, restart + rate * Math.min(13, length), 0.002);
      if (waiting < restart) near(breakEven, waiting);
      else near(breakEven, 2 * restart + window / 2, window / 2);
      assert.ok(breakEven <= 2 * Math.min(waiting, atOnce) + window);
    }
  }
});

test('a policy sees means over its window, and neither the fault nor a failure', async () => {
  const module = write(`export default ({ nowMs, failuresOf }) => ({
    checkProgress(task, window) {
      if (nowMs() === 205_000) throw new Error(JSON.stringify([window, failuresOf('node-2')]));
    },
  });`);
  const tasks = [job({ size: 2, restart: '7s' }, '900s', { checkpoint: { every: '1m', takes: '4s', restore: '9s' } })];
  const faults = [slow('node-2', 4, '50s', '130s')];
  const policy = byName({ module }, { progressWindow: '100s' });
  const { message } = await run(2, tasks, { faults, policy, startup: '5s' }).catch((error) => error);
  const nodes = [
    { name: 'node-1', busy: 0.625 },
    { name: 'node-2', busy: 1 },
  ];
  assert.equal(JSON.parse(/\[.*\]/.exec(message)[0]), [
    { windowMs: 100_000, speed: 0.625, nodes, unsavedMs: 34_500, restartMs: 21_000 },
    [],
  ]);
});

test('a restart moves only the pods of avoided nodes, to a spare, and the node is used again later', async () => {
  const checkpoint = { every: '100s' };
  const tasks = [job(2, '800s', { checkpoint }), job(undefined, '10s')];
  const policy = checking(leaveSlowest, { spares: 1 });
  const result = await run(3, tasks, { faults: [slow('node-2', 2)], policy });
  const [, second, ...later] = bindings(result);
  assert.equal([second, later[0]], ['0 node-3', '120 node-1']);
  const [{ completed, lost, slow: cost, interruptions }] = result.tasks;
  assert.equal([completed, lost, cost, interruptions], [820, 10, 10, 1]);
  assert.equal([result.plannedMoves, result.failuresLargest], [1, 0]);
  assert.ok(unpack(result.result.nodeChart.cells).includes(cellCodes.slowTask));

  const queued = await run(3, [tasks[0], job(1, '10s', { every: '200s' })], {
    faults: [slow('node-2', 2)],
    policy: checking(leaveSlowest),
  });
  assert.equal(bindings(queued), ['0 node-1', '0 node-2', '120 node-3', '420 node-2']);
});

test('without room elsewhere a gang keeps running, and an elastic one shrinks until it may grow', async () => {
  const more = { faults: [slow('node-2', 10, '200s')], policy: checking(leaveSlowest) };
  const checkpoint = { every: '100s' };
  const rigid = await run(2, [job(2, '500s', { checkpoint })], more);
  assert.equal([rigid.tasks[0].completed, rigid.tasks[0].interruptions], [680, 0]);
  assert.match(rigid.result.warnings[0], /none of the restarts .* found room/);
  const elastic = await run(2, [job({ size: 2, min: 1 }, '500s', { checkpoint })], more);
  assert.equal([bindings(elastic).at(-1), elastic.tasks[0].completed], ['420 node-2', 670]);
});

test('a gang within a zone restarts in another zone only if all its pods leave', async () => {
  const leaveAll = `(_, { speed, nodes }) =>
    speed < 1 ? { avoid: Object.fromEntries(nodes.map(({ name }) => [name, Infinity])), restart: true } : null`;
  const inZones = (body) =>
    run(4, [job({ size: 2, within: 'zone' }, '200s')], {
      nodes: [{ count: 4, zones: ['a', 'b'] }],
      faults: [{ at: '100s', degrade: 'zone a', by: { slowdown: 4 } }],
      policy: checking(body),
    });
  const whole = await inZones(leaveAll);
  assert.equal([bindings(whole).slice(2), whole.tasks[0].completed], [['120 node-2', '120 node-4'], 320]);
  const part = await inZones(leaveSlowest);
  assert.equal([bindings(part), part.tasks[0].completed], [['0 node-1', '0 node-3'], 500]);
});

test('a slow elastic gang grows at its delayed checkpoint, and loses nothing', async () => {
  const tasks = [job({ size: 2, min: 1 }, '300s', { checkpoint: { every: '100s' } })];
  const faults = [kill('node node-2', '20s'), slow('node-1', 2, '60s', '130s')];
  const result = await run(2, tasks, { faults });
  assert.equal([bindings(result).at(-1), result.timeLost], ['230 node-2', 0]);
});

test('amid failures, preemption and restarts, all time is accounted for and each task does its work once', async () => {
  const checkpoint = { every: '70s', takes: '3s', restore: '5s' };
  const arriving = (gang, more) =>
    job(gang, { exponential: '5m' }, { count: 12, every: { exponential: '6m' }, timeLimit: '2h', checkpoint, ...more });
  const tasks = [
    arriving({ size: 4, min: 2 }),
    arriving({ size: 2, within: 'rack', hold: '1m' }, { priority: 5 }),
    arriving(3, { cpu: 1 }),
  ];
  const uptime = { exponential: '20m' };
  const random = [
    { action: 'slow', factor: 2.7, uptime, downtime: { lognormal: '3m', sigma: 1 } },
    { action: 'slow', factor: 1.3, domain: 'topology.kubernetes.io/rack', uptime, downtime: '5m' },
    { uptime: { exponential: '1h' }, downtime: '4m' },
  ];
  for (const [seed, queue] of ['priority', 'in-order', 'backfill', 'preemptive', 'preemptive-backfill'].entries()) {
    const policy = byName(
      { module: 'stragglers.mts', parameters: { patience: 0.5, avoidHours: 0.1 } },
      { queue, spares: 1, progressWindow: '20s' },
    );
    const cluster = { nodes: [{ count: 9 }], rackSize: 3 };
    const result = await run(9, tasks, {
      cluster,
      failures: { random },
      policy,
      startup: '5s',
      duration: '12h',
      seeds: [seed],
    });
    assert.equal([result.tasksCompleted, result.plannedMoves > 0], [100, true]);
    near(timeOf(result), 100);
    for (const [at, { useful, size }] of result.gangs.entries()) near(useful / size, result.tasks[at].work, 0.001);
  }
});

test('a program can check progress', async () => {
  const script = write(`import { createInterface } from 'node:readline';
    for await (const line of createInterface(process.stdin)) {
      const { task, window } = JSON.parse(line);
      console.log(JSON.stringify({ action: (${leaveSlowest})(task, window) }));
    }`);
  const policy = byName({ program: [process.execPath, script], answers: ['progress'] });
  const result = await run(3, [job(2, '200s')], { faults: [slow('node-2', 2)], policy });
  assert.equal([bindings(result).at(-1), result.tasks[0].completed], ['120 node-3', 320]);
});

test('a wrong answer of checkProgress stops the run with its cause', async () => {
  for (const [answer, cause] of [
    ['true', /checkProgress returned true; return null, or/],
    ["({ avoid: ['node-1'] })", /returned \{ avoid: \[ 'node-1' \] \}/],
    ["({ avoid: { 'node-1': NaN } })", /times above 0/],
    ['Promise.resolve(null)', /returned Promise/],
    ['({ avoid: { other: 5 } })', /"other", which is not a node of the task/],
    ['({ restart: true })', /name one in "avoid"/],
  ]) {
    const { message } = await run(2, [job(1, '200s')], { policy: checking(`() => ${answer}`) }).catch((error) => error);
    assert.match(message, cause);
  }
});

test("a run's slow outages can be replayed from CSV", async () => {
  const rule = { action: 'slow', factor: 1.5, uptime: { exponential: '200s' }, downtime: { exponential: '50s' } };
  const first = await run(2, [job(2, '600s')], { failures: { random: [rule], faults: [kill('node node-1', '9s')] } });
  const rows = [Object.keys(first.nodeOutages[0]), ...first.nodeOutages.map(Object.values)];
  const again = await run(2, [job(2, '600s')], {
    failures: { trace: { format: 'csv', file: 'o.csv' } },
    files: { 'o.csv': rows.map((row) => row.join()).join('\n') },
  });
  assert.ok(first.tasks[0].slow > 0);
  assert.equal(again.tasks, first.tasks);
});

test('the outages of a run that began within a file can be replayed', async () => {
  const replay = (text, more) =>
    run(1, [job(1, '600s')], {
      failures: { trace: { format: 'csv', file: 'o.csv', ...more } },
      files: { 'o.csv': text },
    });
  const text = 'node,start,end,action,factor\nnode-1,10,20,kill,\nnode-1,49.5,200,slow,2';
  const first = await replay(text, { from: '1m' });
  const rows = [Object.keys(first.nodeOutages[0]), ...first.nodeOutages.map(Object.values)];
  const again = await replay(rows.map((row) => row.join()).join('\n'));
  assert.equal([again.nodeOutages.map(({ start }) => start), again.tasks[0].slow], [[-10.5], 70]);
  assert.equal(again.tasks, first.tasks);
});

test('bad factors are refused by field, and verify refuses slow nodes', () => {
  const random = (rule) => () => load({ failures: { random: [{ uptime: '1h', downtime: '1m', ...rule }] } });
  for (const factor of [0.5, 1, -2, '2x', 1e9])
    assert.throws(random({ action: 'slow', factor }), /random\[0\]\.factor: expected a number above 1/);
  assert.throws(random({ action: 'slow' }), /random\[0\]\.factor: .* go together/);
  assert.throws(random({ factor: 2 }), /random\[0\]\.factor: .* go together/);
  assert.throws(() => load({ faults: [slow('node-1', 0.5)] }), /faults\[0\]\.by\.slowdown: /);
  assert.throws(() => load({ faults: [{ ...slow('node-1'), by: { loss: '1%' } }] }), /by\.loss: .* only by "slowdown"/);
  const listed = (row) =>
    load({
      failures: { trace: { format: 'csv', file: 'o.csv' } },
      files: { 'o.csv': `node,start,end,action,factor\n${row}` },
    });
  for (const factor of ['', '0.5', 'fast'])
    assert.throws(() => listed(`node-1,1,9,slow,${factor}`), /o\.csv:2: factor is .*; expected a number from 1/);
  assert.match(listed('node-1,1,9,,2').notes.join(), /factor is ignored, because the action is not slow/);
  const study = listed('node-1,1,9,Slow,2');
  assert.match(study.notes.join(), /Slow nodes delay only tasks with "work"/);
  assert.throws(() => fullRun(study, study.runs[0]), /can't repeat slow nodes/);
});

test.run();
