// Tests the ways to observe a simulation's XState actors: the `inspect` option, the `--actors` flag, and the example.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createMachine } from 'xstate';
import { onStateChange, runScenario } from '../../sim/index.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-actors-'));
test.after(() => rmSync(folder, { recursive: true }));

const password = 'not-for-the-file';
const container = { name: 'app', image: 'app:1', env: [{ name: 'PASSWORD', value: password }] };
const scenario = {
  duration: '5s',
  nodes: [{ count: 1 }],
  manifests: [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app' }, spec: { containers: [container] } }],
  faults: [{ at: '2s', crash: 'pod app' }],
};
const scenarioFile = join(folder, 'scenario.yaml');
writeFileSync(scenarioFile, JSON.stringify(scenario));

const node = (...args) => spawnSync(process.execPath, args, { encoding: 'utf8' });

test("`inspect` sees the actors of peers and of users' controllers, and doesn't change the run's result", async () => {
  const machine = createMachine({ id: 'mine', initial: 'new', states: { new: { after: { 500: 'old' } }, old: {} } });
  const withController = {
    ...scenario,
    controllers: [{ module: { name: 'mine', for: scenario.manifests[0], machine } }],
  };
  const types = new Set();
  const changes = [];
  const noteChange = onStateChange((change) => changes.push(change));
  const inspect = (event, context) => {
    types.add(event.type);
    noteChange(event, context);
  };
  assert.equal(await runScenario(withController, { inspect }), await runScenario(withController));
  assert.equal(
    [...types].sort(),
    ['action', 'actor', 'event', 'microstep', 'snapshot'].map((type) => `@xstate.${type}`),
  );

  const own = changes.filter(({ chart }) => chart === 'mine');
  assert.equal(
    own.map((change) => [change.node, change.actor, change.from, change.to]),
    [
      [null, 'default/app', null, 'new'],
      [null, 'default/app', 'new', 'old'],
    ],
  );
  assert.is(Math.round(own[1].timeMs - own[0].timeMs), 500);

  const launches = changes.filter(({ chart }) => chart === 'launch');
  assert.match(launches[0].actor, /^container\/default\/app\/app\/\S+ > launch$/);
  assert.equal([launches[0].node, launches[0].elapsedMs, launches[0].from], ['node-1', null, null]);
  assert.is(launches.at(-1).to, null);
  const exit = changes.find(({ chart, to }) => chart === 'container' && to === 'exited');
  assert.is(Math.floor(exit.elapsedMs / 1000), 2);
});

test("an error thrown by the `inspect` callback rejects the run, and is not reported as an actor's failure", async () => {
  const mistake = new Error('a mistake in the observer');
  let calls = 0;
  const inspect = onStateChange(({ chart }) => {
    if (chart !== 'pod') return;
    calls += 1;
    throw mistake;
  });
  assert.is(await runScenario(scenario, { inspect }).catch((error) => error), mistake);
  assert.is(calls, 1);
});

test("--actors writes each change of state as a line, without the actors' data", () => {
  const file = join(folder, 'actors.jsonl');
  const { status, stderr } = node('sim/main.ts', 'run', scenarioFile, '--actors', file);
  assert.is(status, 0, stderr);
  const text = readFileSync(file, 'utf8');
  assert.not.match(text, password);
  const changes = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  assert.equal(Object.keys(changes[0]), ['node', 'timeMs', 'elapsedMs', 'actor', 'chart', 'event', 'from', 'to']);
  const ofPod = changes.filter(({ chart }) => chart === 'pod');
  assert.equal(
    ofPod.map(({ from }) => from),
    [null, ...ofPod.slice(0, -1).map(({ to }) => to)],
  );
  assert.ok(ofPod.some(({ to }) => to === 'active.sandboxed.running'));
});

test('--actors refuses a file that it cannot write, and a range of seeds', () => {
  const unwritable = node('sim/main.ts', 'run', '--actors', join(folder, 'absent', 'actors.jsonl'));
  assert.is(unwritable.status, 2);
  assert.match(unwritable.stderr, /can't write .*actors\.jsonl/);
  const range = node('sim/main.ts', 'run', '--seeds', '1..2', '--actors', join(folder, 'range.jsonl'));
  assert.match(range.stderr, /'--actors <file>' cannot be used with option '--seeds/);
});

test('examples/actors/failover.mts prints every step of a failover', () => {
  // Resolve `shoal/sim` to the sources, so that the example runs without a build.
  const hook = `(await import('node:module')).registerHooks({
    resolve: (name, context, next) => next(name === 'shoal/sim' ? '${import.meta.resolve('../../sim/index.ts')}' : name, context),
  });`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(hook)}`;
  const { status, stdout, stderr } = node(preload, 'examples/actors/failover.mts');
  assert.is(status, 0, stderr);
  assert.is(stdout.match(/^ *[\d.]+ s +[\d.]+ s {2}\w/gm).length, 7, stdout);
  // Times must count from the fault, which begins 5 s into the run, so the first suspicion shows less than 5 s.
  assert.match(stdout, /^ [0-4]\.\d s .* the leader suspects the node$/m);
  assert.match(stdout, /it is ready\n$/);
});

test.run();
