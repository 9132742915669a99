// The lab: its model against figures worked out by hand and against the full simulator, and its commands.

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parseAllDocuments, stringify } from 'yaml';
import { resourceByKind } from '../../cluster/api/routing/builtin.ts';
import { runScenario } from '../../sim/index.ts';
import { LabCluster } from '../../sim/lab/engine/cluster.ts';
import { fragmentation } from '../../sim/lab/engine/fgd.ts';
import { Timeline } from '../../sim/lab/engine/timeline.ts';
import { drawOutages } from '../../sim/lab/experiment/failures.ts';
import { loadExperiment } from '../../sim/lab/experiment/load.ts';
import { CodeInspector } from '../../sim/lab/experiment/own-code.ts';
import { drawReplicas } from '../../sim/lab/experiment/workload.ts';
import { drawMs, randomFor } from '../../sim/lab/model/distribution.ts';
import { compare } from '../../sim/lab/results/compare.ts';
import { criticalT, meanOf } from '../../sim/lab/results/statistics.ts';
import { executeRun } from '../../sim/lab/run.ts';
import { compareRankings } from '../../sim/lab/verify/verify.ts';
import { loadPolicy } from '../../sim/world/policy/load.ts';
import { apart, asking, host, spread, term } from '../unit/actors/leader/scheduler/placement-world.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-lab-'));
test.after(() => rmSync(dir, { recursive: true }));

function write(name, content) {
  mkdirSync(dirname(join(dir, name)), { recursive: true });
  writeFileSync(join(dir, name), typeof content === 'string' ? content : stringify(content));
  return join(dir, name);
}

const web = { services: [{ name: 'web', replicas: 2, minReady: 2, cpu: 1 }] };
const specOf = ({
  nodes = [{ count: 3 }],
  voters = 'external',
  workload = web,
  failures = {},
  policy = {},
  ...rest
}) => ({
  clusters: { c: { nodes, voters } },
  workloads: { w: workload },
  failures: { f: failures },
  duration: '1000s',
  seeds: 1,
  detection: '5s',
  policies: { p: { scheduler: { ties: 'name' }, ...policy } },
  ...rest,
});
const load = (options) => loadExperiment(write('e.yaml', specOf(options)));
const kill = (target, length, at = '100s') => ({ at, kill: target, for: length });

async function measure(options) {
  const experiment = load(options);
  return (await executeRun(experiment, experiment.runs[0])).metrics;
}

test('an outage lasts for detection, toleration and start-up, or until the node is back', async () => {
  const outage = async (faults, more) => {
    const { downtime, podsMoved } = await measure({ failures: { faults }, ...more });
    return [downtime, podsMoved];
  };
  const slow = { policy: { timings: 'kubernetes' } },
    first = 'node node-1';
  assert.equal(await outage([]), [0, 0]);
  assert.equal(await outage([kill(first)]), [5 + 5 + 5, 1]);
  assert.equal(await outage([kill(first)], slow), [50 + 300 + 5, 1]);
  assert.equal(await outage([kill(first, '60s')], slow), [60 + 5, 0]);
  assert.equal(await outage([kill(first, '60s'), kill(first, '60s', '130s')], slow), [90 + 5, 0]);
  assert.equal(await outage([kill(first, '200s')], { nodes: [{ count: 2, cpu: 1 }] }), [200 + 5, 1], 'no room');
  assert.equal(
    await outage([kill(first), kill('node node-3', undefined, '109s')]),
    [9 + 15, 2],
    'bound to a dead node',
  );
  assert.equal(await outage([kill('all', '200s')]), [205, 0], 'no eviction while all nodes are down');
  const { unavailability, recovery } = await measure({ failures: { faults: [kill(first)] } });
  assert.equal([unavailability, recovery], [0.75, 15]);
});

