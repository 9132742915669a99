// Faults that strike at a program's crash points, and the settings that choose its outcomes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';
import { failuresOf } from '../../sim/scenario/runner/judging/failures.ts';
import { shrinkScenario } from '../../sim/scenario/examine/shrink.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { runLoaded } from '../../sim/scenario/runner/run.ts';
import { toSeconds } from '../../sim/scenario/runner/result.ts';
import { CrashPoints } from '../../sim/programs/kernel/crash-points.ts';
import { outcomesOf } from '../../sim/programs/protocol/outcomes.ts';
import { exploreUntilFound } from './first-finding.ts';

function pod(name, role, launcher = []) {
  const command = [...launcher, 'node', 'saver.mjs', role];
  const containers = [
    {
      name,
      image: 'saver',
      command,
      volumeMounts: [
        { name: 'data', mountPath: '/data' },
        { name: 'memory', mountPath: '/memory' },
      ],
    },
  ];
  const spec = {
    nodeName: name,
    containers,
    volumes: [
      { name: 'data', emptyDir: {} },
      { name: 'memory', emptyDir: { medium: 'Memory' } },
    ],
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { app: name } }, spec };
}

const service = {
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'server' },
  spec: { selector: { app: 'server' }, ports: [{ port: 8080 }] },
};
const base = {
  seed: 1,
  duration: '5s',
  nodes: [{ name: 'client' }, { name: 'server' }],
  images: [{ program: 'test/sim/programs/saver.mjs' }],
};
const overwrites = { ...base, manifests: [pod('server', 'overwrites')], expect: [{ neverPrints: 'VIOLATION' }] };
const pair = (server, client) => ({ ...base, manifests: [service, pod('server', server), pod('client', client)] });
const run = async (scenario) => runLoaded(await loadScenario(scenario), {});
const textsOf = ({ output }) => output.lines.map(({ text }) => text);

test('a seed aims a crash, and the shrunk scenario names the point and repeats the run', async () => {
  const faults = [
    { at: '1s', crash: 'pod app=server' },
    { at: '4s', pause: 'pod server' },
  ];
  let full;
  for (let seed = 1; seed < 20 && full?.result.passed !== false; seed += 1) {
    const scenario = { ...overwrites, faults, seed };
    full = { scenario, result: await run(scenario) };
  }
  const [{ how, from }] = full.result.faults;
  assert.is(how, 'just after the truncation of /data/state-1');
  assert.ok(from >= 1 && from <= 2);
  const keys = failuresOf({ ...full.result, symptoms: [] }).map(({ key }) => key);
  const { scenario, result } = await shrinkScenario(full, { keys, run, jobs: 1 });
  assert.equal(
    scenario.faults.map(({ aim }) => [aim.point, aim.file]),
    [['after truncate', '/data/state-*']],
  );
  assert.is(result.faults[0].from, from);
  assert.not((await run({ ...scenario, seed: 8 })).passed);
});

test('a fault without an aim is on time, and one whose point never comes is a second late and says so', async () => {
  const crash = 'pod server';
  const faults = [
    { at: '1s', crash, aim: 'none' },
    { at: '3s', crash, aim: { point: 'after write', file: '/other' } },
  ];
  const result = await run({ ...overwrites, faults, fileSystem: 'posix' });
  assert.equal(
    result.faults.map(({ from, how }) => [from, how]),
    [
      [1, undefined],
      [4, undefined],
    ],
  );
  assert.match(result.warnings.join(), 'the crash at 3 s was to strike just after a write to /other, but no program');
  assert.match(result.notes.join(), '"fileSystem: posix"');
});

test('a sync can fail, and a power cut after an answer lets that answer arrive', async () => {
  const faults = [
    { at: '1s', degrade: 'node server', by: { failedSyncs: '100%' }, for: '1s' },
    { at: '3s', kill: 'node server', aim: { point: 'after answer' } },
  ];
  const result = await run({ ...pair('answersEarly', 'asks'), faults, outcomes: 'calm' });
  const { lines } = result.output;
  assert.equal([...new Set(lines.filter(({ text }) => text === 'EIO').map(({ at }) => Math.floor(at)))], [1]);
  assert.equal([lines.at(-1).text, toSeconds(lines.at(-1).at * 1000)], ['saved', result.faults[1].from]);
});

test('a drawn aim does not make faults overlap that were written apart', async () => {
  const faults = [
    { at: '1s', kill: 'node server', for: '1s' },
    { at: '2.003s', isolate: 'node client' },
  ];
  const seed = Array.from({ length: 50 }, (_, index) => index).find((each) => outcomesOf(each).aimedPercent === 100);
  const [cut] = (await run({ ...overwrites, duration: '3s', faults, seed })).faults;
  assert.ok(cut.from > 1 && cut.to < 2.003, JSON.stringify(cut));
});

test('random names do not each make a crash point', () => {
  const points = new CrashPoints(() => 0);
  for (const name of [...'abcdefghijk', 'state'])
    points.pass({ uid: 'p' }, 'node', 'after write', `/data/${name}/1.log`);
  assert.equal(
    points
      .known()
      .slice(5)
      .map(({ file }) => file),
    ['/data/f/*.log', '/data/*/*.log', '/data/state/*.log'],
  );
});

test('a search crashes a program at its crash points', async () => {
  // The spared neighbour rules out power cuts, which empty the file at almost any moment.
  const neighbour = pod('neighbour', 'neverReads');
  neighbour.spec.nodeName = 'server';
  const scenario = { ...overwrites, manifests: [...overwrites.manifests, neighbour], spare: 'pod neighbour' };
  const { findings } = await exploreUntilFound(scenario, { faults: 6 });
  assert.equal(
    findings[0].scenario.faults.map(({ crash, aim }) => [crash, aim.file]),
    [['pod default/server', '/data/state-*']],
  );
});

test('a program that is killed with unread data resets the connection', async () => {
  const faults = [{ at: '3s', crash: 'pod server' }];
  assert.equal(textsOf(await run({ ...pair('neverReads', 'sends'), faults })), ['ECONNRESET']);
});

test('only process 1 survives a signal that it does not handle', async () => {
  const child = pod('client', 'signalsItself', ['tini', '--']);
  child.spec.restartPolicy = 'Never';
  let exitCode;
  function readCode(cluster) {
    ({ exitCode } = cluster.list({ apiVersion: 'v1', kind: 'Pod' })[0].status.containerStatuses[0].state.terminated);
  }
  const result = await runScenario(
    { ...base, manifests: [child, pod('server', 'signalsItself')] },
    { finally: { readCode } },
  );
  assert.equal([textsOf(result), exitCode], [['survived'], 143]);
});

test('an aim that cannot work is refused', async () => {
  const aim = { point: 'after write' };
  const cases = [
    [{ faults: [{ at: '1s', kill: 'pod server', aim }] }, '"aim" goes with'],
    [{ faults: [{ at: '1s', kill: 'all', aim: 'after write' }] }, 'expected "none" or {point'],
    [{ faults: [{ at: '1s', kill: 'all', aim: { ...aim, file: 'state' } }] }, 'must begin with /'],
    [{ changes: [{ fault: { kill: 'all', aim } }] }, 'a step strikes at once'],
  ];
  for (const [fields, message] of cases)
    assert.match(await loadScenario({ ...overwrites, ...fields }).then(() => '', String), message);
});

test.run();
