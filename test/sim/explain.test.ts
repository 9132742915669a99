// A failure explains itself: its report and recording, a replay that stops, the debugger and coverage. Also TypeScript.

import { spawn } from 'node:child_process';
import { on, once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { WebSocket } from 'ws';
import { runScenario, scenarioPage, scenarioText } from '../../sim/index.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { withRecording } from '../../sim/scenario/runner/explain/reruns.ts';
import { stopAndVisit } from '../../sim/scenario/runner/stop.ts';
import { rerunOf } from '../../sim/scenario/runner/run.ts';
import { beforeAll } from '../before-all.ts';
import { counterScenario, failingCounter } from './programs/counter.ts';

const test = suite('explaining failures');
let dir;
let scenario;
let failure;

beforeAll(test, async () => {
  dir = mkdtempSync(join(tmpdir(), 'shoal-explain-'));
  scenario = await loadScenario(counterScenario);
  failure = await failingCounter();
});
test.after(() => rmSync(dir, { recursive: true }));

function write(files) {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), text);
  }
}

const countBefore = (seconds) => Number(failure.output.lines.findLast(({ at }) => at < seconds).text.slice(4));

test('the report names the lost rename, and proves that it is the cause', () => {
  const text = scenarioText(failure);
  assert.match(text, /What the faults did:\n +3.000 s {2}kill node server\n +server was killed/);
  assert.match(text, 'Meanwhile, client got no answer when connecting to server');
  assert.match(
    text,
    /^Cause, in server at 3.000 s: The power cut undid the rename of \/data\/next to \/data\/count, \d+ ms after it was made. Its folder had not been synced since. The run passes with that change kept.$/m,
  );
});

test('the report lists the fault that is the cause, however many came after it', () => {
  const later = [1, 2, 3, 4, 5, 6].map((n) => ({ ...failure.faults[0], action: 'pause', from: 3 + n / 100 }));
  const text = scenarioText({ ...failure, faults: [...failure.faults, ...later] });
  assert.match(text, /What the faults did \(6 of 7; --page shows all\):\n +3.000 s {2}kill node server\n/);
});

test('recording changes nothing, opens at the forbidden line, and has payloads only on request', async () => {
  for (const hasPayloads of [false, true]) {
    const { recording, ...result } = await withRecording(
      failure,
      rerunOf(scenario, { seed: failure.seed }),
      hasPayloads,
    );
    assert.equal(result, failure);
    const { items, strings, pods, peers, messages } = recording;
    const kinds = items.kind.map((kind) => strings[kind]);
    assert.match(strings[items.text[pods.item]], /^TWICE/);
    assert.is(kinds[items.cause[kinds.indexOf('undone')]], 'rename (later undone)');
    assert.is(peers[items.peer[kinds.indexOf('sync')]], 'server');
    assert.equal(
      [peers[messages.from[0]], peers[messages.to[0]], kinds[messages.arrivesIn[0]]],
      ['client', 'server', 'receive'],
    );
    assert.is(strings.join().includes('password'), hasPayloads);
    assert.not.match(scenarioPage({ ...result, recording }), '</script><b>');
  }
});

test('a replay runs a command before the cut, and copies out what the cut has left', async () => {
  const lines = [];
  const place = { seed: failure.seed, pod: 'app=server', print: (line) => lines.push(line) };
  const { exitCode } = await stopAndVisit(scenario, { ...place, atMs: 2999, command: ['node', 'counter.mjs', 'show'] });
  assert.is(exitCode, 3);
  // The client goes on while the command starts.
  assert.ok(
    [0, 1].some((more) => lines.join() === `stored ${countBefore(3) + more}`),
    lines.join(),
  );

  const copy = { ...place, atMs: 3000, command: [], copyTo: join(dir, 'files') };
  await stopAndVisit(scenario, copy);
  const read = (name) => Number(readFileSync(join(dir, 'files/data', name), 'utf8'));
  assert.equal([read('count'), read('next')], [countBefore(3) - 1, countBefore(3)]);

  const refusal = (more) =>
    stopAndVisit(scenario, { ...copy, ...more }).then(assert.unreachable, ({ message }) => message);
  assert.match(await refusal({}), 'is not empty');
  assert.match(await refusal({ atMs: 21_000 }), 'the scenario ends at 10 s');
  assert.match(
    await refusal({ pod: 'web', copyTo: undefined }),
    /in pod web; there are: .*server \(container server\)/,
  );
});