test('failed nodes are evicted in batches', async () => {
  const downtime = async (evictionInterval) =>
    (
      await measure({
        nodes: [{ count: 8, zones: ['a', 'b'] }],
        workload: { services: [{ name: 's', replicas: 8, minReady: 8 }] },
        failures: { faults: [kill('zone a')] },
        policy: { timings: { evictionInterval } },
      })
    ).downtime;
  assert.equal([await downtime('0s'), await downtime('60s')], [15, 75]);
});

test('pauses and partitions pass without a restart, and evictions in them are needless', async () => {
  const outage = async (action, length, toleration, more) => {
    const faults = [{ at: '100s', [action]: 'node node-1', for: length }];
    const { downtime, needlessEvictions } = await measure({
      failures: { faults },
      startup: '30s',
      policy: { timings: { toleration }, scheduler: { ties: 'name' } },
      ...more,
    });
    return [downtime, needlessEvictions];
  };
  assert.equal(await outage('pause', '4s', '1s'), [0, 0]);
  assert.equal(await outage('pause', '20s', '60s'), [20 - 5, 0]);
  assert.equal(await outage('crash', '20s', '1s'), [20 - 5, 1]);
  assert.equal(await outage('isolate', '20s', '60s'), [20, 0]);
  assert.equal(await outage('isolate', '20s', '1s'), [20, 1]);
  assert.equal(await outage('isolate', '60s', '1s'), [5 + 1 + 30, 1]);
  assert.equal(await outage('kill', '20s', '1s'), [5 + 1 + 30, 1]);
  assert.equal(await outage('isolate', '20s', '1s', { briefOutage: '19s' }), [20, 0]);
  const flapping = async (up) =>
    (
      await measure({
        failures: {
          faults: ['100s', `${108 + up}s`].map((at, i) => ({
            at,
            isolate: 'node node-1',
            for: i === 0 ? '8s' : '15s',
          })),
        },
      })
    ).podsMoved;
  assert.equal([await flapping(10), await flapping(60)], [0, 1]);
  const { clusters, failures } = load({
    nodes: [{}],
    failures: { random: [{ uptime: '100s', downtime: '25s', flap: { down: '8s', up: '2s' } }] },
  });
  assert.equal(
    drawOutages(failures.get('f'), clusters.get('c'), 1, 200_000).map(({ untilMs }) => untilMs / 1000),
    [108, 118, 125],
  );
});

test('pulls and start-ups compete on a node, and an image is pulled once', async () => {
  const recovery = async (concurrency, image) =>
    (
      await measure({
        nodes: [{ count: 2, cpu: 4 }],
        images: [{ pull: '20s' }],
        concurrency,
        failures: { faults: [kill('node node-1')] },
        workload: { services: [{ name: 's', count: 2, cpu: 1, image }] },
        policy: { scheduler: 'packing' },
      })
    ).recovery;
  assert.is(await recovery({}), 10 + 20 + 5);
  assert.is(await recovery({ pulls: 1 }), (35 + 55) / 2);
  assert.is(await recovery({ pulls: 1 }, 'same'), 35);
  assert.is(await recovery({ startups: 1 }), (35 + 40) / 2);
});

test('a pod of higher priority preempts for CPU or a GPU', async () => {
  for (const request of [{ cpu: 3 }, { gpu: 0.6 }]) {
    const run = async (policy, more) => {
      const { preemptions, priorityDowntime } = await measure({
        nodes: [{ count: 2, resources: { 'nvidia.com/gpu': 1 } }],
        failures: { faults: [kill('node node-1', '200s')] },
        policy,
        workload: {
          services: [
            { name: 'batch', ...request },
            { name: 'web', priority: 10, ...request, ...more },
          ],
        },
      });
      return [preemptions, priorityDowntime];
    };
    assert.equal(
      [await run({}), await run({ preemption: false }), await run({}, { preemptionPolicy: 'Never' })],
      [
        [1, 15],
        [0, 205],
        [0, 205],
      ],
    );
  }
});

