// The commands that a scenario runs at its end, here in the simulator.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-last-commands-'));
test.after(() => rmSync(root, { recursive: true }));

const files = {
  'package.json': '{"type": "module"}',
  'server.js':
    "import { createServer } from 'node:http';\ncreateServer((_, response) => response.end('pong')).listen(80);",
  'check.js': `const answer = await (await fetch('http://server')).text();
    console.log('the server said', answer);
    process.exitCode = Number(answer !== process.argv[2]);`,
  'hang.js': 'setInterval(() => {}, 1000);',
};
for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), text);

const pod = (name, nodeName, image = 'app') => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, labels: { app: name } },
  spec: { nodeName, containers: [{ name: 'main', image }] },
});
const service = {
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'server' },
  spec: { selector: { app: 'server' }, ports: [{ port: 80 }] },
};
const scenario = {
  root,
  duration: '5s',
  nodes: [{ count: 3 }],
  images: [{ match: 'app', program: 'server.js' }],
  manifests: [service, pod('server', 'node-2'), pod('checker', 'node-1'), pod('other', 'node-1', 'other')],
  faults: [{ at: '2s', kill: 'node node-2' }],
};

test('last commands run once a permanent fault has healed, and their output is judged', async () => {
  const { expectations, applications, faults, passed } = await runScenario({
    ...scenario,
    expect: [
      { pod: 'app=checker', command: ['node', 'check.js', 'pong'] },
      { prints: 'the server said pong', pod: 'checker' },
      { pod: 'checker', command: ['node', 'check.js', 'other'] },
      { pod: 'checker', command: ['node', 'hang.js'], timeout: '3s' },
      { pod: 'checker', command: ['psql'] },
      { pod: 'other', command: ['true'] },
      { pod: 'app=missing', command: ['true'] },
    ],
  });
  assert.not(passed);
  assert.ok(expectations[0].passed && expectations[0].at > 5);
  assert.equal(
    expectations.slice(1).map((each) => [each.passed, each.actual]),
    [
      [true, 'exit code 0: the server said pong'],
      [false, 'exit code 1: the server said pong'],
      [false, 'it had not ended after 3 s'],
      [false, 'the simulator has no program for it; name one in "commands"'],
      [false, 'no program runs in that container'],
      [false, 'no such pod was running'],
    ],
  );
  // The measures end with the duration.
  assert.equal([faults[0].to, applications.find(({ name }) => name === 'server').downtimeSeconds], [5, 3]);
});

test('a command needs a pod, and a timeout needs a command', async () => {
  const messageFor = (expectation) =>
    runScenario({ ...scenario, expect: [expectation] }).catch(({ message }) => message);
  assert.match(await messageFor({ command: ['true'] }), 'expect[0]: "command" needs "pod"');
  assert.match(await messageFor({ prints: 'a', timeout: '1s' }), 'expect[0]: "timeout" needs "command"');
});

test.run();
