// The manual's generated pages are current.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

test('the pages of commands and of problems are what their sources give', () => {
  const { status, stderr } = spawnSync(process.execPath, ['tools/reference/main.ts', '--check'], { encoding: 'utf8' });
  assert.is(status, 0, stderr);
});

test.run();