test('a sweep varies a timing or any field', async () => {
  const downtimes = (setting, values) => {
    const experiment = load({ sweep: { setting, values }, failures: { faults: [kill('node node-1')] } });
    return Promise.all(
      experiment.runs.map(async (run) => `${run.policy} ${(await executeRun(experiment, run)).metrics.downtime}`),
    );
  };
  assert.equal(await downtimes('toleration', ['1s', '5m']), ['p@1s 11', 'p@5m 310']);
  assert.equal(await downtimes('workloads.*.services[0].minReady', [1, 2]), ['p@1 0', 'p@2 15']);
  assert.throws(() => downtimes('toleration', ['1s', 5]), /e.yaml:\d+: sweep.values\[1\]: .*expected a duration/);
  assert.throws(() => downtimes('policies.q.preemption', [true, false]), /names none of the policies/);
});

test('intervals stay possible, and a lone policy is warned of few or dominant outages', () => {
  const judge = (evidence) =>
    compare([0, 0, 130].map((downtime, seed) => ({ policy: 'p', seed, metrics: { downtime }, evidence })))[0];
  const { interval, percentiles } = judge().policies[0];
  assert.equal([interval[0], percentiles.p50, percentiles.p95, judge().warnings], [0, 0, 130, []]);
  const costing = (downtime) => ({ isRandom: true, outages: downtime.length, halts: null, costs: { downtime } });
  const even = Array(20).fill(1);
  assert.equal(judge(costing(even)).warnings, []);
  assert.match(judge(costing([1, 1])).warnings[0], 'Fewer than 30 outages');
  assert.match(judge(costing([...even, 100])).warnings[0], 'Fewer than 30 outages');
  assert.match(judge({ ...costing(even), halts: 0 }).warnings[0], 'overlapping outages');
});

test('one very costly outage spoils a verdict only if it cost the leader', () => {
  const winnerWith = (good, bad) => {
    const runOf = (policy, seed, costs) => {
      const evidence = { isRandom: true, outages: 5, halts: null, costs: { downtime: costs } };
      return { policy, seed, evidence, metrics: { downtime: costs.reduce((sum, cost) => sum + cost) } };
    };
    const runs = [...Array(10).keys()].flatMap((seed) => [
      runOf('good', seed, [0, 0, 0, 0, seed === 0 ? good : 0]),
      runOf('bad', seed, [9, 10, 11, 10 + seed, seed === 0 ? bad : 0]),
    ]);
    return compare(runs)[0].winner;
  };
  assert.equal([winnerWith(0, 0), winnerWith(0, 1000), winnerWith(100, 0)], ['good', 'good', null]);
});

test('a drawn target is a random outage, and the verdict says how many seeds it needs', async () => {
  const downtimeOver = async (seeds) => {
    const study = load({
      seeds,
      workload: { services: [{ name: 'web', count: 3 }] },
      failures: { faults: [kill('random node')] },
      policies: { fast: {}, slow: { timings: 'kubernetes' } },
    });
    const results = await Promise.all(study.runs.map((run) => executeRun(study, run)));
    return compare(results).find(({ metric }) => metric === 'downtime');
  };
  const { winner, doubt, seedsNeeded } = (await downtimeOver(10)).verdicts[0];
  assert.equal([winner, doubt, seedsNeeded], [null, 'few-outages', 30]);
  assert.is((await downtimeOver(30)).winner, 'fast');
});

test("timings that a mapping omits are the platform's", () => {
  const timingsOf = (policy) => load({ policy }).spec.policies.p.timings;
  const kubernetes = { platform: 'kubernetes' };
  assert.equal(timingsOf({ ...kubernetes, timings: { toleration: '300s' } }), timingsOf(kubernetes));
  assert.equal(timingsOf({ ...kubernetes, timings: 'shoal' }), timingsOf({ timings: { toleration: '5s' } }));
});

