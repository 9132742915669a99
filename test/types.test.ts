// Checks the types as one of the runner's jobs, so that the tests don't have to wait for it.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

test('the sources have no type errors', () => {
  const { status, stdout, stderr, error } = spawnSync('npm', ['run', '--silent', 'check'], { encoding: 'utf8' });
  assert.is(status, 0, error?.message ?? stdout + stderr);
});

test.run();
