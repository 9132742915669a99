// Traffic in scenarios: requests meet the real rules, kubelets and autoscaler, and the run says what they saw.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse as parseCsv } from 'csv-parse/sync';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { BadInput, findCapacity, runScenario, scenarioCsv, scenarioPage, scenarioText } from '../../sim/index.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { on, workload } from './manifests.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-traffic-'));
test.after(() => rmSync(dir, { recursive: true }));

const service = (name, spec = {}) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name },
  spec: { selector: { app: name }, ports: [{ port: 80 }], ...spec },
});
const scenario = (client, application, more = {}) => ({
  duration: '20s',
  nodes: [{ count: 3 }],
  manifests: [workload('web', 3), service('web')],
  traffic: {
    clients: [{ service: 'web', rate: 300, timeout: '1s', ...client }],
    applications: [{ app: 'web', time: '10ms', ...application }],
  },
  ...more,
});
const probed = { readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 } };
const clientOf = async (...args) => (await runScenario(scenario(...args))).traffic.clients[0];
const failures = ({ requests, success }) => requests * (1 - success);
const between = (what, value, low, high) =>
  assert.ok(value >= low && value <= high, `${what} is ${value}, not in ${low}..${high}`);

test('one pod in a cluster is an M/M/1 queue', async () => {
  const one = { manifests: [workload('web', 1), service('web')], duration: '60s' };
  const { requests, success, p50Ms, p99Ms } = await clientOf({ rate: 50 }, { concurrency: 1 }, one);
  assert.equal({ requests, success }, { requests: 3000, success: 1 });
  between('the median', p50Ms / (20 * Math.log(2)), 0.95, 1.05);
  between('the 99th percentile', p99Ms / (20 * Math.log(100)), 0.95, 1.05);
});

test('requests fail while a node still has the endpoint of a dead one, and retries hide that', async () => {
  const dies = {
    manifests: [workload('web', 3, {}, { container: probed }), service('web')],
    faults: [{ at: '2s', kill: 'node node-3' }],
  };
  const plain = await clientOf({}, {}, dies);
  between('seconds of failures at a third of the rate', failures(plain) / 100, 0.3, 4);
  between('the recovery', plain.recoverySeconds, 1, 4);
  const retrying = await clientOf({ retries: 5 }, {}, dies);
  between('failures with retries', failures(retrying), 0, 2);
  between('the 99th percentile with retries', retrying.p99Ms, 1000, 2100);
  const pinned = await clientOf({ from: 'node node-3' }, {}, dies);
  between('the success of a client of the dead node', pinned.success, 0.09, 0.11);
});

test('a pod that ends fails what it holds, unless a preStop delay lets it finish', async () => {
  const rollout = (container) => ({
    manifests: [workload('web', 3, {}, { container: { ...probed, ...container } }), service('web')],
    changes: [{ at: '1s', patch: [workload('web', 3, {}, { container: { image: 'web:2' } })] }],
  });
  between('failures without it', failures(await clientOf({ timeout: '5s' }, { time: '100ms' }, rollout({}))), 15, 40);
  const delay = { lifecycle: { preStop: { sleep: { seconds: 3 } } } };
  between('failures with it', failures(await clientOf({ timeout: '5s' }, { time: '100ms' }, rollout(delay))), 0, 0.01);
});

test('pods share a node by their requests, within their limits', async () => {
  const sized = (name, resources) => [workload(name, 1, on('node-1'), { container: { resources } }), service(name)];
  const { traffic } = await runScenario({
    duration: '120s',
    nodes: [{ count: 1, cpu: 2 }],
    manifests: [
      ...sized('large', { requests: { cpu: '600m' } }),
      ...sized('small', { requests: { cpu: '200m' } }),
      ...sized('capped', { requests: { cpu: '400m' }, limits: { cpu: '400m' } }),
    ],
    traffic: {
      clients: ['large', 'small', 'capped'].map((name) => ({ service: name, rate: 1000 })),
      applications: [{ app: '*', time: '10ms', cpuTime: '10ms', queue: 0 }],
    },
  });
  const shares = { large: 120, small: 40, capped: 40 };
  for (const { name, timeline } of traffic.clients) {
    // The first seconds also fill the pod's places.
    const served = timeline.slice(-100).reduce((sum, { succeeded }) => sum + succeeded, 0);
    between(`the rate of ${name}`, served / 100 / shares[name], 0.95, 1.05);
  }
});

test('the cause of an outage is sought in the Services that are called', async () => {
  const manifests = [workload('web', 3), service('web'), workload('db', 1), service('db')];
  const rate = [
    { at: 0, rate: 60 },
    { at: '2s', rate: 200 },
    { at: '6s', rate: 60 },
  ];
  const base = scenario(
    { rate, timeout: '10s' },
    { calls: [{ service: 'db', timeout: '500ms', retries: 3 }] },
    { manifests },
  );
  base.traffic.applications.push({ app: 'db', time: '10ms', concurrency: 1 });
  const { triggerEndedAt, staysDown } = (await runScenario(base)).traffic.clients[0];
  assert.is(triggerEndedAt, 6);
  assert.is(staysDown.loop, 'retries');
  assert.match(
    staysDown.message,
    /db gets \d{3} attempts a second and can serve 100; without retries it would get \d\d$/,
  );
});