test('verify repeats runs in the full simulator, and notices another ranking', () => {
  const faults = [{ at: '2s', isolate: 'node node-2', for: '25s' }],
    sweep = { setting: 'toleration', values: ['1s', '60s'] };
  const file = write(
    'v.yaml',
    specOf({ voters: ['node-1', 'node-2', 'node-3'], failures: { faults }, sweep, duration: '35s', startup: '5s' }),
  );
  assert.match(
    lab(['verify', file, '--out', join(dir, 'v'), '--jobs=1', '--seeds=1..1']).stdout,
    'Simulator: p@1s < p@60s',
  );
  const results = (...values) => values.map((downtime, i) => ({ policy: `p${i}`, seed: 1, metrics: { downtime } }));
  assert.equal(
    [
      [11, 30],
      [30, 11],
      [20, 20],
    ].map((full) => compareRankings(results(10, 20), results(...full)).agree),
    [true, false, false],
  );
});

test('verify ties means next to zero, and also ranks by the metrics that the study names', () => {
  const results = (metric, ...values) =>
    values.map((value, i) => ({ policy: `p${i}`, seed: 1, metrics: { [metric]: value } }));
  assert.ok(compareRankings(results('downtime', 0, 0), results('downtime', 0, 0.00025)).agree);
  const [fast, full] = [results('unavailability', 1, 2), results('unavailability', 2, 1)];
  assert.ok(compareRankings(fast, full).agree);
  assert.not(compareRankings(fast, full, ['unavailability']).agree);
});

test('tasks wait for room, and maxPerNode holds', async () => {
  const tasks = [{ count: 2, every: '400s', for: '500s', cpu: 4 }];
  const { unavailability, cpuAllocated } = await measure({ nodes: [{}], workload: { tasks } });
  assert.equal([unavailability, cpuAllocated], [(100 * (5 + 105)) / 700, 60]);
  assert.is((await measure({ workload: { services: [{ name: 's', replicas: 9, maxPerNode: 2 }] } })).unplaced, 3);
});

test('fractions on different GPUs do not add up, and FGD leaves usable ones', async () => {
  const nodes = [{ resources: { 'nvidia.com/gpu': 2 } }];
  const services = (...sizes) => sizes.map((gpu, i) => ({ name: `s${i}`, gpu }));
  const filled = await measure({
    nodes,
    workload: { services: services(0.6), fill: { resource: 'gpu', percent: 120 } },
  });
  assert.equal([filled.gpuAllocated, filled.unplaced], [60, 2]);
  const workload = { services: services(0.4, 0.4, 0.6, 0.6) };
  assert.is((await measure({ nodes, workload, policy: { scheduler: 'best-fit' } })).gpuAllocated, 70);
  assert.is((await measure({ nodes, workload, policy: { scheduler: 'fgd' } })).gpuAllocated, 100);
  const classes = [
    [1, 500],
    [1, 2_000],
    [9, 100],
    [1, 0],
  ].map(([cpuMilli, gpuMilli]) => ({ cpuMilli, gpuMilli, share: 0.25 }));
  assert.is(fragmentation(classes, 5, [1_000, 200]), (200 + 3 * 1_200) / 4);
});

test('random durations have the right mean, and a domain fails as one', () => {
  const random = randomFor(1, 'test');
  for (const [shape, mean] of [
    [1, 1e6],
    [0.5, 2e6],
    [Infinity, 1e6],
  ]) {
    const found = meanOf(Array.from({ length: 50_000 }, () => drawMs({ scaleMs: 1e6, shape }, random)));
    assert.ok(Math.abs(found / mean - 1) < 0.03, `${found}`);
  }
  const rule = { domain: 'zone', uptime: { exponential: '100s' }, downtime: '1s' };
  const { clusters, failures } = load({ nodes: [{ count: 3, zones: ['a', 'b'] }], failures: { random: [rule] } });
  const times = (name, seed) =>
    drawOutages(failures.get('f'), clusters.get('c'), seed, 1e6)
      .filter(({ node }) => node === name)
      .map(({ fromMs }) => fromMs);
  assert.equal(times('node-1', 1), times('node-3', 1));
  assert.not.equal(times('node-1', 1), times('node-2', 1));
  assert.not.equal(times('node-1', 1), times('node-1', 2));
});

