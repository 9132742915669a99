// `npm run search` and `npm run differential` start their programs by name.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { programs } from '../../scripts/programs.ts';

test('every name leads to a program that exists', () => {
  const files = Object.values(programs).flatMap((byName) => Object.values(byName).map((args) => args.at(-1)));
  assert.equal(
    files.filter((file) => !existsSync(file)),
    [],
  );
});

test("a script ends with its program's exit code, and lists the names if it gets none", () => {
  const run = (...args) => spawnSync(process.execPath, ['test/scripts/main.ts', ...args], { encoding: 'utf8' });
  const comparison = run('differential', 'api');
  assert.match(comparison.stderr, /^usage: npm run differential -- api SHOAL_KUBECONFIG/m);
  assert.is(comparison.status, 2);
  assert.match(run('search').stderr, 'week|dense|extremes|api|mover');
});

test.run();
