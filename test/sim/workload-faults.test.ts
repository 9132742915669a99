// The faults and the order that a search adds for a workload.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { explore } from '../../sim/index.ts';
import { excerptsOf } from '../../sim/scenario/examine/excerpts.ts';
import { chaosMoves } from '../../sim/scenario/explore/chaos-plans.ts';
import { scenarioOf } from '../../sim/scenario/explore/plans.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { withDrawnFaults } from '../../sim/scenario/runner/faults/drawn-faults.ts';
import { runLoaded } from '../../sim/scenario/runner/run.ts';
import { shelf, values } from './shelf.ts';

const run = async (scenario) => runLoaded(await loadScenario(scenario), {});
const failed = ({ expectations }) => expectations.filter(({ passed }) => !passed).map(({ expected }) => expected);

function queue(mistake, kind, faults) {
  const pod = (name) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels: { app: name } },
    spec: {
      containers: [{ name, image: name, args: [name, mistake], volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
      volumes: [{ name: 'data', hostPath: { path: `/srv/${name}` } }],
    },
  });
  const spec = { selector: { app: 'broker' }, ports: [{ port: 8080 }] };
  const calls = { add: 'http://broker:8080/add/{key}:{value}', read: 'http://broker:8080/read/{key}' };
  return {
    duration: '10m',
    nodes: [{ name: 'server' }],
    images: [{ program: 'test/sim/programs/jobs.mjs' }],
    manifests: [
      pod('broker'),
      pod('worker'),
      { apiVersion: 'v1', kind: 'Service', metadata: { name: 'broker' }, spec },
    ],
    workload: { ...calls, within: '10s', twice: 'allowed' },
    chaos: { faults, kinds: [kind] },
  };
}

test('a crash just as a reply arrives loses a job that was popped, and the saved faults repeat that', async () => {
  const scenario = queue('pops', 'reply-crashes', 4);
  const result = await run(scenario);
  assert.equal(failed(result), ['workload: no value is lost']);
  const { story } = result.expectations.find(({ passed }) => !passed);
  assert.match(story.map(({ text }) => text).join('\n'), /FAULT crash pod worker.* got the reply to "GET take HTTP"/);
  assert.equal([...new Set(result.chaos.faults.map(({ aim }) => aim.request))].sort(), [
    'GET done HTTP',
    'GET take HTTP',
  ]);
  assert.is((await run(withDrawnFaults(scenario, result))).trace, result.trace);
  assert.equal(failed(await run(queue('', 'reply-crashes', 4))), []);
});

test('a lost reply loses a job that was popped, restarts nothing, and repeats', async () => {
  const scenario = queue('pops', 'lost-replies', 4);
  const starts = [];
  const onCluster = ({ events }) => events.on('activity', ({ kind }) => kind === 'start' && starts.push(kind));
  const result = await runLoaded(await loadScenario(scenario), { onCluster });
  assert.equal([failed(result), starts.length, result.faults.length], [['workload: no value is lost'], 2, 4]);
  const { story } = result.expectations.find(({ passed }) => !passed);
  assert.match(
    story.map(({ text }) => text).join('\n'),
    /FAULT disconnect pod worker.* just before it got the reply to "GET take HTTP"/,
  );
  assert.is((await run(withDrawnFaults(scenario, result))).trace, result.trace);
  assert.equal(failed(await run(queue('', 'lost-replies', 4))), []);
});

test('a disconnect spares the connections that a pod has accepted, and says so', async () => {
  const { chaos: _chaos, ...scenario } = queue('', 'lost-replies', 0);
  const { faults, warnings } = await run({
    ...scenario,
    duration: '3s',
    faults: [{ at: '1s', disconnect: 'pod broker' }],
  });
  assert.equal(
    [faults, warnings],
    [[], ['there was no running pod broker with an open connection to disconnect at 1 s']],
  );
});