test('a winner must be better than every other policy, seed by seed', () => {
  assert.equal(
    [1, 2, 9, 30].map((degrees) => criticalT(degrees).toFixed(3)),
    ['12.706', '4.303', '2.262', '2.042'],
  );
  const judge = (policies, metric = 'downtime') =>
    compare(
      Object.entries(policies).flatMap(([policy, values]) =>
        values.map((value, seed) => ({ policy, seed, metrics: { [metric]: value } })),
      ),
    )[0];
  const a = [10, 200, 3_000],
    b = [14, 205, 3_006];
  assert.equal(
    judge({ a, b }).differences[0].interval.map((end) => end.toFixed(2)),
    ['2.52', '7.48'],
  );
  assert.equal([judge({ a, b }).winner, judge({ a, b }, 'gpuAllocated').winner], ['a', 'b']);
  for (const policies of [{ a, b, c: [9, 210, 3_001] }, { a, b: a }, { a: [1], b: [2] }, { a }]) {
    assert.is(judge(policies).winner, null);
  }
});

const deployment = (name, replicas, spec) => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name },
  spec: { replicas, selector: { matchLabels: { app: name } }, template: { metadata: { labels: { app: name } }, spec } },
});

for (const policy of ['default', 'best-fit']) {
  test(`the lab and the full simulator place alike through a failure, with the ${policy} policy`, async () => {
    const nodes = [
      { name: 'big', count: 3, cpu: 8, zones: ['a', 'b'] },
      { name: 'small', count: 3, cpu: 3, zones: ['b', 'c'] },
      { name: 'spare', taints: [{ key: 'spare', effect: 'PreferNoSchedule' }] },
    ];
    const items = [
      deployment('db', 4, { ...asking('2600m'), ...apart(term('db', host)) }),
      deployment('web', 5, { ...asking('700m'), ...spread('web', { maxSkew: 3 }) }),
      deployment('worker', 6, asking('500m')),
    ];
    const scheduler = { policy, ties: 'name' },
      faults = [kill('node small-1', undefined, '20s')];
    // The Deployments arrive one by one, so that both schedulers meet the pods in the same order.
    const changes = items.map((item, i) => ({ at: `${1 + 2 * i}s`, apply: [item] }));
    const full = await runScenario({ nodes, changes, scheduler, faults, duration: '50s' });
    const { clusters, workloads, failures, spec } = load({
      nodes,
      workload: { manifests: [write('apps.yaml', { kind: 'List', items })] },
      failures: { faults },
      detection: undefined,
    });
    const cluster = new LabCluster(clusters.get('c'), { seed: 1, ...(await loadPolicy(scheduler, dir)) });
    const { timings } = spec.policies.p;
    const timeline = new Timeline(cluster, { durationMs: 50_000, startupMs: 0, detectionMs: spec.detection, timings });
    const { metrics } = timeline.run(
      drawReplicas(workloads.get('w')),
      drawOutages(failures.get('f'), cluster.nodes, 1),
    );
    const fast = [...timeline.placements()].flatMap(([node, apps]) => apps.map((app) => `${app} ${node}`));
    const slow = Object.entries(full.placements)
      .filter(([, node]) => node !== 'small-1')
      .map(([pod, node]) => `${pod.split(/[/-]/)[1]} ${node}`);
    assert.equal(fast.sort(), slow.sort());
    assert.equal([fast.length, metrics.podsMoved], [15, policy === 'default' ? 2 : 1]);
    const hit = full.applications.filter(({ bindSeconds }) => bindSeconds !== null);
    assert.equal(
      hit.map(({ name }) => name),
      policy === 'default' ? ['web', 'worker'] : ['db'],
    );
    for (const { bindSeconds } of hit)
      assert.ok(Math.abs(bindSeconds - metrics.recovery) < 5, `${bindSeconds} s against ${metrics.recovery} s`);
  });
}

