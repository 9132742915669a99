// What real outages need of a scenario: partial faults, faults that follow from a state, pressure, and changing machines.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';
import { budget, on, workload } from './manifests.ts';

const run = (scenario) =>
  runScenario({ duration: '30s', nodes: [{ count: 3 }], manifests: [workload('web', 2)], ...scenario });
const pods = { apiVersion: 'v1', kind: 'Pod' };
const service = {
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'web' },
  spec: { selector: { app: 'web' }, ports: [{ port: 80 }] },
};
const stories = ({ symptoms, expectations }) =>
  [...symptoms, ...expectations].flatMap(({ story = [] }) => story.map(({ text }) => text)).join('\n');

test('degraded pods are slow or fail, until the fault ends', async () => {
  const { traffic } = await run({
    nodes: [{}],
    manifests: [service, workload('web', 2)],
    traffic: {
      clients: [{ service: 'web', rate: 10, timeout: '1s' }],
      applications: [{ app: 'web', time: '10ms', cpuTime: '1ms' }],
    },
    faults: [
      { at: '5s', degrade: 'pod app=web', by: { errors: '30%' }, for: '5s' },
      { at: '15s', degrade: 'all', by: { slowdown: 100 }, for: '5s' },
    ],
  });
  const succeeded = (second) => Math.round(traffic.clients[0].timeline.find(({ at }) => at === second).succeeded);
  // A mean of one second meets a timeout of one second with the probability 1 - 1/e.
  assert.equal([3, 8, 13, 18, 28].map(succeeded), [10, 7, 10, 6, 10]);
});

test('a node is back only after its boot time', async () => {
  async function downtime(bootTime) {
    const faults = [{ at: '1s', kill: 'all', for: '2s' }];
    const { applications } = await run({ duration: '20s', nodes: [{}], bootTime, faults });
    return applications[0].downtimeSeconds;
  }
  assert.is(Math.round((await downtime('6s')) - (await downtime(undefined))), 6);
});

test('each fault of a host shows in the cluster, and is over when it ends', async () => {
  const node = (goal) => ({ apiVersion: 'v1', kind: 'Node', name: 'node-3', for: goal });
  const pod = (goal) => ({ ...pods, for: goal });
  for (const [by, sign] of [
    [{ loss: '100%' }, node('condition=Ready=Unknown')],
    [{ latency: '25s' }, node('condition=Ready=Unknown')],
    [{ engine: 'down' }, node('condition=Ready=False')],
    [{ failedPulls: '100%' }, pod('jsonpath={.status.containerStatuses[0].state.waiting.reason}=ErrImagePull')],
  ]) {
    const result = await run({
      duration: '60s',
      manifests: [],
      changes: [
        { fault: { degrade: 'node node-3', by, for: '20s' } },
        { apply: [workload('web', 1, on('node-3'))] },
        { wait: sign, timeout: '20s' },
        { wait: pod('condition=Ready') },
      ],
    });
    assert.equal([result.expectations, result.warnings], [[], []], JSON.stringify(by));
  }
});

test('a fault waits for its state, and one that never begins is reported', async () => {
  const { faults, warnings } = await run({
    changes: [{ at: '10s', apply: [workload('web', 3)] }],
    faults: [
      { when: { ...pods, any: true, for: 'jsonpath={.status.phase}=Pending' }, kill: 'leader', for: '5s' },
      { when: { ...pods, name: 'other', for: 'create' }, kill: 'all' },
    ],
  });
  assert.equal(
    faults.map(({ from, to }) => [Math.round(from), Math.round(to)]),
    [[10, 15]],
  );
  assert.equal(warnings, ['the fault "kill all" never began: there is no such Pod']);
});

test('the kubelet evicts a pod that fills its node', async () => {
  const result = await run({
    nodes: [{ memory: '1Gi' }],
    manifests: [workload('web', 1)],
    images: [{ memory: { start: '900Mi', perMinute: '200Mi' } }],
    expect: [{ app: 'web', minReady: 1 }],
  });
  assert.is(result.symptoms[0].message, 'web is evicted for lack of memory');
  assert.match(
    stories(result),
    /node runs out of memory: web-.*has no limit\n(.*\n)?web-.* is stopped while node is short of memory/,
  );
});