for (const [name, symptom] of Object.entries({
  'retry-storm': /web stays down after the trigger at 50 s: failures cause retries/,
  liveness: /web stays down after the trigger at 60 s: overloaded pods of web fail their liveness probe/,
  'startup-cpu': /FAIL {2}Pod objects: at most 12 \(30\)/,
})) {
  test(`the example ${name} shows its loop, and its cure ends it`, async () => {
    assert.match(scenarioText(await runScenario(`examples/traffic/${name}.yaml`)), symptom);
    const cured = await runScenario(`examples/traffic/${name}-cure.yaml`);
    assert.ok(cured.passed, scenarioText(cured));
  });
}

test('the highest load is the one that a formula gives', async () => {
  // An M/M/1/1 queue refuses a tenth of its requests at a ninth of its service rate.
  const small = { duration: '20s', nodes: [{ count: 1 }], manifests: [workload('web', 1), service('web')] };
  const expect = [{ client: 'web', minSuccess: '90%' }];
  const found = await findCapacity(
    scenario({ rate: 2_000 }, { time: '0.1ms', concurrency: 1, queue: 0 }, { ...small, expect }),
    { seeds: [1, 2] },
  );
  between('the rate', found.rates.web, 10_000 / 9 / 1.05, (10_000 / 9) * 1.02);
  assert.is(found.failure.result.passed, false);
});

test('a burst starts a retry storm without any fault, also while the cluster is at rest', async () => {
  const one = { manifests: [workload('web', 1), service('web')], nodes: [{ count: 1 }], duration: '10m' };
  const at = (rate) => clientOf({ rate, timeout: '500ms', retries: 3 }, { time: '20ms', concurrency: 1 }, one);
  assert.is((await at(40)).staysDown.loop, 'retries');
  const { success, recoverySeconds } = await at(25);
  assert.equal({ isWell: success > 0.999, recoverySeconds }, { isWell: true, recoverySeconds: 0 });
});

test('the same seed gives the same result, and every output has the clients, with names as text', async () => {
  const name = '=<b>';
  const source = scenario({ name }, {}, { duration: '3s', expect: [{ client: '*', maxP99: '20ms', maxWasted: 0 }] });
  const result = await runScenario(source);
  assert.equal(await runScenario(source), result);
  assert.equal(
    result.expectations.map(({ passed }) => passed),
    [false, true],
  );
  const row = parseCsv(scenarioCsv([result]), { columns: true }).at(-1);
  assert.equal(
    { kind: row.kind, name: row.name, requests: row.requests },
    { kind: 'Client', name: `'${name}`, requests: '900' },
  );
  assert.not.match(scenarioPage(result), name);
  assert.match(scenarioPage(result), 'Requests a second');
});

test('rates are read from CSV files as spreadsheets save them', async () => {
  const file = join(dir, 'rates.csv');
  const load = (text) => {
    writeFileSync(file, text);
    return loadScenario(scenario({ rate: { csv: file } }));
  };
  for (const text of [
    'seconds,rate\n0,10\n5,2.5\n',
    '\uFEFFRate (1/s);Seconds\r\n10;0\r\n2,5;5\r\n',
    '0\t10\n5\t2.5',
  ]) {
    const { rates } = (await load(text)).traffic.clients[0];
    assert.equal(
      rates,
      [
        { atMs: 0, perSecond: 10 },
        { atMs: 5000, perSecond: 2.5 },
      ],
      JSON.stringify(text),
    );
  }
  for (const [text, message] of [
    ['seconds,rate\n0,10\n5,\n', /rates.csv:3: rate is empty/],
    ['seconds,rate\n5,1\n0,2\n', /times must increase, but 0s doesn't/],
    ['seconds,rate\n1700000000,1\n', /can't be timestamps/],
  ]) {
    assert.match((await load(text).catch((error) => error)).message, message);
  }
});

test('mistakes are named', async () => {
  for (const [source, message] of [
    [scenario({ service: 'wbe' }), /clients\[0\].service: there is no Service "wbe"/],
    [scenario({ service: 'web:81' }), /has no port 81, only 80/],
    [scenario({ from: 'zone a' }), /no node has a zone/],
    [scenario({}, { app: 'wbe' }), /applications\[0\].app: there is no application "wbe"/],
    [scenario({}, { calls: ['db'] }), /calls\[0\]: there is no Service "db"/],
    [scenario({}, { container: 'proxy' }), /has no container "proxy", only web/],
    [scenario({}, { cpuTime: '5m' }), /cpuTime: must not be longer than "time"/],
    [scenario({}, {}, { expect: [{ client: 'db', minSuccess: 1 }] }), /there is no client "db"; "traffic" has web/],
    [scenario({}, {}, { expect: [{ client: 'web', minSuccess: 99 }] }), /expected a share, such as 10% or 0.1/],
    [scenario({}, {}, { expect: [{ app: 'web', minReady: 1, maxP99: '1s' }] }), /"maxP99" needs "client"/],
  ]) {
    const error = await runScenario(source).catch((thrown) => thrown);
    assert.instance(error, BadInput, `${message}: ${error.stack}`);
    assert.match(error.message, message);
  }
});

test.run();
