// `sim test` as a user runs it: on the example operator, and on programs that misbehave.

import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const folder = mkdtempSync(join(tmpdir(), 'shoal-operator-'));
test.after(() => rmSync(folder, { recursive: true, force: true }));

const command = (...args) => [
  'sim/main.ts',
  'test',
  'examples/operator/scenario.yaml',
  '--out',
  folder,
  '--settle',
  '500ms',
  ...args,
];
const simTest = (...args) =>
  new Promise((done) => {
    execFile(process.execPath, command(...args), (error, out, err) => done({ status: error?.code ?? 0, out, err }));
  });
const hasPython = spawnSync('python3', ['-c', 'import ssl']).status === 0;
const withPython = hasPython ? test : test.skip;

withPython("the example's bug is found, and its plan passes once the bug is fixed (needs python3)", async () => {
  const buggy = await simTest(
    '--fail-fast',
    '--repeat',
    '1',
    '--budget',
    '1h',
    '--',
    'python3',
    '-B',
    'examples/operator/buggy.py',
  );
  assert.is(buggy.status, 1, buggy.err);
  assert.match(
    buggy.out,
    /the operator created Secret orders\.\n {2}It crashed right after that write[^]*- StatefulSet orders is missing/,
  );
  assert.match(readFileSync(join(folder, 'junit.xml'), 'utf8'), /failures="1"[^]*<failure message="step 1/);
  assert.match(readFileSync(join(folder, 'run-001.log'), 'utf8'), 'POST /api/v1/namespaces/default/secrets');

  const plan = join(folder, 'finding-1.plan.json');
  const fixed = await simTest('--plan', plan, '--repeat', '1', '--', 'python3', '-B', 'examples/operator/fixed.py');
  assert.is(fixed.status, 0, fixed.out + fixed.err);
  assert.match(fixed.out, 'No findings under 1 of 1 fault');
});

test("a program that does not start, or exits at once, is the user's mistake", async () => {
  const [missing, exits] = await Promise.all([
    simTest('--', './nowhere'),
    simTest('--', 'sh', '-c', 'echo no licence; exit 3'),
  ]);
  assert.equal([missing.status, exits.status], [2, 2]);
  assert.match(missing.err, 'cannot start ./nowhere: no such program');
  assert.match(exits.err, /exited with status 3 before it made a request[^]*\| no licence/);
});

/** Connects to the given port once the simulator has answered it. */
const callsBack = String.raw`
  const [, port] = /127\.0\.0\.1:(\d+)/.exec(fs.readFileSync(process.env.KUBECONFIG, 'utf8'));
  tls.connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () => net.connect(process.argv[1], '127.0.0.1').resume())
    .on('error', () => {});`;

test("the program's children die with the simulator, even if it is killed", async () => {
  const server = createServer().listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  const program = ['sh', '-c', '"$@" & wait', 'sh', process.execPath, '-e', callsBack, String(server.address().port)];
  const simulator = spawn(process.execPath, command('--', ...program), {
    stdio: ['ignore', 'ignore', 'inherit'],
    env: { ...process.env, TMPDIR: folder },
  });
  const [socket] = await Promise.race([once(server, 'connection'), once(simulator, 'exit')]);
  assert.instance(socket, Socket, 'the simulator exited before the program called back');
  simulator.kill('SIGKILL');
  await once(socket.resume(), 'close', { signal: AbortSignal.timeout(120_000) }).finally(() => socket.destroy());
});

test.run();
