// A long installation on a machine says that it is still running.

import { mock } from 'node:test';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { installPackages } from '../../../../runtime/admin/ssh/provision.ts';

test('an installation reports each minute until it ends', async () => {
  const lines = [];
  const { promise, resolve } = Promise.withResolvers();
  const plan = { packages: { names: ['restic'], script: 'true' } };
  mock.timers.enable({ apis: ['setInterval'] });
  try {
    const installation = installPackages({ run: () => promise }, plan, (line) => lines.push(line));
    mock.timers.tick(150_000);
    resolve('');
    await installation;
    mock.timers.tick(150_000);
  } finally {
    mock.timers.reset();
  }
  assert.equal(lines, ['installing restic', 'still installing after 1 min', 'still installing after 2 min']);
});

test.run();
