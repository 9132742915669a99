// A replayed job log gives a fair comparison: placement, policies that restate the queue, windows, and the report.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { writeLogStudy } from '../../sim/lab/experiment/log-study.ts';
import { queueCurve, valuesOn } from '../../sim/lab/model/queue-curve.ts';
import { inputLines, writeResults } from '../../sim/lab/report.ts';
import { reportText } from '../../sim/lab/results/blocks.ts';
import { studyPage } from '../../sim/lab/report/page.ts';
import { executeRun } from '../../sim/lab/run.ts';
import { kill, load, play } from './lab-study.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-replay-'));
test.after(() => rmSync(dir, { recursive: true }));

function saved(name, text) {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

let modules = 0;
const moduleOf = (policy) => saved(`policy-${(modules += 1)}.mjs`, `export default ({ nowMs }) => (${policy});`);

const swf = (jobs) =>
  jobs
    .map(
      ({ at = 0, wait = 0, run, size, limit = run }, id) =>
        `${id + 1} ${at} ${wait} ${run} ${size} -1 -1 ${size} ${limit}${' -1'.repeat(9)}`,
    )
    .join('\n');

const date = (seconds) => new Date(Date.UTC(2025, 2, 4, 0, 0, seconds)).toISOString().slice(0, 19);

const sacct = (jobs) =>
  [
    'JobID|Submit|Start|ElapsedRaw|Timelimit|NNodes|NCPUS|State',
    ...jobs.map(({ id, at = 0, wait = 0, run, nodes = 1, size, state = 'COMPLETED' }, index) =>
      [id ?? index + 1, date(at), date(at + wait), run, '01:00:00', nodes, nodes * size, state].join('|'),
    ),
  ].join('\n');

const replay = (format, jobs, { workload, ...rest } = {}) => ({
  startup: '0s',
  duration: '1d',
  stopWhenDone: true,
  nodes: [{ count: 4, cpu: 4 }],
  workload: { trace: { format, file: 'log' }, ...workload },
  files: { log: { swf, sacct }[format](jobs) },
  ...rest,
});

/** The numbers of the nodes that each job's pods were bound to. */
const nodesOf = ({ events }) =>
  [
    ...Map.groupBy(
      events.filter(({ event }) => event === 'bound'),
      ({ name }) => name,
    ).values(),
  ].map((own) => own.map(({ node }) => node.at(-1)).join(''));

const startsOf = ({ tasks }) => tasks.map(({ started }) => started);

async function reportOf(options) {
  const study = load(options);
  const results = [];
  for (const run of study.runs) results.push(await executeRun(study, run));
  const blocks = writeResults(study, results, join(dir, 'results'));
  return { study, results, blocks, text: reportText(blocks) };
}

test('a job of unknown nodes takes as few as fit, and its rest goes on the tightest', async () => {
  const jobs = [3, 4, 5, 2].map((size) => ({ run: 100, size }));
  assert.equal(nodesOf(await play(replay('swf', jobs))), ['111', '2222', '33331', '44']);
});

test('a job takes as many nodes as it had, also after a failure, unless the cluster has fewer', async () => {
  const jobs = [{ run: 500, nodes: 3, size: 1 }];
  assert.equal(nodesOf(await play(replay('sacct', jobs, { faults: [kill('node node-2', '1h')] }))), ['1234']);
  assert.equal(nodesOf(await play(replay('sacct', jobs, { nodes: [{ count: 2, cpu: 4 }] }))), ['111']);
  const behind = await play(
    replay('sacct', [
      { run: 100, size: 4 },
      { run: 100, nodes: 4, size: 1 },
    ]),
  );
  assert.equal(startsOf(behind), [0, 100]);
});

test("a policy's score and filter choose a logged job's nodes, without scattering it", async () => {
  const jobs = [5, 2].map((size) => ({ run: 100, size }));
  const under = async (policy) =>
    nodesOf(await play(replay('swf', jobs, { policy: { scheduler: { module: moduleOf(policy) } } })));
  assert.equal(await under('{ score: (_, node) => Number(node.name.at(-1)) }'), ['44443', '33']);
  assert.equal(await under("{ filter: (_, node) => (node.name === 'node-1' ? 'no' : null) }"), ['22223', '33']);
  assert.equal(await under('{ score: () => 0 }'), ['11112', '22']);
});

test('in random studies, a policy that restates a built-in one gives the same values', async () => {
  const random = createRandom(133);
  const pick = (...choices) => choices[random.below(choices.length)];
  const restatements = [
    '{}',
    '{ order: (queue) => queue }',
    '{ rank: () => 0 }',
    '{ rank: (task) => -task.priority }',
  ].map(moduleOf);
  let interruptions = 0;
  for (let i = 0; i < 30; i++) {
    const jobs = Array.from({ length: 40 }, (_, at) => {
      const run = 60 + random.below(3000);
      return {
        at: 150 * at,
        run,
        limit: run + random.below(3000),
        nodes: pick(1, 1, 2, 4),
        size: 1 + random.below(i % 3 === 0 ? 20 : 4),
      };
    });
    const tasks = [1, 3, 7].map((gang) => ({
      gang,
      count: 12,
      every: { exponential: '6m' },
      work: { exponential: '25m' },
      timeLimit: '110%..300%',
      cpu: pick(1, 2, 3),
      priority: pick(0, 0, 1),
      toleration: '0s',
    }));
    const queue = ['priority', 'in-order', 'backfill', 'preemptive', 'preemptive-backfill'][i % 5];
    const builtIn = { queue, platform: pick('shoal', 'kubernetes'), spares: pick(0, 1) };
    const scheduler = pick({}, {}, { policy: 'best-fit' }, { policy: 'random' });
    const restated = restatements.map((module, at) => [`p${at}`, { ...builtIn, scheduler: { ...scheduler, module } }]);
    const study = load({
      ...replay(i % 3 === 0 ? 'swf' : 'sacct', jobs, { nodes: [{ count: pick(8, 10, 40), cpu: 4 }] }),
      ...(i % 3 === 2 && { workload: { tasks, checkpoint: { every: '10m' } } }),
      failures: { random: [{ uptime: { exponential: '8h' }, downtime: '20m' }] },
      policies: { base: { ...builtIn, scheduler }, ...Object.fromEntries(restated) },
      rowsPerRun: { events: 0 },
      seeds: [i],
    });
    const [base, ...others] = study.runs;
    const { metrics, details } = await executeRun(study, base);
    interruptions += Number(metrics.workLost > 0);
    for (const run of others) {
      const result = await executeRun(study, run);
      assert.equal([result.metrics, result.details], [metrics, details], `study ${i}, ${queue}, ${run.policy}`);
    }
  }
  assert.ok(interruptions > 20, `only ${interruptions} studies lost work`);
});

test('rank orders the queue, and an order that depends on the time is asked again', async () => {
  const jobs = [300, 200, 100].map((run) => ({ run, size: 16 }));
  const under = (policy, log = jobs) =>
    play(replay('swf', log, { policy: { queue: 'in-order', scheduler: { module: moduleOf(policy) } } }));
  assert.equal(startsOf(await under('{ rank: (task) => task.timeLimitMs }')), [300, 100, 0]);
  const blocked = [
    { run: 5000, size: 1 },
    { run: 10, size: 16 },
    { run: 10, size: 1 },
  ];
  assert.equal(
    startsOf(await under('{ order: (queue) => (nowMs() < 1e6 ? queue : queue.toReversed()) }', blocked)),
    [0, 5000, 1200],
  );
  const error = await under('{ rank: () => NaN }').catch((thrown) => thrown);
  assert.match(error.message, 'rank is NaN');
});

test('preemptive-backfill lets a job steal a node after a failure, and otherwise backfills', async () => {
  const stealing = moduleOf(
    '{ order: (tasks) => tasks.toSorted((a, b) => b.failures * b.pods - a.failures * a.pods || b.running - a.running) }',
  );
  const policy = { queue: 'preemptive-backfill', scheduler: { module: stealing } };
  const jobs = [
    { run: 1000, size: 12 },
    { run: 100, size: 16 },
    { run: 2000, size: 4 },
    { run: 900, size: 4 },
  ];
  const calm = await play(replay('swf', jobs, { policy }));
  assert.equal(startsOf(calm), [0, 1000, 1100, 0]);
  const { tasks } = await play(replay('swf', jobs, { policy, detection: '0s', faults: [kill('node node-1', '1h')] }));
  assert.equal([tasks[0].completed, tasks[3].interruptions], [1100, 1]);
  const full = [8, 4, 4].map((size) => ({ run: 1000, size }));
  const struck = await play(replay('swf', full, { policy, detection: '0s', faults: [kill('node node-1', '1h')] }));
  assert.equal(
    struck.tasks.map(({ interruptions }) => interruptions),
    [1, 0, 1],
  );
});

test("a program ranks tasks, and gets a task's failures only if the study asks", async () => {
  const script = saved(
    'rank.cjs',
    `require('readline').createInterface({ input: process.stdin }).on('line', (line) => {
      const { task } = JSON.parse(line);
      console.log(JSON.stringify({ rank: task.failures === 0 ? -task.timeLimitMs : task.timeLimitMs }));
    });`,
  );
  const jobs = [200, 300, 100].map((run) => ({ run, size: 16 }));
  const under = async (more) => {
    const scheduler = { program: [process.execPath, script], answers: ['rank'], ...more };
    return startsOf(await play(replay('swf', jobs, { policy: { queue: 'in-order', scheduler } })));
  };
  assert.equal(await under({}), [100, 300, 0]);
  assert.equal(await under({ nodeFailures: true }), [300, 0, 500]);
});

test('a run that stops when done measures its makespan, and one that is cut off has none', async () => {
  const jobs = [8, 16, 8].map((size) => ({ run: 1000, size }));
  const backfill = await play(replay('swf', jobs, { policy: { queue: 'backfill' } }));
  assert.equal([backfill.makespan, backfill.utilization, backfill.timeUseful], [2000, 100, 100]);
  const padded = await play(
    replay('swf', jobs, { policy: { queue: 'in-order' }, stopWhenDone: false, duration: '4000s' }),
  );
  assert.equal([padded.makespan, Math.round(padded.utilization), padded.timeUseful], [3000, 67, 50]);
  const cut = await play(replay('swf', jobs, { duration: '150s' }));
  assert.is(cut.makespan, undefined);
  assert.is((await play(replay('swf', jobs, { duration: '1500s' }))).makespan, 2000);
  const plain = await play({
    stopWhenDone: true,
    startup: '0s',
    workload: { tasks: [{ count: 1, work: '70s', cpu: 1 }] },
    nodes: [{ count: 1, cpu: 1 }],
  });
  assert.equal([plain.makespan, plain.cpuAllocated], [70, 100]);
  assert.throws(() => load({ stopWhenDone: true }), /has no task that ends/);
});

test('each seed replays its own window of the log, with the outages of that time', async () => {
  const jobs = [10, 20, 30, 40, 50].map((run, at) => ({ at: 1000 * at, run, size: 16 }));
  const windowed = (windows, seeds, more) => replay('swf', jobs, { workload: { windows }, seeds, ...more });
  const rowsOf = ({ tasks }) => tasks.map(({ name, arrived, started }) => `${name} ${arrived} ${started}`);
  assert.equal(rowsOf(await play(windowed({ jobs: 2 }, [2]))), ['3 0 0', '4 1000 1000']);
  const options = windowed({ jobs: 2, starts: [3] }, 1, { failures: { trace: { format: 'csv', file: 'outages' } } });
  options.files.outages = 'node,start,end\nnode-1,3900,4100';
  assert.equal(rowsOf(await play(options)), ['4 0 0', '5 1000 1100']);
  assert.throws(() => load(windowed({ jobs: 2 }, 3)), /seed 3 has no window/);
  assert.throws(() => load(windowed({ jobs: 2, starts: [4] }, 1)), /reaches past/);
  assert.match(load(windowed({ jobs: 2, starts: [0, 1] }, 2)).notes.join(), 'share jobs');
});

const failed = [
  { id: 7, wait: 900, run: 450, size: 1, state: 'NODE_FAIL' },
  { id: 7, at: 1350, wait: 900, run: 550, size: 1 },
];

test("joined attempts are one job with the last attempt's work", async () => {
  const { tasks } = await play(replay('sacct', failed, { workload: { joinAttempts: true } }));
  assert.equal(
    tasks.map(({ arrived, work }) => [arrived, work]),
    [[0, 550]],
  );
});

test('the report names differing settings and the distance from the log, and the page holds it all as text', async () => {
  const mine = {
    queue: 'backfill',
    scheduler: { module: moduleOf('{ rank: () => 0, ties: "name" }'), parameters: { note: '<b>' } },
  };
  const { study, blocks, text } = await reportOf(
    replay('sacct', failed, { policies: { easy: { queue: 'backfill' }, mine } }),
  );
  for (const line of [
    /scheduler\.ties +fewest-pods +name/,
    /defines +- +rank/,
    /\(the log\) +900 +45\n/,
    /easy +0 +0% +0\n/,
    /model partitions/,
  ])
    assert.match(text, line);
  assert.not.match(text, /\n +queue /);
  assert.match(text, /Warning: No policy comes near the log's mean wait of 900 s/);
  assert.match(text, /Warning: The log lost 45% /);
  const plots = blocks.filter(({ kind }) => kind === 'plot');
  for (const name of ['curve', 'waitingTime', 'workLost'])
    assert.match(plots.find(({ file }) => file === `c_w_f_${name}.svg`).svg, '>(the log)<');
  const page = studyPage(study, inputLines(study), blocks);
  assert.is(page.match(/<svg /g).length, plots.length);
  assert.is(page.match(/<table>/g).length, blocks.filter(({ kind }) => kind === 'table').length);
  for (const part of ['No policy comes near', 'joinAttempts', '<td>&#60;b&#62;</td>']) assert.match(page, part);
  assert.not.match(page, '<b>');
  const opening = /<dl><dt>Tasks completed: under which policy is it highest\?<\/dt><dd>No winner/;
  assert.match(page, opening);
  assert.ok(page.indexOf('<h3>Tasks completed') < page.indexOf('<h3>Settings in which'));
  assert.match(/<svg .*?<title>(.*?)</s.exec(page)[1], 'Tasks completed');
});

test('a replay that matches its log gets no warning', async () => {
  const { text } = await reportOf(
    replay(
      'swf',
      [0, 500].map((wait) => ({ wait, run: 500, size: 16 })),
    ),
  );
  assert.not.match(text, 'Warning');
});

test("the queue's curve keeps the total wait, also on a longer run's axis", () => {
  const waits = [
    { fromMs: 0, untilMs: 700 },
    { fromMs: 333, untilMs: 335 },
  ];
  const longest = queueCurve([], 9_000_000);
  const totalMs = (values, endMs) => Math.round((values.reduce((a, b) => a + b) * endMs) / (values.length - 1));
  const curve = queueCurve(waits, 1000);
  assert.equal([totalMs(valuesOn(curve, curve), 1000), totalMs(valuesOn(longest, curve), 9_000_000)], [702, 702]);
});

test('bars and line breaks in free text shift no column that is read, or else the row is reported', () => {
  const random = createRandom(4);
  const text = () =>
    Array.from({ length: 1 + random.below(4) }, () => ['sort', ' a b', '', '12', 'x\ny'][random.below(5)]).join('|');
  const header =
    'JobID|Elapsed|NNodes|Submit|SubmitLine|Suspended|SystemCPU|SystemComment|Timelimit|TimelimitRaw|TotalCPU|WorkDir';
  const rows = Array.from(
    { length: 200 },
    (_, id) =>
      `${id}|05:00:00|1|${date(0)}|${text().replace(/\|.*\n/s, '\n')}|00:00:00|00:02.500||1-00:00:00|1440|00:03.000|/${text().replaceAll('\n', '')}`,
  );
  const read = (lines) =>
    load({ workload: { trace: { format: 'sacct', file: 'log' } }, files: { log: lines.join('\n') } });
  const { traced } = read([header, ...rows]).workloads.get('w');
  assert.equal(
    traced.map(({ work }) => `${work.ms} ${work.limitMs}`),
    rows.map(() => '18000000 86400000'),
  );
  const unclear = read([
    'JobID|Submit|Elapsed|JobName|NNodes|Comment',
    `1|${date(0)}|01:00|a|1|b`,
    `2|${date(0)}|01:00|a|2|4|b`,
  ]);
  assert.match(unclear.traces[0].leftOut[0].reason, 'leaves unclear');
  assert.is(unclear.traces[0].leftOut[0].lines, '3');
});

test('a file that is nearly a log is read, or refused with the cause', () => {
  const studyOf = (text, flags) => writeLogStudy(saved('log.txt', text), { out: dir, ...flags });
  const line = swf([{ at: 1e9, run: 5, size: 1 }]);
  assert.ok(studyOf(`${line} {1,2} long`));
  assert.throws(() => studyOf(`${line}\n${line} 1`), /log.txt:2: .* found 19/);
  assert.throws(() => studyOf(line.replaceAll(' ', ';')), /found ";" between them/);
  assert.throws(() => studyOf(`Submit|Elapsed|NNodes\n${date(0)}|01:00|1`), /lacks one of the columns JobID/);
  assert.throws(() => studyOf(`; MaxProcs: 200000\n${line}`), /--cores/);
  assert.match(studyOf(`; MaxProcs: 20000\n${line}`).notes[0], '--cores');
  assert.throws(() => studyOf('1 0 0 5\n'.repeat(1_000_001).replace(/^/, '; MaxProcs: 1\n')), /more than 1000000 jobs/);
});

test.run();
