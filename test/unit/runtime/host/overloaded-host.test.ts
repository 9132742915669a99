// Tests what the peer must still do on a host whose disk, engine and new processes have stalled.

import childProcess from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createLauncher } from '../../../../runtime/engines/watchdog/launcher.ts';
import { createPressure } from '../../../../runtime/host/pressure.ts';
import { until } from '../../../until.ts';

const onLinux = process.platform === 'linux' ? test : test.skip;
const originals = [];

function replace(module, name, replacement) {
  originals.push([module, name, module[name]]);
  module[name] = replacement;
  syncBuiltinESMExports();
}

test.after.each(() => {
  for (const [module, name, original] of originals.splice(0)) module[name] = original;
  syncBuiltinESMExports();
});

const openPort = (options) =>
  createPressure({
    dir: os.tmpdir(),
    storage: { root: async () => null },
    deliver: ({ op, event }) => op(event),
    ...options,
  });

for (const [state, percent] of [
  ['plentiful', 0],
  ['short', 100],
]) {
  onLinux(`${state} memory is measured while file operations hang, and the disk's figures follow later`, async () => {
    const stall = Promise.withResolvers();
    for (const name of ['stat', 'statfs', 'readdir']) {
      const original = files[name];
      replace(files, name, (...args) => stall.promise.then(() => original(...args)));
    }
    const port = openPort({ thresholds: { 'memory.available': { percent } } });
    const measure = () => new Promise((done) => port.measure(done, [], [{ id: 'new' }]));
    let reading;
    void measure().then((first) => (reading = first));
    await until('a reading', () => reading !== undefined);
    assert.equal(Object.keys(reading.signals), ['memory.available', 'pid.available']);
    stall.resolve();
    await until("the disk's figures", async () => 'nodefs.available' in (await measure()).signals);
  });
}

test("a container's processes can be killed directly, without the container engine", async () => {
  const child = childProcess.spawn('sleep', ['60']);
  openPort({ processesOf: (id) => (id === 'leak' ? [child.pid] : []) }).kill('leak');
  assert.equal(await once(child, 'exit'), [null, 'SIGKILL']);
});

onLinux('a suspended container resumes and gets its stop signal, even if the peer dies meanwhile', async () => {
  const container = childProcess.spawn('sh', ['-c', 'trap "exit 7" TERM; echo; read _']);
  await once(container.stdout, 'data');
  const program = `
    import { readFileSync } from 'node:fs';
    import { createPressure } from '${import.meta.resolve('../../../../runtime/host/pressure.ts')}';
    const kill = process.kill.bind(process);
    // The peer's whole process group dies as soon as the container has stopped.
    process.kill = (pid, signal) => {
      kill(pid, signal);
      while (!readFileSync('/proc/' + pid + '/stat', 'utf8').includes(') T '));
      kill(pid, 'SIGTERM');
      kill(0, 'SIGKILL');
    };
    createPressure({ dir: '/', processesOf: () => [${container.pid}] }).suspend('db', 10);`;
  try {
    const peer = childProcess.spawn(process.execPath, ['--input-type=module', '-e', program], { detached: true });
    assert.equal(await once(peer, 'exit'), [null, 'SIGKILL']);
    await until('the container to end', () => container.exitCode !== null);
    assert.is(container.exitCode, 7);
  } finally {
    container.kill('SIGKILL');
  }
});

test('a second watchdog is not launched until the start of the first has timed out', async () => {
  let seconds = 0;
  const launches = [];
  replace(os, 'uptime', () => seconds);
  replace(childProcess, 'spawn', () => {
    launches.push(seconds);
    return Object.assign(new EventEmitter(), { unref() {} });
  });
  // The aborted signal ends each call after its first look for a heartbeat.
  const confirm = createLauncher('/nonexistent', AbortSignal.abort());
  for (; seconds < 20; seconds++) await confirm(seconds * 1_000).catch(({ name }) => assert.is(name, 'AbortError'));
  assert.equal(launches, [0, 15]);
});

test.run();
