// The manual's page of commands is current.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

test('the page of commands is what the parsers give', () => {
  const { status, stderr } = spawnSync(process.execPath, ['tools/reference/main.ts', '--check'], { encoding: 'utf8' });
  assert.is(status, 0, stderr);
});

test.run();