test('mistakes are reported with their file and line', () => {
  const manifests = (name, object) => ({ workload: { manifests: [write(name, object)] } });
  const cases = [
    [{ nodes: [{ cuont: 3 }] }, /e.yaml:4: clusters.c.nodes\[0\].cuont: unknown field/],
    [{ nodes: [{}, {}] }, /two nodes are named node/],
    [{ policy: { spread: 'zone' } }, /e.yaml:\d+: policies.p.spread: no node has the label/],
    [{ failures: { faults: [kill('leader')] } }, /no Raft or gossip/],
    [{ failures: { faults: [kill('node x')] } }, /there is no node "x"/],
    [{ failures: { random: [{ uptime: { weibull: '1d' }, downtime: '1h' }] } }, /uptime: .*shape: K/],
    [{ failures: { faults: [kill('all')] }, workload: { ...web, fill: { resource: 'cpu', percent: 9 } } }, /"fill"/],
    [{ workload: { services: [{ name: 's', count: 1e9 }] } }, /at most 1000000 replicas/],
    [
      manifests('a.yaml', { ...deployment('a', 1, asking('1')), kind: 'StatefulSet' }),
      /a.yaml:2: .*not model a StatefulSet/,
    ],
    [manifests('b.yaml', deployment('a', -1, asking('1'))), /b.yaml:6: spec.replicas: Invalid value/],
  ];
  for (const [options, message] of cases) assert.throws(() => load(options), message);
});

function lab(args, { status = 0, ...options } = {}) {
  const result = spawnSync(process.execPath, ['sim/main.ts', 'lab', ...args], { encoding: 'utf8', ...options });
  assert.is(result.status, status, result.stderr);
  return result;
}