test('new machines take over the pods and the votes of removed ones', async () => {
  const result = await run({
    duration: '90s',
    manifests: [
      workload('web', 4, {}, { container: { readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 } } }),
      budget('web', { maxUnavailable: 1 }),
    ],
    changes: [
      { addNodes: { name: 'new', count: 3 } },
      { addNodes: { name: 'hand', workers: true } },
      { removeNodes: ['group node', 'node hand'] },
    ],
    expect: [
      { app: 'web', minReady: 3 },
      { objects: { apiVersion: 'v1', kind: 'Node' }, finally: 3 },
      { maxTimeWithoutQuorum: '2s' },
    ],
  });
  assert.equal([result.expectations.filter(({ passed }) => !passed), result.warnings, result.symptoms], [[], [], []]);
  assert.equal(
    Object.values(result.placements).map((node) => node.split('-')[0]),
    Array(4).fill('new'),
  );
});

test('a machine is removed once its pods have stopped, or without that if it is down', async () => {
  const container = { lifecycle: { preStop: { sleep: { seconds: 25 } } } };
  async function removedAt(faults) {
    const { faults: struck } = await run({
      duration: '40s',
      manifests: [workload('web', 1, { nodeSelector: { 'kubernetes.io/hostname': 'node-3' } }, { container })],
      faults,
      changes: [{ at: '1s', removeNodes: 'node node-3' }, { fault: { drain: 'all' } }],
    });
    return struck.at(-1).from;
  }
  assert.ok((await removedAt([])) > 26);
  const afterKill = await removedAt([{ at: '0s', kill: 'node node-3' }]);
  assert.ok(afterKill > 1 && afterKill < 26);
});

test('a new machine has its taints before any pod can be bound to it', async () => {
  const taints = [{ key: 'gpu', effect: 'NoSchedule' }];
  const nodeSelector = { pool: 'gpu' };
  for (const workers of [false, true]) {
    const { placements, passed } = await run({
      duration: '20s',
      manifests: [],
      changes: [
        { apply: [workload('web', 1, { nodeSelector }), workload('model', 1, { nodeSelector, tolerations: taints })] },
        { addNodes: { name: 'gpu', labels: nodeSelector, taints, workers } },
      ],
    });
    assert.equal([passed, Object.keys(placements).map((pod) => pod.split('-')[0])], [true, ['default/model']]);
  }
});

test('pods that start slowly serve again as soon as their node returns', async () => {
  const { applications, placements } = await run({
    duration: '40s',
    manifests: [workload('web', 3, {}, { container: { readinessProbe: { tcpSocket: { port: 80 } } } })],
    images: [{ startup: '1m' }],
    faults: [{ at: '5s', isolate: 'node node-3', for: '15s' }],
  });
  assert.is(applications[0].podsMoved, 1, 'a replacement was started');
  assert.ok(applications[0].replicaSecondsMissing < 20);
  assert.equal(Object.values(placements).sort(), ['node-1', 'node-2', 'node-3']);
});

test('fast-forwarding moves the measures no more than the phase of a heartbeat does', async () => {
  const rate = [
    { at: 0, rate: 200 },
    { at: '70.35s', rate: 300 },
  ];
  const scenario = {
    duration: '4m',
    manifests: ['examples/traffic/web.yaml'],
    traffic: {
      clients: [{ service: 'web', rate, timeout: '1s', retries: 1 }],
      applications: [{ app: 'web', time: '20ms', cpuTime: '10ms' }],
    },
    faults: [{ at: '100.57s', kill: 'node node-3', for: '1m' }],
  };
  const [fast, full] = [await run(scenario), await run({ ...scenario, fastForward: false })];
  const gap = (measure) => Math.abs(measure(fast) - measure(full));
  assert.is.not(fast.trace, full.trace);
  assert.ok(gap(({ traffic }) => traffic.clients[0].requests) <= 1);
  assert.ok(gap(({ traffic }) => traffic.clients[0].p50Ms) < 0.5);
  assert.ok(gap(({ traffic }) => traffic.clients[0].success) < 0.002);
  assert.equal(fast.traffic.applications[0].timeline[60], full.traffic.applications[0].timeline[60]);
  assert.ok(gap(({ applications }) => applications[0].replicaSecondsMissing) <= 4);
});

test('mistakes are named', async () => {
  for (const [step, message] of [
    [{ apply: [{ apiVersion: 'v1', kind: 'Node', metadata: { name: 'x' } }] }, 'use "addNodes"'],
    [{ addNodes: { count: 1 } }, 'two nodes are named node-1'],
    [{ removeNodes: 'node x' }, 'there is no node "x"'],
    [{ fault: { degrade: 'all' } }, '"degrade" and "by" go together'],
    [{ fault: { degrade: 'pod web', by: { failedPulls: 1 } } }, 'a pod can only be'],
  ])
    assert.match(await run({ changes: [step] }).catch(String), message);
});

test.run();
