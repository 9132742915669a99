// Pauses, cuts and bad networks of pods that run no program, and cuts between some of the nodes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { explore, runScenario, scenarioText } from '../../sim/index.ts';
import { workload } from './manifests.ts';

const service = (name) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name },
  spec: { selector: { app: name }, ports: [{ port: 80 }] },
});
const probe = { httpGet: { port: 80 }, periodSeconds: 1, failureThreshold: 2 };
const probed = (replicas, container) => workload('web', replicas, {}, { container });
const run = (more) => runScenario({ duration: '20s', nodes: [{}], ...more });
const near = (value, wanted, margin) => assert.ok(Math.abs(value - wanted) <= margin, `${value} is not near ${wanted}`);

test('a list or a share of pods hits different ones', async () => {
  const result = await run({
    manifests: [workload('web', 4)],
    faults: [
      { at: '1s', kill: ['pod app=web', 'pod app=web'] },
      { at: '10s', pause: '75% of pods app=web', for: '2s' },
      { at: '15s', isolate: '2 pods app=none', for: '2s' },
    ],
  });
  const [first, second, pause] = result.faults;
  assert.is.not(first.target, second.target);
  assert.is(new Set(pause.target.split(', ')).size, 3);
  assert.is(result.applications[0].minReady, 1);
  assert.equal(result.warnings, ['there was no running pod app=none to isolate at 15 s']);
  assert.match(scenarioText(result), 'Note: no program ran in these containers, so their code was not tested: web');
});

test('a fault that names the wrong namespace gets a warning with the target to write', async () => {
  const faults = [{ at: '1s', crash: 'pod shop/app=web' }];
  const { misses, warnings } = await run({ manifests: [workload('web', 1)], faults });
  const expected = ['there was no running pod shop/app=web to crash at 1 s; did you mean "pod default/app=web"?'];
  assert.equal([misses, warnings], [expected, expected]);
});

test("a rule that lacks the image's registry gets a warning with the pattern to write", async () => {
  const { warnings } = await run({
    duration: '1s',
    manifests: [probed(1, { image: 'registry.example.com/acme/bank:1' })],
    images: [{ match: 'bank', startup: '1s' }],
  });
  assert.match(
    warnings[0],
    `"bank" matched no container's image; for registry.example.com/acme/bank:1, write "*/bank"`,
  );
});

test('a paused pod is down at once, and its readiness probe notices', async () => {
  const result = await run({
    manifests: [probed(1, { readinessProbe: probe })],
    faults: [{ at: '5s', pause: 'pod app=web', for: '6s' }],
    expect: [{ app: 'web', minReady: 1 }],
  });
  const [{ downtimeSeconds, detectSeconds, recovered }] = result.applications;
  near(downtimeSeconds, 6.5, 0.6);
  near(detectSeconds, 1.5, 0.6);
  assert.ok(recovered);
  assert.match(
    result.expectations[0].story.map(({ text }) => text).join('; '),
    /^fault: pause pod web-\S+; web-\S+ stops answering$/,
  );
});

test('a liveness probe rescues a paused pod, but not an isolated one', async () => {
  const downtime = async (action) => {
    const faults = [{ at: '2s', [action]: 'pod app=web' }];
    const livenessProbe = { ...probe, initialDelaySeconds: 3 };
    const { applications } = await run({ duration: '30s', manifests: [probed(1, { livenessProbe })], faults });
    return applications[0].downtimeSeconds;
  };
  assert.ok((await downtime('pause')) < 20);
  assert.is(await downtime('isolate'), 28);
});

test('requests meet the cuts, delays and losses of the pods on their way', async () => {
  async function client(fault) {
    const { traffic } = await run({
      duration: '10s',
      manifests: [workload('web', 2), service('web'), workload('db', 1), service('db')],
      traffic: {
        clients: [{ service: 'web', rate: 100, timeout: '5s' }],
        applications: [{ app: 'web', time: '1ms', concurrency: 1000, calls: [{ service: 'db', timeout: '1s' }] }],
      },
      faults: [{ at: '0s', ...fault }],
    });
    return traffic.clients[0];
  }
  near((await client({ pause: 'pod app=web' })).success, 0.5, 0.03);
  near((await client({ isolate: 'pod app=db', from: 'pod app=web', direction: 'out' })).success, 0, 0.03);
  near((await client({ isolate: 'pod app=db', from: 'pod app=other' })).success, 1, 0.001);
  near((await client({ degrade: 'pod app=db', by: { latency: '100ms' } })).p50Ms, 200, 15);
  near((await client({ degrade: 'pod app=db', by: { latency: '100ms' }, direction: 'in' })).p50Ms, 100, 15);
  assert.ok((await client({ degrade: 'pod app=db', by: { loss: '20%' } })).p90Ms > 200);
});

test('a cut of one pair leaves the quorum, and a leader that can only hear loses it', async () => {
  const cut = (fault) =>
    run({ nodes: [{ count: 3 }], faults: [{ at: '1s', isolate: 'leader', for: '10s', ...fault }] });
  const oneWay = await cut({ from: 'all', direction: 'out' });
  assert.is(oneWay.faults[0].how, 'from all, outgoing');
  assert.is(oneWay.quorumOutages.length, 1);
  assert.ok(oneWay.secondsWithoutQuorum < 8);
  const follower = ['node-1', 'node-2'].find((name) => name !== oneWay.faults[0].nodes[0]);
  assert.is((await cut({ from: `node ${follower}` })).secondsWithoutQuorum, 0);
});

test('a search honours `always`, and keeps one occurrence of a repeating fault', async () => {
  const hasRestarted = ({ status }) => status?.containerStatuses?.some(({ restartCount }) => restartCount > 0);
  const { findings } = await explore(
    {
      duration: '30s',
      nodes: [{}],
      manifests: [workload('web', 3)],
      faults: [
        { every: '4s', pause: 'pod app=web', for: '100ms..1s' },
        { every: '5s', until: '15s', crash: 'pod app=web' },
      ],
    },
    {
      runs: 1,
      workers: 2,
      always: { 'no restart': (view) => !view.list({ apiVersion: 'v1', kind: 'Pod' }).some(hasRestarted) },
    },
  );
  assert.equal(
    findings[0].failures.map(({ key }) => key),
    ['no restart'],
  );
  assert.equal(findings[0].scenario.faults.map(Object.keys), [['at', 'crash']]);
});

test('a search leaves alone what is spared', async () => {
  const scenario = { duration: '15s', nodes: [{ count: 2 }], manifests: [workload('web', 1)], spare: 'pod app=web' };
  assert.equal((await explore(scenario, { runs: 5 })).coverage, [{ plans: 'as written', tried: 1, known: 1 }]);
});

test('a search does not count a plan whose pod was gone as tried', async () => {
  // The search aims at the pod that is there at the end, which doesn't exist yet at the time of its fault.
  const faults = [{ at: '12s', kill: 'pod app=web' }];
  const scenario = { duration: '16s', nodes: [{}], manifests: [workload('web', 1)], faults };
  const { coverage } = await explore(scenario, { runs: 3, workers: 1 });
  const { tried, missed } = coverage.find(({ plans }) => plans === 'pod');
  assert.equal([tried, missed], [0, 1]);
});

test.run();