test("results beside a study leave its inputs alone, and never replace a file of the user's", () => {
  const outages = 'node,start,end\nnode-1,10,20\n';
  write('beside/outages.csv', outages);
  const file = write('beside/s.yaml', specOf({ failures: { trace: { format: 'csv', file: 'outages.csv' } } }));
  const args = [file, '--out', join(dir, 'beside'), '--jobs=1'];
  lab(args);
  lab(args);
  const tasks = write('beside/tasks.csv', 'name,cpu\n');
  assert.match(lab(args, { status: 2 }).stderr, /would replace .*tasks.csv, which the lab didn't write/);
  assert.equal(
    [readFileSync(join(dir, 'beside/outages.csv'), 'utf8'), readFileSync(tasks, 'utf8')],
    [outages, 'name,cpu\n'],
  );
});

test('a resumed run and the shards of a Job write the same files as one run', () => {
  const failures = { random: [{ uptime: { exponential: '5m' }, downtime: '2m' }] };
  write('policies/p.mts', 'export default { score: (_, node) => -node.used.pods };');
  const policies = { slow: 'kubernetes', own: { scheduler: { module: '../policies/p.mts' } } };
  const file = write('study/s.yaml', specOf({ failures, policies, seeds: 4, duration: '4h' })),
    out = join(dir, 'out');
  const files = (folder) =>
    readdirSync(folder)
      .filter((name) => name !== 'runs')
      .map((name) => [name, readFileSync(join(folder, name), 'utf8')]);
  assert.match(lab([file, '--out', out, '--jobs=2']).stdout, 'Winner: own.');
  const whole = files(out),
    { runs } = loadExperiment(file);
  assert.is(whole.length, 12);
  assert.not.match(whole.join(), /NaN|undefined|Infinity/);
  write(`out/runs/${runs[0].id}.json`, '{"id": "torn');
  assert.match(lab([file, '--out', out]).stderr, 'Reusing 7 finished runs');
  assert.equal(files(out), whole);
  const other = write('other/s.yaml', specOf({ seeds: 1 }));
  assert.match(lab([other, '--out', out, '--jobs=1']).stderr, 'Moved the tables');
  assert.equal(files(join(out, 'earlier-1')), whole);

  const [configMap, job] = parseAllDocuments(lab(['job', file, '--image=x', '--shards=2']).stdout).map((each) =>
    each.toJS(),
  );
  const jobs = resourceByKind('batch/v1', 'Job'),
    {
      containers: [{ command }],
      volumes,
    } = job.spec.template.spec;
  assert.equal(
    jobs.validate(jobs.prepareCreate(jobs.defaults({ ...job, metadata: { ...job.metadata, uid: 'u' } })), null),
    [],
  );
  for (const { key, path } of volumes[0].configMap.items) write(`lab/${path}`, atob(configMap.binaryData[key]));
  const logs = ['0', '1'].map(
    (index) =>
      lab(
        command.slice(2).map((word) => word.replace(/^\/lab/, `${dir}/lab`)),
        { env: { ...process.env, JOB_COMPLETION_INDEX: index } },
      ).stdout,
  );
  const collect = ['collect', file, '--out', join(dir, 'collected')];
  assert.match(lab(collect, { input: `noise\n${logs[1]}`, status: 2 }).stderr, 'only 4 of 8 runs');
  lab(collect, { input: logs[0] });
  assert.equal(files(join(dir, 'collected')), whole);

  write('policies/p.mts', 'export default { score: () => 1 };');
  assert.equal(
    loadExperiment(file).runs.map(({ id }, i) => id === runs[i].id),
    runs.map((run) => run.policy === 'slow'),
  );
});

test("no run is reused after a file of a policy's code has changed", () => {
  const module = "import { sign } from '../lib/sign.mjs'; export default { score: (_, { used }) => sign * used.pods };";
  write('stale/study/p.mjs', module);
  write(
    'stale/study/program.mjs',
    `
    import { createInterface } from 'node:readline';
    import { sign } from '../lib/sign.mjs';
    for await (const line of createInterface(process.stdin))
      console.log(JSON.stringify({ scores: JSON.parse(line).nodes.map(({ siblings }) => sign * siblings) }));`,
  );
  const policies = {
    usual: 'default',
    module: { scheduler: { module: 'p.mjs', ties: 'name' } },
    program: { scheduler: { program: [process.execPath, 'program.mjs'], ties: 'name' } },
  };
  const workload = { services: [{ name: 'web', replicas: 2 }] };
  const file = write('stale/study/s.yaml', specOf({ workload, policies, failures: { faults: [kill('node node-1')] } }));
  const out = join(dir, 'stale/study/out');
  function run() {
    const { stderr } = lab([file, '--out', out, '--jobs=1']);
    const { runs } = JSON.parse(readFileSync(join(out, 'results.json'), 'utf8'));
    return [Number(/Reusing (\d)/.exec(stderr)?.[1] ?? 0), ...runs.map(({ metrics }) => metrics.downtime)];
  }
  write('stale/lib/sign.mjs', 'export const sign = 1;');
  assert.equal(run(), [0, 0, 15, 15]);
  assert.equal(run(), [2, 0, 15, 15]);
  write('stale/lib/sign.mjs', 'export const sign = -1;');
  assert.equal(run(), [1, 0, 0, 0]);
});

test("a module's fingerprint covers the data beside the study", () => {
  write('data/policies/p.mjs', 'export default {};');
  const fingerprintWith = (weights) => {
    write('data/weights.json', weights);
    const inspector = new CodeInspector(join(dir, 'data'), join(dir, 'data/s.yaml'));
    return inspector.codeOf({ module: 'policies/p.mjs' }).fingerprint;
  };
  assert.is.not(fingerprintWith('[1]'), fingerprintWith('[-1]'));
});

test('the examples that need no trace load', () => {
  assert.equal(
    ['zones', 'scale', 'toleration', 'degradation', 'checkpoints', 'training', 'stragglers'].map(
      (name) => loadExperiment(`examples/lab/${name}.yaml`).runs.length,
    ),
    [50, 1, 1_200, 360, 105, 1, 180],
  );
});

test.run();