test('the load is light while nothing arrives, and then comes back', async () => {
  const { chaos: _chaos, ...scenario } = queue('', 'lost-replies', 0);
  const faults = [{ at: '2s', crash: 'pod broker', inPlace: true, for: '60s', aim: 'none' }];
  const callsAt = [];
  const onCluster = ({ events, nowMs }) =>
    events.on('activity', ({ kind, socket }) => kind === 'close' && socket.end.isOutside && callsAt.push(nowMs()));
  const result = await runLoaded(await loadScenario({ ...scenario, duration: '100s', faults }), { onCluster });
  const perSecond = (from, to) =>
    callsAt.filter((ms) => ms - callsAt[0] >= from * 1000 && ms - callsAt[0] < to * 1000).length / (to - from);
  assert.equal(failed(result), []);
  assert.ok(perSecond(30, 60) > 0.2 && perSecond(30, 60) < 2.5, `${perSecond(30, 60)} during the outage`);
  assert.ok(perSecond(70, 100) > 4, `${perSecond(70, 100)} after it`);
});

test('a pause at a reply comes before the client can act, and repeats too', async () => {
  const scenario = queue('', 'reply-pauses', 1);
  const requests = [];
  const onCluster = ({ events, pods }) =>
    events.on('activity', ({ kind, socket }) => kind === 'send' && requests.push(pods.isPaused(socket.end.pod)));
  const result = await runLoaded(await loadScenario(scenario), { onCluster });
  assert.equal([failed(result), requests.includes(true)], [[], false]);
  assert.match(
    `${result.faults[0].action} ${result.faults[0].how}`,
    /^pause just as it got the reply to "GET \w+ HTTP"$/,
  );
  assert.is((await run(withDrawnFaults(scenario, result))).trace, result.trace);
});

test('each service gets one long stop, and no fault follows one that stalls the work', async () => {
  const sound = await run(queue('', 'long-stops', 5));
  assert.equal([failed(sound), sound.faults.map(({ target }) => target).sort()], [[], ['pod broker', 'pod worker']]);
  const stalled = await run(queue('gives up', 'long-stops', 5));
  assert.equal(
    [failed(stalled), stalled.faults.at(-1).target],
    [['workload: work goes on after the faults'], 'pod broker'],
  );
  assert.match(stalled.notes.join(), 'no new value had gone all the way');
});

test("a dense run has none of the scenario's faults, and comes first for a register", async () => {
  const register = shelf('', { kind: 'register', write: values.add, read: values.read, login: values.login });
  const calm = { seed: 1, durationSeconds: 5, repairSeconds: 60 };
  const movesOf = async (scenario) => chaosMoves(await loadScenario(scenario), calm, { also: [] });
  const [first] = await movesOf(register);
  const { dense, faults, chaos } = scenarioOf(register, [first], calm);
  assert.equal([first.kind, dense, faults, chaos.faults], ['dense load', true, [], 0]);
  const early = (await movesOf(shelf(''))).slice(0, 6).map(({ kind }) => kind);
  assert.equal(early, [
    'lost replies',
    'crashes',
    'crashes at replies',
    'long stops',
    'dense load with delays',
    'pauses at replies',
  ]);
  const alone = chaosMoves(await loadScenario(shelf('')), await run(shelf('')), { also: [] });
  assert.not(alone.some(({ kind }) => kind.includes('replies')));
});

test("shrinking begins with the first fault of the value's story, in a short run", () => {
  const faults = [2, 20, 40, 60].map((at) => ({ at: `${at}s`, disconnect: `pod web-${at}` }));
  const [first] = excerptsOf({ nodes: [], duration: '70s' }, faults, 62_000, 19_990);
  assert.equal(first, { faults: [{ at: '1s', disconnect: 'pod web-20' }], duration: '11s' });
});

test('a search shrinks its findings only after its last run', async () => {
  const order = [];
  const faults = ['1s', '2s'].map((at) => ({ at, crash: 'pod shelf', inPlace: true, for: '100ms', aim: 'none' }));
  const { findings } = await explore(shelf('doubled', values, { duration: '3s', faults }), {
    runs: 2,
    faults: 1,
    explainMs: 0,
    onRun: () => order.push('run'),
    onFinding: () => order.push('finding'),
  });
  assert.equal(order, ['finding', 'run', 'finding']);
  assert.is(findings[0].scenario.faults.length, 1);
});

test.run();
