// Tests the lab, the fast simulator for placement studies. Compares its model of voters, evictions, pod moves, batch
// tasks and resource usage with precalculated results.

import { resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';
import { LabCluster } from '../../sim/lab/engine/cluster.ts';
import { learnedPeaks } from '../../sim/lab/engine/timeline/estimates.ts';
import { drawOutages } from '../../sim/lab/experiment/failures.ts';
import { podSpecOf, templateOf } from '../../sim/lab/model/types.ts';
import { compare } from '../../sim/lab/results/compare.ts';
import { tableText } from '../../sim/lab/results/blocks.ts';
import { comparisonTable } from '../../sim/lab/results/text.ts';
import { asking } from '../unit/actors/leader/scheduler/placement-world.ts';
import { kill, load, play, timesOf } from './lab-study.ts';
import { workload as workloadOf } from './manifests.ts';

const named = (...numbers) => numbers.map((n) => `node node-${n}`);
const everywhere = (replicas) => ({ services: [{ name: 'web', replicas }] });

test('the lab evicts no pod while the cluster has no quorum, and reports the lost quorum in its result', async () => {
  const faults = [kill('node node-1'), kill('node node-2', '200s')];
  const run = await play({ cluster: { nodes: [{ count: 3 }] }, workload: everywhere(3), faults });
  assert.equal([run.quorumLost, timesOf(run, 'evicted')], [200, [310]]);
  assert.match(compare([run.result])[0].warnings[0], 'The quorum was lost in 1 of 1 run');
  assert.equal(timesOf(await play({ workload: everywhere(3), faults }), 'evicted'), [110, 110]);
});

test("Shoal replaces lost voters and spreads them over zones, while Kubernetes' voters are fixed", async () => {
  const cluster = { nodes: [{ count: 9 }], voters: [1, 2, 3, 4, 5].map((n) => `node-${n}`) };
  const inTurn = [kill(named(1, 2)), kill(named(3), undefined, '200s')];
  assert.is((await play({ cluster, faults: inTurn })).quorumLost, 0);
  assert.is((await play({ cluster, faults: [kill(named(1, 2, 3))] })).quorumLost, 900);
  assert.is((await play({ cluster, faults: inTurn, policy: 'kubernetes' })).quorumLost, 800);
  const nodes = ['a', 'b', 'c'].map((name) => ({ name, count: 5, zones: [name] }));
  assert.is((await play({ cluster: { nodes }, faults: [kill('zone a')] })).quorumLost, 0);
  assert.throws(() => load({ cluster: { ...cluster, voters: ['node-1'] } }), /needs exactly 5/);
});

test("the lab and the full simulator agree on which zone's failure loses the quorum", async () => {
  const nodes = [{ count: 6, zones: ['a', 'b'] }];
  for (const zone of ['a', 'b']) {
    const outage = { faults: [kill(`zone ${zone}`, undefined, '2s')], duration: '20s' };
    const { quorumLost } = await play({ cluster: { nodes }, ...outage });
    const { secondsWithoutQuorum } = await runScenario({ nodes, ...outage });
    assert.equal([quorumLost > 15, secondsWithoutQuorum > 15], [zone === 'a', zone === 'a'], zone);
  }
});

test("a scenario doesn't report a pod as stuck while Kubernetes' rate limit delays its eviction", async () => {
  const { applications, symptoms } = await runScenario({
    platform: 'kubernetes',
    timings: { nodeGrace: '0s', toleration: '5s', evictionInterval: '100s' },
    nodes: [
      { name: 'home', zones: ['a'] },
      { count: 2, zones: ['b'] },
    ],
    manifests: [workloadOf('web', 3)],
    faults: [kill('zone b', undefined, '1s')],
    duration: '130s',
  });
  const { at, ready } = applications[0].timeline.at(-1);
  assert.equal([at > 100, ready, symptoms.filter(({ kind }) => kind === 'replicas')], [true, 3, []]);
});

test('Kubernetes evicts a lost zone node by node, and slows or stops evictions in a zone that is mostly down', async () => {
  const evictions = async (size, target) => {
    const nodes = [
      { name: 'home', zones: ['a'] },
      { count: size, zones: ['b'] },
    ];
    const workload = { services: [{ name: 'web', replicas: size + 1, maxPerNode: 1 }] };
    return timesOf(await play({ nodes, workload, faults: [kill(target)], policy: 'kubernetes' }), 'evicted');
  };
  assert.equal(await evictions(4, 'zone b'), [450, 460, 470, 480]);
  assert.equal(await evictions(4, '75% of zone b'), []);
  assert.equal(await evictions(60, '75% of zone b'), [450, 550, 650, 750, 850, 950]);
  assert.equal(await evictions(4, 'all'), []);
});

test('Shoal and Kubernetes both spread two replicas over two zones', async () => {
  for (const policy of ['default', 'kubernetes']) {
    const workload = { services: [{ name: 'web', count: 30, replicas: 2 }] };
    const run = await play({
      nodes: [{ count: 9, zones: ['a', 'b', 'c'] }],
      workload,
      faults: [kill('zone a')],
      policy,
    });
    assert.is(run.downtime, 0, policy);
  }
});

test('while a mass outage suspends evictions, Shoal replaces only the pods of services with no replica left', async () => {
  const workload = {
    services: [
      { name: 'one', count: 4 },
      { name: 'many', replicas: 4 },
    ],
  };
  const run = await play({ nodes: [{ count: 4 }], workload, faults: [kill('75%')] });
  assert.equal([run.podsMoved, run.servicesUp, run.services.at(-1).ready], [3, 100, 1]);
});

test('a replica moves back to a recovered node once the node is stable, without downtime', async () => {
  const options = { workload: everywhere(3), faults: [kill('node node-1', '100s')] };
  const run = await play(options);
  assert.equal(
    ['moving', 'moved', 'unready'].map((event) => timesOf(run, event)),
    [[265], [270], [100]],
  );
  for (const policy of [{ timings: { rebalanceInterval: '0s' } }, { platform: 'kubernetes', timings: 'shoal' }]) {
    assert.is((await play({ ...options, policy })).plannedMoves, 0);
  }
  const again = await play({ ...options, faults: [...options.faults, kill('node node-1', undefined, '267s')] });
  assert.equal([timesOf(again, 'move-cancelled'), again.survived], [[267], 100]);
});

test('the pods of a Deployment that has local data, uses Recreate or opts out of rebalancing are not moved', async () => {
  const moves = async ({ strategy, annotations }) => {
    const labels = { app: 'web' };
    const template = { metadata: { labels, annotations }, spec: asking('1') };
    const spec = { replicas: 3, strategy, selector: { matchLabels: labels }, template };
    const files = {
      'web.json': JSON.stringify({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web' }, spec }),
    };
    return (await play({ files, workload: { manifests: ['web.json'] }, faults: [kill('node node-1', '100s')] }))
      .plannedMoves;
  };
  assert.is(await moves({}), 1);
  assert.is(await moves({ annotations: { 'shoal.dev/local-data': 'important' } }), 0);
  assert.is(await moves({ strategy: { type: 'Recreate' } }), 0);
  assert.is(await moves({ annotations: { 'shoal.dev/rebalance': 'false' } }), 0);
});

test("the planner stops one application's spare replica to make room for another's only replica", async () => {
  const services = [
    { name: 'only', cpu: 4, application: 'a' },
    { name: 'many', cpu: 4, replicas: 2, application: 'b' },
  ];
  const served = async (repair) => {
    const policy = { scheduler: { ties: 'name', repair } };
    return (await play({ workload: { services }, faults: [kill('node node-1')], policy })).applicationsServed;
  };
  assert.equal([await served(true), await served(false)], [100, 50]);
});

test("the planner doesn't look up the owners of a full node's pods if none of those pods fits on another node", () => {
  const cluster = new LabCluster(load({}).clusters.get('c'), { policy: {}, seed: 1 });
  for (const memory of ['7Gi', '1Gi']) cluster.place(templateOf(podSpecOf('1', memory, 0), { name: memory }));
  assert.is(cluster.plan({ waiting: [], isStable: () => true, applicationOf: assert.unreachable }), null);
});

const stranded = {
  nodes: [{ count: 3 }],
  workload: {
    services: [
      { name: 'large', cpu: 3 },
      { name: 'small', count: 2, cpu: 2 },
    ],
  },
  faults: [kill('node node-1', undefined, '70s')],
};
const answering = (script) => ({
  program: [
    process.execPath,
    '--input-type=module',
    '--no-warnings',
    '-e',
    `import { createInterface } from 'node:readline'; import policy from './make-room.mts';
    for await (const line of createInterface(process.stdin)) console.log(JSON.stringify({ moves: ${script} }));`,
  ],
  answers: ['moves'],
});
const playStranded = (scheduler) => play({ ...stranded, policy: { scheduler: { ties: 'name', ...scheduler } } });

test('a scheduling policy moves the same pod whether it runs as a module or as an external program', async () => {
  assert.is((await playStranded({ repair: false })).unplaced, 1);
  const byModule = await playStranded({ module: 'make-room.mts' });
  assert.equal([byModule.unplaced, byModule.plannedMoves], [0, 1]);
  assert.equal((await playStranded(answering('policy.plan(JSON.parse(line))'))).events, byModule.events);
});

test('the example policy make-room.mts also makes room for a pod in the full simulator', async () => {
  const changes = Object.entries({ large: '3', small1: '2', small2: '2' }).map(([name, cpu], i) => {
    const labels = { app: name };
    const spec = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: asking(cpu) } };
    return { at: `${1 + 2 * i}s`, apply: [{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec }] };
  });
  const scheduler = { ties: 'name', module: resolve('examples/policies/make-room.mts') };
  const { applications } = await runScenario({
    nodes: stranded.nodes,
    faults: stranded.faults,
    changes,
    scheduler,
    duration: '3m',
  });
  assert.equal(
    applications.map(({ timeline }) => timeline.at(-1).ready),
    [1, 1, 1],
  );
});

test('a scheduling policy that proposes malformed pod moves fails the run, and one that proposes forbidden moves causes a warning', async () => {
  assert.match(await playStranded(answering('[7]')).catch(String), 'plan must return a list of moves');
  const { result } = await playStranded(answering('[{ pod: "default/pod-2", to: null }]'));
  assert.match(result.warnings[0], 'allowed none of the moves');
});

test("a policy's plan is called again when it depends on the time, or on the failure of an empty node", async () => {
  const module = resolve('test/sim/timed-policy.mts');
  const movesOf = async (parameters, faults) =>
    timesOf(await play({ faults, policy: { scheduler: { ties: 'name', module, parameters } } }), 'moving');
  assert.equal(await movesOf({ afterMs: 600_000 }, []), [600]);
  assert.equal(await movesOf({}, [kill('node node-2', undefined, '301s')]), [310]);
});

test('the outages of a run replay it as a file of outages', async () => {
  const cluster = { nodes: [{ count: 4, zones: ['a', 'b'] }], rackSize: 1, voters: 'external' };
  const random = [{ uptime: { exponential: '200s' }, downtime: '70s', permanent: '20%' }];
  const first = await play({ cluster, workload: everywhere(2), failures: { random } });
  const ofFirstNode = first.nodeOutages.find(({ node }) => node === 'node-1');
  assert.equal([ofFirstNode.zone, ofFirstNode.rack, ofFirstNode.action], ['a', 'a-1', 'kill']);
  const rows = [Object.keys(ofFirstNode), ...first.nodeOutages.map(Object.values)];
  const files = { 'outages.csv': rows.map((row) => row.join()).join('\n') };
  const failures = { trace: { format: 'csv', file: 'outages.csv' } };
  const again = await play({ cluster, workload: everywhere(2), failures, files });
  assert.ok(first.podsMoved > 0 && first.nodeOutages.some(({ end }) => end === null));
  assert.equal(again.events, first.events);
});

test('a study takes a range of seeds, records the hashes of its policies, and suggests the full name of a label', () => {
  assert.equal(load({ seeds: '101..103' }).spec.seeds, [101, 102, 103]);
  for (const seeds of ['3..1', '1..999999999', '1-3']) assert.throws(() => load({ seeds }), /seeds: .*101\.\.160/);
  const { policyFiles } = load({ policy: { scheduler: { module: 'p.mts' } }, files: { 'p.mts': '' } });
  assert.equal(policyFiles, { 'p.mts': 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855' });
  const racks = { cluster: { nodes: [{ count: 3 }], rackSize: 2 }, policy: { spread: 'rack' } };
  assert.throws(() => load(racks), /did you mean topology.kubernetes.io\/rack\?/);
});

/** `downtimes` has each policy's values by seed. */
function reportOf(downtimes) {
  const runs = Object.entries(downtimes).flatMap(([policy, values]) =>
    values.map((downtime, seed) => ({
      cluster: 'c',
      workload: 'w',
      failures: 'f',
      policy,
      seed,
      metrics: { downtime },
    })),
  );
  return tableText(comparisonTable(compare(runs)[0]));
}

test('a verdict names who beats a policy if the table does not show it', () => {
  const downtimes = { first: [0, 40, 10], good: [5, 6, 7], bad: [15, 16, 17.1] };
  assert.match(
    reportOf(downtimes),
    /The study can't tell. Unbeaten: good, first. About \d+ seeds .* bad loses to good./,
  );
});

test('a sweep of several policies has a verdict for each value', () => {
  const downtimes = { 'a@1': [1, 3, 2], 'a@20': [90, 91, 92], 'b@1': [2, 1, 3], 'b@20': [50, 52, 51] };
  assert.match(reportOf(downtimes), "The study can't tell at 1. b wins at 20.");
});

test('a sweep of a parameter that the policy does not list gets a note', () => {
  const policy = { scheduler: { module: 'p.mts', parameters: { weight: 1 } } };
  const notesOf = (name) =>
    load({
      policy,
      files: { 'p.mts': '' },
      sweep: { setting: `policies.p.scheduler.parameters.${name}`, values: [1, 2] },
    }).notes;
  assert.equal(notesOf('wieght'), ['the sweep sets the parameter wieght, but p lists only weight; check the spelling']);
  assert.equal(notesOf('weight'), []);
});

test('tasks that each need the whole node run one after another', async () => {
  const run = await play({ nodes: [{}], workload: { tasks: [{ count: 4, work: '395s', cpu: 4 }] } });
  assert.equal(
    run.tasks.map(({ started, completed }) => [started, completed]),
    [
      [5, 400],
      [405, 800],
      [805, 1200],
      [1205, 1600],
    ],
  );
  assert.equal([run.tasksCompleted, run.waitingTime, run.completionTime], [100, 605, 1000]);
});

test('an interrupted task resumes from its last complete checkpoint', async () => {
  const outcome = async (checkpoint, at = '100s') => {
    const workload = { tasks: [{ count: 1, work: '120s', checkpoint }] };
    const { tasks } = await play({ nodes: [{}], startup: 0, workload, faults: [kill('all', '50s', at)] });
    return [tasks[0].completed, tasks[0].lost];
  };
  assert.equal(await outcome(), [150 + 120, 100]);
  assert.equal(await outcome({ every: '30s' }), [150 + 30, 10]);
  assert.equal(await outcome({ every: '30s', takes: '4s', restore: '7s' }), [150 + 7 + 60 + 4, 32]);
  assert.equal(await outcome(undefined, '120s'), [120, 0]);
});

test('a task stays on a failed node as long as a Job would, unless it has a toleration', async () => {
  const evictions = async (toleration) => {
    const workload = { tasks: [{ count: 3, work: '1h', toleration }] };
    return timesOf(await play({ workload, faults: [kill('node node-1')] }), 'evicted');
  };
  assert.equal([await evictions(), await evictions('0s')], [[405], [105]]);
});

test("with `learned` requests, the lab derives a pod's request from past usage only, so later growth causes a memory shortage", async () => {
  const options = {
    nodes: [{}],
    files: { 'use.csv': 'time,name,memory\n0,web,3Gi\n50,web,2Gi\n850,web,5Gi\n' },
    workload: {
      services: [{ name: 'web', replicas: 2, memory: '6Gi' }],
      use: [{ format: 'csv', file: 'use.csv' }],
      history: '100s',
    },
  };
  const declared = await play(options);
  assert.equal([declared.unplaced, declared.memoryShortage, declared.memoryUsed], [1, 0, (100 * 2.75) / 8]);
  const learned = await play({ ...options, policy: { requests: { memory: 'learned', margin: 0 } } });
  assert.equal(
    [learned.services[0].memory, learned.unplaced, learned.memoryShortage, learned.survived],
    [3 * 2 ** 30, 0, 25, 0],
  );
});

test("Shoal's memory estimates keep a pod without requests off a full node, while Kubernetes overloads the node", async () => {
  const outcome = async (policy) => {
    const workload = { services: [{ name: 'web', count: 3, memory: 0, use: { memory: '5Gi' } }] };
    const { unplaced, memoryShortage } = await play({
      workload,
      faults: [kill('node node-1')],
      policy,
      duration: '8m',
    });
    return [unplaced, memoryShortage > 0];
  };
  assert.equal(
    [await outcome('default'), await outcome('kubernetes')],
    [
      [1, false],
      [0, true],
    ],
  );
});

test('a learned memory peak rises with usage at once, and falls a day after usage drops', () => {
  const peaks = learnedPeaks({ timesMs: [-9, -5, 10, 20], values: [50, 10, 80, 30] });
  assert.equal([...peaks].map(Object.values), [
    [0, 50],
    [10, 80],
    [86_400_020, 30],
  ]);
});

test('a fault on a percentage of the nodes picks them by seed, and raising the percentage only adds nodes', () => {
  const lost = (share, seed) => {
    const { failures, clusters } = load({ nodes: [{ count: 20 }], faults: [kill(share)] });
    return drawOutages(failures.get('f'), clusters.get('c'), seed, 1e6).map(({ node }) => node);
  };
  assert.equal(
    ['0%', '33%', '100%'].map((share) => new Set(lost(share, 1)).size),
    [0, 7, 20],
  );
  assert.equal(lost('50%', 1).slice(0, 5), lost('25%', 1));
  assert.not.equal(lost('25%', 1), lost('25%', 2));
  assert.throws(() => lost('101%'), /a share of the nodes/);
  assert.throws(() => lost('5% of group x'), /there is no group "x"/);
});

test('a parameter sweep over several policies compares them at equal parameter values', () => {
  const runs = Object.entries({ 'a@1': 10, 'a@2': 20, 'b@1': 13, 'b@2': 27 }).map(([policy, downtime]) => ({
    policy,
    seed: 1,
    metrics: { downtime },
  }));
  assert.match(tableText(comparisonTable(compare(runs)[0])), /b@1 .* \+3\n +b@2 .* \+7$/m);
});

test('sampling a workload keeps the services of each application together', async () => {
  const services = ['front', 'store'].map((name) => ({ name, count: 2, application: 'shop' }));
  const run = await play({ workload: { services, sample: 5 } });
  assert.equal(
    [...Map.groupBy(run.services, (row) => row.application).values()].map(({ length }) => length),
    [2, 2, 2, 2, 2],
  );
});

test('a result table that exceeds rowsPerRun is omitted, with a warning', async () => {
  const { events, services, result } = await play({ rowsPerRun: 2 });
  assert.equal([events, services.length], [undefined, 1]);
  assert.match(result.warnings[0], 'this one has 3; raise rowsPerRun');
});

test("under random failures, the lab's metrics agree with its event log, and no node's CPU is overcommitted", async () => {
  const random = ['kill', 'isolate', 'pause'].map((action) => ({
    action,
    uptime: { exponential: '40m' },
    downtime: { exponential: '2m' },
  }));
  const workload = {
    services: [
      { name: 'high', count: 3, priority: 1, cpu: 2 },
      { name: 'low', count: 4, replicas: 3, cpu: 1 },
    ],
    tasks: [{ every: '5m', work: '4m', cpu: 1, checkpoint: { every: '1m' } }],
  };
  for (let seed = 1; seed <= 10; seed++) {
    const run = await play({
      cluster: { nodes: [{ count: 6 }] },
      workload,
      failures: { random },
      duration: '1h',
      seeds: [seed],
    });
    const replicas = new Map();
    const seconds = { at: 0, wanted: 0, ready: 0 };
    for (const { time, event, name, replica, node } of [...run.events, { time: 3600, name: '' }]) {
      const elapsed = Math.max(0, time) - seconds.at;
      seconds.wanted += elapsed * replicas.size;
      seconds.ready += elapsed * [...replicas.values()].filter(({ ready }) => ready).length;
      seconds.at += elapsed;
      const key = `${name} ${replica}`;
      if (event === 'arrived') replicas.set(key, { cpu: name.startsWith('high') ? 2 : 1 });
      if (['ready', 'unready'].includes(event)) replicas.get(key).ready = event === 'ready';
      if (['bound', 'moved'].includes(event)) replicas.get(key).node = node;
      if (['evicted', 'preempted', 'gave-way', 'taken-back'].includes(event)) delete replicas.get(key).node;
      if (event === 'completed') replicas.delete(key);
      const there = [...replicas.values()].filter((each) => node && each.node === node);
      assert.ok(there.reduce((sum, { cpu }) => sum + cpu, 0) <= 4, `seed ${seed}`);
    }
    assert.is((100 - (100 * seconds.ready) / seconds.wanted).toFixed(6), run.unavailability.toFixed(6));
    for (const { ran, lost, work } of run.tasks.filter(({ completed }) => completed))
      assert.is(Math.round(ran - lost), work);
  }
});

test.run();