/** Attaches, stops at the program's first rename, and returns the value of `count` there. */
async function debugCount(url) {
  const socket = new WebSocket(url);
  const messages = on(socket, 'message', { close: ['close'] });
  const send = (method, params = {}, id = 1) => socket.send(JSON.stringify({ id, method, params }));
  await once(socket, 'open');
  send('Debugger.enable');
  send('Runtime.runIfWaitingForDebugger');
  for await (const [data] of messages) {
    const { id, method, params, result } = JSON.parse(data);
    if (id === 2) {
      // It stays attached until the program ends.
      send('Debugger.disable');
      return result.result.value;
    }
    if (method !== 'Debugger.paused') continue;
    if (params.hitBreakpoints.length > 0) {
      send('Debugger.evaluateOnCallFrame', { callFrameId: params.callFrames[0].callFrameId, expression: 'count' }, 2);
    } else {
      send('Debugger.setBreakpointByUrl', { urlRegex: 'counter.mjs', lineNumber: 12 });
      send('Debugger.resume');
    }
  }
}

test('a debugger attaches at a time and after a restart, each start is covered, and the run stays the same', async () => {
  write({ 'counter.yaml': JSON.stringify({ ...counterScenario, seed: failure.seed }) });
  const flags = ['--inspect', 'server', '--inspect-port', '0', '--stop-at', '1s'];
  const coverage = join(dir, 'coverage');
  // Set from the start, the variable would have the simulator itself covered too, which is slow.
  const preload = `data:text/javascript,process.env.NODE_V8_COVERAGE=${JSON.stringify(coverage)}`;
  const child = spawn(
    process.execPath,
    ['--import', preload, 'sim/main.ts', 'run', join(dir, 'counter.yaml'), ...flags],
    { timeout: 300_000 },
  );
  const printed = child.stdout.toArray();
  const counts = [];
  for await (const line of createInterface(child.stderr)) {
    const url = /^Debugger listening on (ws:\/\/127.0.0.1:\S+)/.exec(line)?.[1];
    if (url !== undefined) counts.push(await debugCount(url));
  }
  assert.equal(counts, [countBefore(1) + 1, countBefore(3)]);
  assert.is((await printed).join('').trim(), scenarioText({ ...failure, repeats: undefined, diagnosis: undefined }));

  const scripts = readdirSync(coverage).flatMap(
    (name) => JSON.parse(readFileSync(join(coverage, name), 'utf8')).result,
  );
  const served = scripts.map(
    ({ functions }) => functions.find(({ functionName }) => functionName === 'serve').ranges[0].count,
  );
  assert.is(served.length, 3);
  assert.ok(served.includes(0) && served.includes(countBefore(3)), served.join());
});

test("TypeScript is compiled by the package's tsx, and the verdict counts uncaught exceptions", async () => {
  const types = ['commonjs', 'module'];
  write({ 'node_modules/tsx/package.json': '{}' });
  symlinkSync(resolve('node_modules/esbuild'), join(dir, 'node_modules/esbuild'));
  for (const type of types) {
    write({
      [`${type}/package.json`]: JSON.stringify({ type }),
      [`${type}/tsconfig.json`]: '{"compilerOptions": {"paths": {"@/*": ["./*"]}}}',
      [`${type}/state/index.ts`]: 'export enum State { Ready }\nexport interface Shape {}',
      [`${type}/box.ts`]: 'export class Box { constructor(public size: number) {} }',
      [`${type}/name.ts`]: "export { default } from './package.json';",
      [`${type}/main.ts`]: `import { State, Shape } from './state';
        import { Box } from './box.js';
        import manifest from '@/name';
        console.log(State[0], new Box(2).size as Shape, manifest.type, typeof __dirname);
        throw new Error('at line 5');`,
    });
  }
  const result = await runScenario({
    duration: '2s',
    nodes: [{ count: 1 }],
    images: types.map((match) => ({ match, program: join(dir, match, 'main.ts') })),
    manifests: types.map((name) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name },
      spec: { restartPolicy: 'Never', containers: [{ name, image: name }] },
    })),
  });
  const printed = (name) => result.output.lines.flatMap(({ pod, text }) => (pod === name ? text : [])).join('\n');
  assert.match(printed('commonjs'), /^Ready 2 commonjs string\n.*main.ts:5:/s);
  assert.match(printed('module'), /^Ready 2 module undefined\n.*main.ts:5:/s);
  assert.is(result.symptoms.filter(({ message }) => message.endsWith('Error: at line 5')).length, 2);
  assert.match(scenarioText(result).split('\n')[0], '0 faults, 2 uncaught exceptions');
});

test.run();
