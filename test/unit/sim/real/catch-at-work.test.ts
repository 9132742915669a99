// The watcher that stops a container's process before the engine freezes it.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { attempt } from '../../../../runtime/rig/programs.ts';
import { freezeAtWork } from '../../../../sim/real/catch-at-work.ts';
import { until } from '../../../until.ts';

const canWatch = existsSync('/proc/self/schedstat') && spawnSync('python3', ['--version']).status === 0;
if (!canWatch) console.log('SKIP the watcher needs Linux and python3');
const host = { run: (command) => attempt(command) };

(canWatch ? test : test.skip)('the process is stopped during the freeze, and goes on even if that fails', async () => {
  const child = spawn('sleep', ['600']);
  const isStopped = () => readFileSync(`/proc/${child.pid}/stat`, 'utf8').includes(') T ');
  try {
    const freeze = () => until('the stop', isStopped).then(() => Promise.reject(new Error('no engine')));
    assert.is(await freezeAtWork(host, child.pid, freeze).catch(({ message }) => message), 'no engine');
    await until('the process to go on', () => !isStopped());
  } finally {
    child.kill('SIGKILL');
    await once(child, 'exit');
  }
});

test.run();
